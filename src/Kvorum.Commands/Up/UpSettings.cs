using Kvorum.Commands.Serve;

namespace Kvorum.Commands.Up;

/// <summary>The options of 'up'. Null means the existing cluster's value, or the default.</summary>
/// <param name="IsLab">Whether fault injection is enabled, including killing and pausing processes.</param>
internal sealed record UpSettings(string DataDir, int? Nodes, int? Port, bool IsLab, string Format)
{
    public bool IsVerbose { get; init; }

    /// <summary>Whether a new cluster gets TLS and authentication.</summary>
    public bool IsSecure { get; init; }

    /// <summary>Whether each node gets a Redis mirror; null keeps the existing setting.</summary>
    public bool? HasMirrors { get; init; }

    /// <summary>
    /// The storage engine of new nodes. Null means the engine of the existing nodes, or the memory engine if there are
    /// none.
    /// </summary>
    public EngineKind? Engine { get; init; }

    /// <summary>The nodes' limit on history; null leaves it to their environment.</summary>
    public long? HistoryBytesMax { get; init; }

    /// <summary>The flags that every node gets from these options, whether it founds the cluster or joins it.</summary>
    public IEnumerable<string> NodeFlags =>
    [
        .. LocalNode.LabFlags(IsLab),
        .. HistoryBytesMax is { } bytes ? ["--history-bytes", $"{bytes}"] : Array.Empty<string>(),
    ];
}
