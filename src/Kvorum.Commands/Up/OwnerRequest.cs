using System.Text.Json;

namespace Kvorum.Commands.Up;

/// <summary>A lab action on a node's process, which only the supervising process can perform.</summary>
internal enum OwnerAction
{
    /// <summary>kill -9.</summary>
    Kill,

    /// <summary>Starts the node, killing it first if it is running.</summary>
    Restart,

    /// <summary>Starts the node unless it is running.</summary>
    Start,

    /// <summary>Suspends the process.</summary>
    Pause,

    Resume,

    /// <summary>Starts a new node, which joins the cluster.</summary>
    Add,
}

/// <summary>A request that a lab node prints on stdout for its supervisor: <c>{"lab":"kill","node":"n3"}</c>.</summary>
/// <param name="Asker">The node that received the request and forwarded it.</param>
/// <param name="Owner">The client that made the request; null if unknown.</param>
internal sealed record OwnerRequest(OwnerAction Action, string Node, string Asker, string? Owner)
{
    /// <summary>Parses a line of stdout; null if it is not a request.</summary>
    public static OwnerRequest? Parse(string line, string asker)
    {
        if (!line.StartsWith('{'))
        {
            return null;
        }

        try
        {
            using var document = JsonDocument.Parse(line);
            return ActionOf(TextAt(document.RootElement, "lab")) is { } action
                && TextAt(document.RootElement, "node") is { } node
                ? new OwnerRequest(action, node, asker, TextAt(document.RootElement, "owner"))
                : null;
        }
        catch (JsonException)
        {
            return null;
        }
    }

    private static OwnerAction? ActionOf(string? word) => word switch
    {
        "kill" => OwnerAction.Kill,
        "restart" => OwnerAction.Restart,
        "start" => OwnerAction.Start,
        "pause" => OwnerAction.Pause,
        "resume" => OwnerAction.Resume,
        "add" => OwnerAction.Add,
        _ => null,
    };

    private static string? TextAt(JsonElement root, string name) =>
        root.TryGetProperty(name, out var value) && value.ValueKind is JsonValueKind.String ? value.GetString() : null;
}
