using System.Globalization;
using System.Text.Json;

namespace Kvorum.Commands.Lab;

/// <summary>A node as the lab sees it.</summary>
/// <param name="Url">Null when nobody knows it.</param>
/// <param name="Pid">Null when it does not answer.</param>
/// <param name="IsUp">It answers.</param>
/// <param name="IsRaftRunning">It takes part in the cluster.</param>
internal sealed record LabNode(string Name, Uri? Url, int? Pid, bool IsUp, bool IsRaftRunning, bool IsPaused)
{
    /// <summary>One word for people.</summary>
    public string State => this switch
    {
        { IsPaused: true } => "paused",
        { IsUp: false } => "down",
        { IsRaftRunning: false } => "stopped",
        _ => "up",
    };
}

/// <summary>What is broken on purpose.</summary>
/// <param name="Text">A sentence without its subject: "cuts n1 → n2".</param>
/// <param name="Until">Null: until somebody ends it.</param>
internal sealed record LabFault(
    string Id, string Text, string Owner, DateTimeOffset Started, DateTimeOffset? Until)
{
    public static LabFault Read(JsonElement fault) => new(
        fault.GetProperty("id").GetString() ?? "",
        fault.GetProperty("text").GetString() ?? "",
        fault.GetProperty("owner").GetString() ?? "",
        TimeAt(fault, "started") ?? default,
        TimeAt(fault, "until"));

    private static DateTimeOffset? TimeAt(JsonElement fault, string name) =>
        fault.GetProperty(name).GetString() is { } text
            ? DateTimeOffset.Parse(text, CultureInfo.InvariantCulture, DateTimeStyles.AssumeUniversal)
            : null;
}

/// <summary>The answer of <c>GET /lab/status</c>.</summary>
/// <param name="HasOwner">Somebody is there who can kill, pause and start processes.</param>
internal sealed record LabView(IReadOnlyList<LabNode> Nodes, IReadOnlyList<LabFault> Faults, bool HasOwner)
{
    /// <exception cref="CommandFailedException">It is no such answer.</exception>
    public static LabView Parse(byte[] body) => Read(body, root => new LabView(
        [.. root.GetProperty("nodes").EnumerateArray().Select(ReadNode)],
        [.. root.GetProperty("faults").EnumerateArray().Select(LabFault.Read)],
        root.GetProperty("owner").GetBoolean()));

    /// <summary>Reads a document whose shape a node promises.</summary>
    /// <exception cref="CommandFailedException">It has another one.</exception>
    public static T Read<T>(byte[] body, Func<JsonElement, T> read)
    {
        try
        {
            using var document = JsonDocument.Parse(body);
            return read(document.RootElement);
        }
        catch (Exception e)
            when (e is JsonException or KeyNotFoundException or InvalidOperationException or FormatException)
        {
            throw new CommandFailedException(
                ExitCode.Failed,
                $"Cannot parse the lab's response: {e.Message} Check that the node and this command have the same "
                + "version.");
        }
    }

    private static LabNode ReadNode(JsonElement node) => new(
        node.GetProperty("name").GetString() ?? "",
        Uri.TryCreate(node.GetProperty("url").GetString(), UriKind.Absolute, out var url) ? url : null,
        node.GetProperty("pid") is { ValueKind: JsonValueKind.Number } pid ? pid.GetInt32() : null,
        node.GetProperty("up").GetBoolean(),
        node.GetProperty("raft").GetString() == "running",
        node.GetProperty("paused").GetBoolean());
}
