namespace Kvorum.Kv;

/// <summary>
/// Detects a client's compaction that fails only because a trim (an automatic compaction to free space) came first, so
/// that the node can report success instead. It knows only the entries that this replica has applied since it started,
/// so it is not replicated state. The client still gets the "compacted" error if the replica received the trim's effect
/// in a snapshot, or if a retry returns the recorded result.
/// </summary>
internal sealed class TrimHistory
{
    private long _trimmed;
    private long _requested;

    /// <summary>Whether the entry being applied is a client's compaction that a trim has already covered.</summary>
    public bool IsAnticipated { get; set; }

    public void Record(Compact compact)
    {
        IsAnticipated = !compact.IsTrim && compact.Revision > _requested && compact.Revision <= _trimmed;
        ref var newest = ref compact.IsTrim ? ref _trimmed : ref _requested;
        newest = Math.Max(newest, compact.Revision);
    }
}
