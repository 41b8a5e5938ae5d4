using Kvorum.Raft;

namespace Kvorum.Storage;

/// <summary>
/// Reads the intact ranges of a corrupt log, provided that its end can be verified. Changes nothing on disk.
/// </summary>
/// <remarks>
/// Segments are never reused and each record contains its position, so an intact record can be trusted even after
/// corruption. A range is a sequence of records linked by their checksums. The end is verified if the newest segment
/// exists, only zeros follow its last range, and every gap before that was once durable. Otherwise
/// <see cref="WalSalvage"/> applies.
/// </remarks>
internal sealed class WalIntactRanges(IDisk disk, WalFiles files, WalOptions options, GroupId group)
{
    /// <summary>
    /// Limits the bytes checksummed in the search for records after corruption, as a multiple of the segment's size.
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
                // No intact record follows. For an older segment, the next segment's header confirms the end. The
                // newest
                // segment must end in zeros, and must have no gap that could be a torn write.
                return !isNewest || (written <= offset && unprovenAt < 0);
            }

            // This gap may be a torn final write, unless a later record proves that it was durable.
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
    /// <param name="isComplete">Whether it is segment 1, so that the log started empty.</param>
    public void Begin(bool isComplete)
    {
        if (isComplete && !_hasBegun)
        {
            _previous = EntryId.Start;
        }

        _hasBegun = true;
    }

    /// <summary>Ends the current range at a gap, which may have held any records.</summary>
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

    /// <returns>Null unless both the log's end and its hard state were found after the last gap.</returns>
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
            // The range starts here. Its predecessor is known only if a checkpoint named it.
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
            // The entries after the checkpoint's log start were in the gap, unless the log is known to be empty.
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
