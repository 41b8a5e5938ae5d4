namespace Kvorum.Kv;

/// <summary>
/// Tracks a run (an unbroken sequence) of deleted keys during a forward or backward scan, so that it can be cached in
/// <see cref="DeletedRanges"/> and skipped by later scans.
/// </summary>
/// <param name="seenRevision">The scan sees every key that was created up to this revision.</param>
/// <param name="stepsPerSearch">The approximate cost of one cache lookup, in scan steps.</param>
internal struct DeletedRun(DeletedRanges deleted, long revision, long seenRevision, int stepsPerSearch)
{
    /// <summary>
    /// A sequence of deleted keys is cached only if scanning it takes at least as long as this many cache lookups.
    /// </summary>
    private const int SearchesMin = 8;

    private byte[]? _first;
    private byte[]? _last;
    private long _since;

    public int Steps { get; private set; }

    /// <summary>
    /// Adds a row to the current sequence of deleted keys. The row must be a tombstone or an outdated version of its
    /// key. Only the last key of the sequence may turn out to have a newer row.
    /// </summary>
    /// <returns>A cached range that contains the key and that the scan can skip, or null.</returns>
    public DeletedRange? Extend(ReadOnlySpan<byte> key, long rowRevision)
    {
        _since = Math.Max(_since, rowRevision);
        Steps++;
        if (Steps % stepsPerSearch != 0)
        {
            return null;
        }

        _last = key.ToArray();
        _first ??= _last;
        var known = deleted.Known.Find(key, revision);
        _since = Math.Max(_since, known?.Since ?? 0);
        return known;
    }

    /// <summary>
    /// Ends the current sequence of deleted keys, and caches its key range if the sequence is long enough.
    /// </summary>
    public void End()
    {
        if (Steps >= SearchesMin * stepsPerSearch && _first is not null && _last is not null)
        {
            var (start, end) = _first.AsSpan().SequenceCompareTo(_last) < 0 ? (_first, _last) : (_last, _first);
            deleted.Add(new DeletedRange(start, end, _since), seenRevision);
        }

        _first = null;
        _last = null;
        _since = 0;
        Steps = 0;
    }
}
