namespace Kvorum.Kv;

/// <summary>Follows a scan, in either direction, through adjacent keys that were deleted by its revision.</summary>
/// <param name="seenRevision">The scan sees every key that was created up to this revision.</param>
/// <param name="stepsPerSearch">A search of the known ranges costs about so many of the scan's steps.</param>
internal struct DeletedRun(DeletedRanges deleted, long revision, long seenRevision, int stepsPerSearch)
{
    /// <summary>A run is worth remembering if it is long enough for so many searches.</summary>
    private const int SearchesMin = 8;

    private byte[]? _first;
    private byte[]? _last;
    private long _since;

    public int Steps { get; private set; }

    /// <summary>Passes a row that was deleted or superseded. Only the run's last key may have a newer row.</summary>
    /// <returns>A known range with the key, which the scan jumps over.</returns>
    public DeletedRange? Extend(ReadOnlySpan<byte> key, long rowRevision)
    {
        _since = Math.Max(_since, rowRevision);
        if (++Steps % stepsPerSearch != 0)
        {
            return null;
        }

        _last = key.ToArray();
        _first ??= _last;
        var known = deleted.Known.Find(key, revision);
        _since = Math.Max(_since, known?.Since ?? 0);
        return known;
    }

    /// <summary>Remembers the run if it is long, and starts the next one.</summary>
    public void End()
    {
        if (Steps >= SearchesMin * stepsPerSearch && _first is not null && _last is not null)
        {
            var (start, end) = _first.AsSpan().SequenceCompareTo(_last) < 0 ? (_first, _last) : (_last, _first);
            deleted.Add(new DeletedRange(start, end, _since), seenRevision);
        }

        (_first, _last, _since, Steps) = (null, null, 0, 0);
    }
}
