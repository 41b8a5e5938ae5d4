namespace Kvorum.Kv;

/// <summary>
/// Tells whether a client's compaction would have succeeded had members not trimmed history. It knows only the entries
/// that this replica applied since it started, so it is not part of the state. A trim that came in a snapshot or in the
/// engine's files is unknown, and a session's retry gets the stored result: both report the revision as compacted.
/// </summary>
internal sealed class TrimHistory
{
    private long _trimmed;
    private long _requested;

    /// <summary>Of the entry being applied.</summary>
    public bool IsAnticipated { get; set; }

    public void Note(Compact compact)
    {
        IsAnticipated = !compact.IsTrim && compact.Revision > _requested && compact.Revision <= _trimmed;
        ref var newest = ref compact.IsTrim ? ref _trimmed : ref _requested;
        newest = Math.Max(newest, compact.Revision);
    }
}
