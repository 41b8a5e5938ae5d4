using System.Text.Json;

namespace Kvorum.Commands.Up;

/// <summary>What can be done to a node from outside only.</summary>
internal enum OwnerAction
{
    /// <summary>kill -9.</summary>
    Kill,

    /// <summary>Starts it; one that runs is killed first.</summary>
    Restart,

    /// <summary>Starts it unless it runs.</summary>
    Start,

    /// <summary>The process stays, and gets no time.</summary>
    Pause,

    Resume,

    /// <summary>A new node, which joins the cluster.</summary>
    Add,
}

/// <summary>A line on the stdout of a node with a lab: <c>{"lab":"kill","node":"n3"}</c>.</summary>
/// <param name="Asker">The node that was asked for it, and passed it on.</param>
/// <param name="Owner">Who wished it; null when the line does not say.</param>
internal sealed record OwnerRequest(OwnerAction Action, string Node, string Asker, string? Owner)
{
    /// <summary>Null when the line is something else.</summary>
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
