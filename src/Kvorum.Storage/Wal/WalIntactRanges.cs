using Kvorum.Raft;

namespace Kvorum.Storage;

/// <summary>
/// Reads the intact ranges of a corrupt log, provided that its end can be verified. Changes nothing on disk.
/// </summary>
/// <remarks>
/// A range is a sequence of records linked by their checksums. An intact record can be trusted even if it follows a
/// corrupt region, because segments are never reused and each record contains its own position. The log's end is
/// verified if three conditions hold: the newest segment exists, only zeros follow its last range, and every corrupt
/// region before that is known to have been synced, so it is not a torn write. If the end cannot be verified,
/// <see cref="WalSalvage"/> is used instead.
/// </remarks>
internal sealed class WalIntactRanges(IDisk disk, WalFiles files, WalOptions options, GroupId group)
{
    /// <summary>
    /// Limits the search for intact records after a corrupt region. The search may checksum at most this many times the
    /// segment's size.
    /// </summary>
    private const int SearchFactorMax = 4;

    private readonly WalRecovery _recovery = new(disk, files, options);
    private readonly WalRangeReplay _replay = new(disk, group);
    private readonly List<WalScan> _open = [];

    /// <returns>Null if the log's end, or its latest term and vote, cannot be verified.</returns>
    public BrokenLog? Read()
    {
        try
        {
            return ReadSegments() ? _replay.Finish() : null;
        }
        finally
        {
            _open.ForEach(scan => scan.Segment.Retire());
        }
    }

    private bool ReadSegments()
    {
        var sequences = _recovery.FindSegments();
        WalScan? last = null;
        for (var i = 0; i < sequences.Count; i++)
        {
            var scan = _recovery.TryLoad(sequences[i]);
            var isNewest = i == sequences.Count - 1;
            if (scan is null)
            {
                if (isNewest)
                {
                    return false;
                }

                last = null;
                _replay.Break();
                continue;
            }

            _open.Add(scan);
            if (i == 0)
            {
                _replay.Begin(isComplete: sequences[0] == 1);
            }
            else if (last is null || last.Header.Sequence + 1 != scan.Header.Sequence
                || last.End != scan.Header.PreviousEnd || last.Chain != scan.Header.PreviousChain)
            {
                _replay.Break();
            }

            if (!Read(scan, isNewest) || (isNewest && scan.IsSealed))
            {
                return false;
            }

            last = scan;
        }

        return true;
    }

    /// <returns>False if the intact records are inconsistent, or the log's end cannot be verified.</returns>
    private bool Read(WalScan scan, bool isNewest)
    {
        var written = scan.FindWritten();
        var budget = SearchFactorMax * scan.Segment.Size;
        uint? chain = scan.Chain;
        long unprovenAt = -1;
        for (long offset = WalSegmentHeader.Bytes; ;)
        {
            if (TryReadAt(scan, offset, ref budget, out var record))
            {
                if (chain is { } known && record.Previous != known)
                {
                    return false;
                }

                unprovenAt = record.Horizon > unprovenAt ? -1 : unprovenAt;
                if (record.Type is WalRecordType.Sealed)
                {
                    scan.IsSealed = true;
                    return true;
                }

                if (!_replay.TryAdd(record, scan))
                {
                    return false;
                }

                chain = record.Checksum;
                offset += record.PaddedLength;
                scan.End = offset;
                scan.Last = record;
                continue;
            }

            var next = FindRecord(scan, offset + WalRecordHeader.Alignment, written, ref budget);
            if (budget < 0)
            {
                return false;
            }

            if (next < 0)
            {
                // No intact record follows in this segment. If it is not the newest segment, the next segment's header
                // confirms where it ends. The newest segment is accepted only if the rest of it is zeros, and it has no
                // gap that could be a torn write.
                return !isNewest || (written <= offset && unprovenAt < 0);
            }

            // This corrupt region may be a torn final write, unless a later record proves that the region had been
            // synced.
            unprovenAt = isNewest ? Math.Max(unprovenAt, offset) : -1;
            _replay.Break();
            chain = null;
            offset = next;
        }
    }

    private static long FindRecord(WalScan scan, long from, long written, ref long budget)
    {
        for (var offset = from; offset < written && budget >= 0; offset += WalRecordHeader.Alignment)
        {
            if (TryReadAt(scan, offset, ref budget, out _))
            {
                return offset;
            }
        }

        return -1;
    }

    private static bool TryReadAt(WalScan scan, long offset, ref long budget, out WalRecordHeader record)
    {
        if (!scan.TryReadAt(offset, out record))
        {
            return false;
        }

        budget -= record.PaddedLength;
        return scan.IsIntact(record);
    }
}

/// <summary>Replays one group's records, and starts a new range after each corruption.</summary>
internal sealed class WalRangeReplay(IDisk disk, GroupId group)
{
    private readonly List<LogRun> _earlier = [];
    private readonly WalLocations _entries = new();
    private EntryId? _previous;
    private EntryId? _logStart;
    private HardState? _hardState;
    private bool _hasBegun;

    private LogRun Run => new(_previous, _entries.ToEntries(disk, group));

    /// <summary>Starts the replay at the oldest segment.</summary>
    /// <param name="isComplete">
    /// Whether the oldest segment is segment 1. If so, no segment has been deleted, and the replay starts from an empty
    /// log.
    /// </param>
    public void Begin(bool isComplete)
    {
        if (isComplete && !_hasBegun)
        {
            _previous = EntryId.Start;
        }

        _hasBegun = true;
    }

    /// <summary>
    /// Ends the current range of intact records, because a corrupt region follows. Nothing is known about the records
    /// that the region held.
    /// </summary>
    public void Break()
    {
        _hasBegun = true;
        if (_entries.Count > 0)
        {
            _earlier.Add(Run);
        }

        _entries.Clear();
        _previous = null;
        _logStart = null;
        _hardState = null;
    }

    /// <returns>False if the record is malformed or inconsistent with the earlier records.</returns>
    public bool TryAdd(in WalRecordHeader record, WalScan scan)
    {
        if (record.Group != group)
        {
            return true;
        }

        var body = scan.BodyOf(record);
        switch (record.Type)
        {
            case WalRecordType.Entries:
                return WalEntries.IsWellFormed(record, body) && TryAddEntries(WalLocation.Of(scan.Segment, record));
            case WalRecordType.HardState when body.Length == WalBodies.HardStateBytes:
                _hardState = WalBodies.ReadHardState(body.Span);
                return true;
            case WalRecordType.Reset when body.Length == WalBodies.ResetBytes:
                _entries.Clear();
                _previous = WalBodies.ReadEntryId(body.Span);
                return true;
            case WalRecordType.Checkpoint when body.Length == WalBodies.CheckpointBytes:
                (var state, var logStart, _) = WalBodies.ReadCheckpoint(body.Span);
                _hardState = state;
                return TryTruncate(logStart);
            default:
                return false;
        }
    }

    /// <returns>
    /// The intact ranges of the log. Null unless both the log's last position and its hard state (term and vote) were
    /// found after the last corrupt region.
    /// </returns>
    public BrokenLog? Finish() =>
        _hardState is { } state && (_entries.Count > 0 || _previous is not null)
            ? new BrokenLog(state, [.. _earlier, Run])
            : null;

    private bool TryAddEntries(in WalLocation record)
    {
        if (!_entries.Reaches(record.First) || (_previous is { } previous && record.First <= previous.Index))
        {
            return false;
        }

        if (_previous is { } known && record.First > known.Index.Plus((ulong)_entries.Count).Next)
        {
            return false;
        }

        if (_previous is null && (_entries.Count == 0 || record.First < _entries.First))
        {
            // This record starts the range. The id of the entry before it is known only if a checkpoint record gave
            // that entry as the log's start.
            _previous = _logStart is { } start && start.Index.Next == record.First ? start : null;
        }

        _entries.Add(record);
        return true;
    }

    private bool TryTruncate(EntryId logStart)
    {
        _logStart = logStart;
        if (_entries.Count == 0)
        {
            // The current range has no entries yet. If its starting point is unknown, any entries after logStart were
            // in the preceding corrupt region. Otherwise the log is known to be empty, and must start at logStart.
            return _previous is null || _previous == logStart;
        }

        if (logStart.Index.Next < _entries.First)
        {
            return _previous is null;
        }

        if (logStart.Index >= _entries.First && (_entries.Find(logStart.Index) < 0
            || Run.Entries[(int)logStart.Index.CountSince(_entries.First)].Id != logStart))
        {
            return false;
        }

        _entries.Truncate(logStart.Index);
        _previous = logStart;
        return true;
    }
}
