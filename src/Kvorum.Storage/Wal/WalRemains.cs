using Kvorum.Raft;

namespace Kvorum.Storage;

/// <summary>Finds every intact entry of a corrupt log, for offline salvage. Changes nothing on disk.</summary>
/// <remarks>
/// Unlike recovery at startup, salvage does not have to determine the node's vote or where the log ends. It can
/// therefore also use entries that follow a corrupt part of the log, and entries that were truncated but whose segment
/// file still exists.
/// </remarks>
public sealed class WalRemains
{
    private const int ProblemsMax = 20;

    private readonly IDisk _disk;
    private readonly GroupId _group;
    private readonly List<Run> _runs = [];
    private readonly List<string> _problems = [];

    /// <summary>
    /// The current run of consecutive intact records, to which the next record is added. Null after corruption is
    /// found, until a new run begins.
    /// </summary>
    private Run? _open;
    private bool _isClosed;

    private WalRemains(IDisk disk, GroupId group)
    {
        _disk = disk;
        _group = group;
    }

    /// <summary>The log's last index according to its intact records.</summary>
    public LogIndex LastSeen { get; private set; }

    /// <summary>
    /// Whether the log ends with the record of a clean shutdown, and nothing after its last entry is corrupt.
    /// </summary>
    public bool IsEndKnown => _isClosed && (_open is not null || _problems.Count == 0);

    /// <summary>One message for each corruption found, up to a limit of 20.</summary>
    public IReadOnlyList<string> Problems => _problems;

    /// <param name="owner">The expected cluster and node; null to take them from the first intact header.</param>
    /// <exception cref="DataDirectoryException">
    /// A segment belongs to another cluster or node, or has another format version.
    /// </exception>
    public static WalRemains Read(
        IDisk disk, string directory, WalOptions? owner, GroupId group, CancellationToken cancel)
    {
        var remains = new WalRemains(disk, group);
        var window = new WalWindow();
        WalScan? last = null;
        foreach (var name in disk.List(directory))
        {
            if (!WalSegment.TryParseName(name, out var sequence))
            {
                continue;
            }

            using var file = disk.Open(Path.Combine(directory, name), create: false);
            var scan = DamagedSegment.Open(file, sequence, owner, window);
            owner ??= scan.Header == default
                ? null
                : new WalOptions { ClusterId = scan.Header.ClusterId, Node = scan.Header.Node };
            remains.Link(last, scan);
            remains.Add(scan, cancel);
            last = scan;
        }

        if (last is null)
        {
            remains.Break($"{directory} holds no log.");
        }
        else if (last.IsSealed)
        {
            remains.Break($"The segment after {last.Segment.File.Path} is missing.");
        }
        else if (last.FindWritten() > last.End)
        {
            remains.Break($"{last.Segment.File.Path} is damaged or incomplete from byte {last.End} on.");
        }

        return remains;
    }

    /// <summary>
    /// Returns the entries that follow <paramref name="committed"/>, up to the first missing one. They are read from
    /// disk on demand.
    /// </summary>
    public IEnumerable<LogEntry> After(EntryId committed)
    {
        var last = committed;
        var found = Enumerable.Empty<LogEntry>();
        for (var i = 0; i < _runs.Count; i++)
        {
            // A later run of entries overwrites everything from its first index on, so this run ends where any later
            // run begins.
            var run = _runs[i];
            var end = _runs.Skip(i + 1).Select(later => later.First).Aggregate(run.End, LogIndex.Min);
            if (run.First > last.Index.Next || end <= last.Index.Next)
            {
                continue;
            }

            // Use a run of entries only if it continues the entries found so far. If the id of the entry before the run
            // was lost, compare terms instead: a leader never overwrites its own entries, so entries of the same term
            // belong to the same log.
            var entries = run.Entries.ToEntries(_disk, _group);
            var next = (int)last.Index.Next.CountSince(run.First);
            var follows = (next > 0 ? entries[next - 1].Id : run.Previous) is { } previous
                ? previous == last
                : entries[0].Term == last.Term || (last == committed && entries[0].Term > last.Term);
            if (follows)
            {
                var count = (int)end.CountSince(last.Index.Next);
                found = found.Concat(Enumerable.Range(next, count).Select(position => entries[position]));
                last = entries[next + count - 1].Id;
            }
        }

        return found;
    }

    private void Link(WalScan? last, WalScan scan)
    {
        var path = scan.Segment.File.Path;
        if (scan.Header == default)
        {
            Break($"The header of {path} is damaged.");
        }
        else if (last is not null && last.Segment.Sequence + 1 != scan.Segment.Sequence)
        {
            Break($"The segment before {path} is missing.");
        }
        else if (last is not null && (last.End, last.Chain) != (scan.Header.PreviousEnd, scan.Header.PreviousChain))
        {
            Break($"{last.Segment.File.Path} is damaged from byte {last.End} on.");
        }

        if (scan.Segment.Size < scan.Header.Size)
        {
            Report($"{path} is truncated: expected {scan.Header.Size} bytes, found {scan.Segment.Size}.");
        }
    }

    private void Add(WalScan scan, CancellationToken cancel)
    {
        for (var offset = scan.End; offset < scan.FindWritten() && !scan.IsSealed;)
        {
            cancel.ThrowIfCancellationRequested();
            if (!scan.TryReadAt(offset, out var record) || !scan.IsIntact(record))
            {
                offset += WalRecordHeader.Alignment;
                continue;
            }

            if (record.Previous != scan.Chain)
            {
                Break($"{scan.Segment.File.Path} is damaged between bytes {scan.End} and {offset}.");
            }

            if (record.Type is WalRecordType.Sealed)
            {
                scan.IsSealed = true;
                scan.End = offset;
                // The next segment's header holds the checksum of the record before this Sealed record, so keep that
                // checksum.
                scan.Last = record with { Checksum = record.Previous };
                return;
            }

            if (record.Group == _group)
            {
                Add(scan.Segment, record, scan.BodyOf(record));
            }

            offset += record.PaddedLength;
            scan.End = offset;
            scan.Last = record;
            _isClosed = record.Type is WalRecordType.Closed;
        }
    }

    private void Add(WalSegment segment, in WalRecordHeader record, ReadOnlyMemory<byte> body)
    {
        switch (record.Type)
        {
            case WalRecordType.Entries when WalEntries.IsWellFormed(record, body):
                if (_open is null || record.First < _open.First || record.First > _open.End)
                {
                    _open = new Run(record.First, previous: null);
                    _runs.Add(_open);
                }

                _open.Entries.Add(WalLocation.Of(segment, record));
                LastSeen = _open.End.Previous;
                break;
            case WalRecordType.Reset when body.Length == WalBodies.ResetBytes:
                var start = WalBodies.ReadEntryId(body.Span);
                _open = new Run(start.Index.Next, start);
                _runs.Add(_open);
                LastSeen = start.Index;
                break;
            case WalRecordType.Checkpoint when body.Length == WalBodies.CheckpointBytes:
                LastSeen = LogIndex.Max(LastSeen, WalBodies.ReadCheckpoint(body.Span).LogStart.Index);
                break;
        }
    }

    private void Break(string problem)
    {
        _open = null;
        Report(problem);
    }

    private void Report(string problem)
    {
        if (_problems.Count < ProblemsMax)
        {
            _problems.Add(problem);
        }
    }

    /// <summary>Consecutive entries whose records have no damage between them.</summary>
    private sealed class Run(LogIndex first, EntryId? previous)
    {
        public LogIndex First => first;

        /// <summary>
        /// The id of the entry just before this run's first entry; null if no intact record gives it.
        /// </summary>
        public EntryId? Previous => previous;

        public WalLocations Entries { get; } = new();

        /// <summary>The index after the last entry.</summary>
        public LogIndex End => first.Plus((ulong)Entries.Count);
    }
}
