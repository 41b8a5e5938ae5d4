using Kvorum.Raft;

namespace Kvorum.Storage;

/// <summary>
/// The entries that could be recovered from the start of a Raft group's corrupt log. A node must not vote on the basis
/// of this log, because later entries may be missing.
/// </summary>
/// <param name="HardState">The newest term in any intact record, and the vote in that term if one was found.</param>
/// <param name="IsStartKnown">
/// Whether <paramref name="LogStart"/> is verified. If false, the entries are still consecutive, but the entry that
/// precedes them is unknown.
/// </param>
/// <param name="LogStart">The entry just before the first one kept.</param>
/// <param name="Entries">The entries before the corruption. They form an earlier state of this log.</param>
/// <param name="LastSeen">
/// The highest index in any intact record, even after the corruption; 0 if there is none.
/// </param>
public sealed record SalvagedLog(
    HardState HardState, bool IsStartKnown, EntryId LogStart, IReadOnlyList<LogEntry> Entries, LogIndex LastSeen)
{
    /// <summary>The result when nothing could be salvaged.</summary>
    public static SalvagedLog Nothing { get; } = new(default, false, EntryId.Start, [], LogIndex.Zero);
}

/// <summary>Reads a corrupt log from its oldest segment up to the first corruption. Changes nothing on disk.</summary>
/// <remarks>
/// The result is an earlier state of the log, so it is a valid but outdated Raft log. Records after the corruption are
/// used only to find the latest term and vote, and the extent of the loss.
/// </remarks>
internal sealed class WalSalvage(IDisk disk, WalFiles files, WalOptions options, GroupId group)
{
    private readonly SortedList<uint, WalGroup> _groups = [];
    private readonly WalIndex _index = new();
    private readonly List<LogEntry> _decoded = [];
    private HardState _hardState;
    private LogIndex _lastSeen;

    public SalvagedLog Read()
    {
        var recovery = new WalRecovery(disk, files, options);
        var sequences = recovery.FindSegments();
        if (sequences.Count == 0)
        {
            return SalvagedLog.Nothing;
        }

        var replay = new WalReplay(_groups, _index, sequences[0]);
        WalScan? last = null;
        var isPrefix = true;
        foreach (var sequence in sequences)
        {
            var scan = recovery.TryLoad(sequence);
            isPrefix = isPrefix && scan is not null && Follows(last, scan.Header);
            if (scan is not null)
            {
                Walk(scan);
                isPrefix = isPrefix && TryReplay(replay, scan);
                Observe(scan);
                scan.Segment.Retire();
                last = scan;
            }
        }

        var entries = _index.Of(group).ToEntries(disk, group);
        return _groups.TryGetValue(group.Value, out var found)
            ? new SalvagedLog(_hardState, replay.IsComplete, found.LogStart, entries, _lastSeen)
            : SalvagedLog.Nothing with
            {
                HardState = _hardState,
                IsStartKnown = replay.IsComplete,
                LastSeen = _lastSeen,
            };
    }

    private static bool Follows(WalScan? last, in WalSegmentHeader header) =>
        last is null || (header.Sequence == last.Header.Sequence + 1
            && header.PreviousEnd == last.End && header.PreviousChain == last.Chain);

    private static void Walk(WalScan scan)
    {
        try
        {
            new WalSegmentCheck(scan, next: null).Walk();
        }
        catch (WalCorruptException)
        {
            // Stop at the broken checksum chain. The records before it remain valid.
        }
    }

    /// <summary>Replays the segment's records, and returns false at the first inconsistent one.</summary>
    private static bool TryReplay(WalReplay replay, WalScan scan)
    {
        try
        {
            replay.Add(scan);
            return true;
        }
        catch (WalCorruptException)
        {
            return false;
        }
    }

    /// <summary>
    /// Updates the highest term and index from every intact record of the segment, even after corruption.
    /// </summary>
    private void Observe(WalScan scan)
    {
        for (var offset = WalSegmentHeader.Bytes; offset < scan.FindWritten();)
        {
            if (!scan.TryReadAt(offset, out var record) || !scan.IsIntact(record))
            {
                offset += WalRecordHeader.Alignment;
                continue;
            }

            if (record.Group == group)
            {
                Observe(record, scan.BodyOf(record));
            }

            offset += record.PaddedLength;
        }
    }

    private void Observe(in WalRecordHeader record, ReadOnlyMemory<byte> body)
    {
        switch (record.Type)
        {
            case WalRecordType.HardState when body.Length == WalBodies.HardStateBytes:
                Observe(WalBodies.ReadHardState(body.Span));
                break;
            case WalRecordType.Checkpoint when body.Length == WalBodies.CheckpointBytes:
                var (state, logStart, _) = WalBodies.ReadCheckpoint(body.Span);
                Observe(state);
                _lastSeen = LogIndex.Max(_lastSeen, logStart.Index);
                break;
            case WalRecordType.Reset when body.Length == WalBodies.ResetBytes:
                _lastSeen = LogIndex.Max(_lastSeen, WalBodies.ReadEntryId(body.Span).Index);
                break;
            case WalRecordType.Entries when record.Count > 0:
                _decoded.Clear();
                if (WalEntries.TryDecode(body, record.First, record.Count, _decoded))
                {
                    _lastSeen = LogIndex.Max(_lastSeen, _decoded[^1].Index);
                    Observe(new HardState(_decoded[^1].Term, null));
                }

                break;
        }
    }

    private void Observe(HardState state)
    {
        if (state.Term > _hardState.Term || (state.Term == _hardState.Term && state.VotedFor is not null))
        {
            _hardState = state;
        }
    }
}
