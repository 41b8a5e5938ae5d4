using Kvorum.Raft;

namespace Kvorum.Storage;

/// <summary>Replays verified records in order, to reconstruct each Raft group's log.</summary>
/// <remarks>
/// If old segments have been deleted, the oldest remaining records may depend on records that are gone. Consistency
/// checks are therefore relaxed until the replay reaches the checkpoint record that allowed the deletion. At that point
/// every group's log must be complete, and each later record must be consistent with that log.
/// </remarks>
internal sealed class WalReplay(SortedList<uint, WalGroup> groups, WalIndex index, ulong firstSegment)
{
    private bool _isComplete = firstSegment == 1;

    /// <summary>Whether the replayed state is complete, meaning that it depends on no deleted segment.</summary>
    public bool IsComplete => _isComplete;

    /// <summary>Replays the records that the scan found intact.</summary>
    public void Add(WalScan scan)
    {
        for (long offset = WalSegmentHeader.Bytes; offset < scan.End;)
        {
            if (!scan.TryReadAt(offset, out var record) || !scan.IsIntact(record))
            {
                throw new WalCorruptException(scan.Segment.File.Path, offset, "the record just read here", "damage");
            }

            Add(scan.Segment, record, scan.BodyOf(record));
            offset += record.PaddedLength;
        }
    }

    private void Add(WalSegment segment, in WalRecordHeader record, ReadOnlyMemory<byte> body)
    {
        var isKnown = record.Type switch
        {
            WalRecordType.Entries => TryAddEntries(segment, record, body),
            WalRecordType.HardState => TryAddHardState(record, body.Span),
            WalRecordType.Reset => TryReset(record, body.Span),
            WalRecordType.Checkpoint => TryAddCheckpoint(record, body.Span),
            WalRecordType.Closed => body.IsEmpty,
            _ => false,
        };

        if (!isKnown)
        {
            throw new WalCorruptException(
                segment.File.Path, record.Offset, "a record that fits the ones before it",
                $"a {record.Type} record of group {record.Group} for index {record.First} that does not");
        }
    }

    private bool TryAddEntries(WalSegment segment, in WalRecordHeader record, ReadOnlyMemory<byte> body)
    {
        var (group, list) = Of(record.Group);
        if (record.First <= group.LogStart.Index || (_isComplete && record.First > group.End.Next))
        {
            return false;
        }

        // A gap before the first entry seen is allowed: those entries were in deleted segments, which a snapshot
        // covers.
        if (!list.Reaches(record.First) || !WalEntries.IsWellFormed(record, body))
        {
            return false;
        }

        group.End = record.First.Plus((ulong)record.Count - 1);
        list.Add(WalLocation.Of(segment, record));
        return true;
    }

    private bool TryAddHardState(in WalRecordHeader record, ReadOnlySpan<byte> body)
    {
        if (body.Length != WalBodies.HardStateBytes)
        {
            return false;
        }

        Of(record.Group).Group.HardState = WalBodies.ReadHardState(body);
        return true;
    }

    private bool TryReset(in WalRecordHeader record, ReadOnlySpan<byte> body)
    {
        if (body.Length != WalBodies.ResetBytes)
        {
            return false;
        }

        var (group, list) = Of(record.Group);
        list.Clear();
        group.LogStart = WalBodies.ReadEntryId(body);
        group.End = group.LogStart.Index;
        return true;
    }

    private bool TryAddCheckpoint(in WalRecordHeader record, ReadOnlySpan<byte> body)
    {
        if (body.Length != WalBodies.CheckpointBytes)
        {
            return false;
        }

        var (group, list) = Of(record.Group);
        var (state, logStart, first) = WalBodies.ReadCheckpoint(body);
        if (_isComplete && (logStart.Index < group.LogStart.Index || logStart.Index > group.End))
        {
            return false;
        }

        list.Truncate(logStart.Index);
        group.HardState = state;
        group.LogStart = logStart;
        group.End = LogIndex.Max(group.End, logStart.Index);
        if (!_isComplete && first == firstSegment)
        {
            _isComplete = true;
            return AreAllComplete();
        }

        return true;
    }

    /// <summary>
    /// Whether each group's first entry directly follows its log start, so that no needed entry was deleted.
    /// </summary>
    private bool AreAllComplete()
    {
        foreach (var (id, group) in groups)
        {
            var list = index.Of(new GroupId(id));
            if (list.Count > 0 && list.First != group.LogStart.Index.Next)
            {
                return false;
            }

            group.End = group.LogStart.Index.Plus((ulong)list.Count);
        }

        return true;
    }

    private (WalGroup Group, WalLocations Entries) Of(GroupId id)
    {
        if (!groups.TryGetValue(id.Value, out var group))
        {
            group = new WalGroup();
            groups.Add(id.Value, group);
        }

        return (group, index.Of(id));
    }
}
