using System.Text.Json;

namespace Kvorum.Commands.Up;

/// <summary>A lab action on a node's process, which only the supervising process can perform.</summary>
internal enum SupervisorAction
{
    /// <summary>Kills the process immediately, like kill -9.</summary>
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
/// <param name="Forwarder">The node that received the request and forwarded it.</param>
/// <param name="Owner">The client that made the request; null if unknown.</param>
internal sealed record SupervisorRequest(SupervisorAction Action, string Node, string Forwarder, string? Owner)
{
    /// <summary>Parses a line of stdout; null if it is not a request.</summary>
    public static SupervisorRequest? Parse(string line, string forwarder)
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
                ? new SupervisorRequest(action, node, forwarder, TextAt(document.RootElement, "owner"))
                : null;
        }
        catch (JsonException)
        {
            return null;
        }
    }

    private static SupervisorAction? ActionOf(string? word) => word switch
    {
        "kill" => SupervisorAction.Kill,
        "restart" => SupervisorAction.Restart,
        "start" => SupervisorAction.Start,
        "pause" => SupervisorAction.Pause,
        "resume" => SupervisorAction.Resume,
        "add" => SupervisorAction.Add,
        _ => null,
    };

    private static string? TextAt(JsonElement root, string name) =>
        root.TryGetProperty(name, out var value) && value.ValueKind is JsonValueKind.String ? value.GetString() : null;
}
