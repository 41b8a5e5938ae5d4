namespace Kvorum.Server.Mirror;

/// <summary>A picture of a mirror; counters since the process started.</summary>
internal sealed record MirrorStatus(string Target)
{
    public MirrorState State { get; init; }

    /// <summary>What is wrong and what helps; null when nothing is.</summary>
    public string? Problem { get; init; }

    /// <summary>The server's maxmemory-policy when that lets keys vanish; null when it does not.</summary>
    public string? EvictionPolicy { get; init; }

    /// <summary>All keys are as of this revision; 0 while it has none.</summary>
    public long Revision { get; init; }

    /// <summary>Everything up to this log index is in it; 0 while that is not known.</summary>
    public ulong AppliedIndex { get; init; }

    /// <summary>The node's at that index.</summary>
    public ulong StateHash { get; init; }

    /// <summary>Keys written since the resynchronisation under way began.</summary>
    public long KeysFilled { get; init; }

    /// <summary>Transactions that changed the mirror.</summary>
    public long Batches { get; init; }

    /// <summary>How often all keys were written.</summary>
    public long Resynchronisations { get; init; }

    /// <summary>How often it had to begin again: the server, its data or the node was gone.</summary>
    public long Failures { get; init; }

    /// <summary>Keys that others had changed or deleted.</summary>
    public long Repaired { get; init; }

    /// <summary>Keys that others had made.</summary>
    public long Removed { get; init; }

    /// <summary>Null before the first.</summary>
    public MirrorComparison? LastComparison { get; init; }
}
