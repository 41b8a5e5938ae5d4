namespace Kvorum.Kv;

/// <summary>
/// Detects when a client's compaction fails only because a trim (an automatic compaction to free space) has already
/// passed its revision. The node then reports success to the client.
/// </summary>
/// <remarks>
/// This is not replicated state: it reflects only the entries that this replica has applied since it started. The
/// client therefore still gets the "compacted" error if the replica received the trimmed state in a snapshot, or if the
/// request is a retry that returns the result recorded in the client's session.
/// </remarks>
internal sealed class TrimHistory
{
    private long _trimmed;
    private long _requested;

    /// <summary>
    /// Whether the entry being applied is a client's compaction to a revision that an automatic compaction (a trim) has
    /// already reached, and no earlier client compaction has.
    /// </summary>
    public bool IsAnticipated { get; set; }

    public void Record(Compact compact)
    {
        IsAnticipated = !compact.IsTrim && compact.Revision > _requested && compact.Revision <= _trimmed;
        ref var newest = ref compact.IsTrim ? ref _trimmed : ref _requested;
        newest = Math.Max(newest, compact.Revision);
    }
}
