using Kvorum.Commands.Serve;

namespace Kvorum.Commands.Up;

/// <summary>What 'up' was asked for; null means "as the directory has it, or the default".</summary>
/// <param name="IsLab">The nodes can be broken on purpose, and 'up' does to their processes what they ask for.</param>
internal sealed record UpSettings(string DataDir, int? Nodes, int? Port, bool IsLab, string Format)
{
    public bool IsVerbose { get; init; }

    /// <summary>A new cluster gets TLS and authentication.</summary>
    public bool IsSecure { get; init; }

    /// <summary>A Redis server beside each node keeps its mirror; null: as in the directory.</summary>
    public bool? HasMirrors { get; init; }

    /// <summary>Where new nodes keep their rows; null: as the others have it, or in memory.</summary>
    public EngineKind? Engine { get; init; }
}
