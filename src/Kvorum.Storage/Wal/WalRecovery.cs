using Kvorum.Raft;

namespace Kvorum.Storage;

/// <summary>The current state of one Raft group's log.</summary>
internal sealed class WalGroup
{
    public HardState HardState { get; set; }

    /// <summary>The entry just before the first one kept.</summary>
    public EntryId LogStart { get; set; }

    /// <summary>The last entry's index, or that of <see cref="LogStart"/> if there are no entries.</summary>
    public LogIndex End { get; set; }
}

/// <summary>
/// Recovers the log at startup: reads all segments, distinguishes a torn tail from corruption, and replays the records.
/// </summary>
/// <remarks>
/// <see cref="Read"/> changes nothing on disk, so a corrupt log stays untouched. Only <see cref="Repair"/> writes.
/// </remarks>
internal sealed class WalRecovery(IDisk disk, WalFiles files, WalOptions options)
{
    private readonly List<WalScan> _scans = [];
    private readonly WalWindow _window = new();
    private readonly List<ulong> _leftovers = [];

    public SortedList<uint, WalGroup> Groups { get; } = [];

    /// <summary>The recovered entries of each group, until the caller takes them.</summary>
    public SortedList<uint, IReadOnlyList<LogEntry>> Entries { get; } = [];

    public WalIndex Index { get; } = new();

    /// <summary>The segments of the log, oldest first; empty for a new log.</summary>
    public IReadOnlyList<WalScan> Scans => _scans;

    /// <summary>Reads, verifies and replays all segments.</summary>
    /// <exception cref="WalCorruptException">Data that was once durable is corrupt or missing.</exception>
    public void Read()
    {
        try
        {
            ReadSegments(FindSegments());
            if (options.RefusesTornTail && _scans.Count > 0)
            {
                RefuseTornTail(_scans[^1]);
            }

            Replay();
        }
        catch
        {
            foreach (var scan in _scans)
            {
                scan.Segment.Retire();
            }

            throw;
        }
    }

    /// <summary>
    /// Prepares the files for appending: clears a torn tail and finishes any interrupted rotation or deletion.
    /// </summary>
    /// <remarks>
    /// A killed process can leave file names and data that are visible but not yet durable, so each is synced before
    /// anything relies on it. The directory entry of the newest segment is synced before the previous segment is
    /// sealed, and a checkpoint is synced before the old segments are deleted.
    /// </remarks>
    public void Repair()
    {
        files.CleanUp(newest: _scans.Count > 0 ? _scans[^1].Header.Sequence : 0);
        if (_scans.Count == 0)
        {
            return;
        }

        disk.SyncDirectory(files.Directory);
        RewriteTail(_scans[^1]);
        if (_scans.Count > 1 && !_scans[^2].IsSealed)
        {
            WriteSealed(_scans[^2]);
        }

        if (_leftovers.Count > 0)
        {
            files.Delete(_leftovers);
        }
    }

    /// <summary>
    /// Appends and syncs a <c>Sealed</c> record, which marks the end of a segment and shows that the next segment
    /// exists.
    /// </summary>
    private static void WriteSealed(WalScan scan)
    {
        WriteSealed(scan.Segment, scan.End, scan.Chain);
        scan.IsSealed = true;
    }

    public static void WriteSealed(WalSegment segment, long end, uint chain)
    {
        var header = new WalRecordHeader(
            0, WalRecordHeader.Bytes, WalRecordType.Sealed, default, segment.Sequence, (uint)end, (uint)end, chain, 0,
            default);
        Span<byte> record = stackalloc byte[WalRecordHeader.Bytes];
        WalBatch.Seal(record, header, segment.Salt);
        segment.File.Write(record, end);
        segment.File.Sync();
    }

    internal List<ulong> FindSegments()
    {
        var sequences = new List<ulong>();
        foreach (var name in disk.List(files.Directory))
        {
            if (WalSegment.TryParseName(name, out var sequence))
            {
                sequences.Add(sequence);
            }
        }

        sequences.Sort();
        return sequences;
    }

    /// <summary>
    /// Reads the segments from newest to oldest, because the newest checkpoint determines which segment is the log's
    /// first.
    /// </summary>
    private void ReadSegments(List<ulong> sequences)
    {
        ulong first = 0;
        for (var i = sequences.Count - 1; i >= 0; i--)
        {
            var sequence = sequences[i];
            if (sequence < first)
            {
                _leftovers.AddRange(sequences[..(i + 1)]);
                break;
            }

            var next = _scans.Count > 0 ? _scans[^1] : null;
            if (next is not null && next.Header.Sequence != sequence + 1)
            {
                throw Missing(next.Header.Sequence - 1, next.Header.Sequence);
            }

            var scan = Load(sequence);
            _scans.Add(scan);
            new WalSegmentCheck(scan, next?.Header).Run();
            first = first == 0 ? scan.FirstSegment : first;
        }

        _scans.Reverse();
        if (_scans.Count > 0 && _scans[0].Header.Sequence != Math.Max(first, 1))
        {
            throw Missing(Math.Max(first, 1), _scans[0].Header.Sequence);
        }
    }

    private WalCorruptException Missing(ulong sequence, ulong later) => new(
        files.PathOf(WalSegment.NameOf(sequence)), 0, $"this segment before segment {later}", "no such file");

    private static void RefuseTornTail(WalScan newest)
    {
        if (newest.FindWritten() > newest.End)
        {
            throw new WalCorruptException(
                newest.Segment.File.Path, newest.End, "nothing behind the last whole record", "a damaged one");
        }
    }

    /// <returns>Null when the header is damaged or any part of the file cannot be read.</returns>
    internal WalScan? TryLoad(ulong sequence)
    {
        WalScan? scan = null;
        try
        {
            scan = Load(sequence);
            scan.FindWritten();
            return scan;
        }
        catch (WalCorruptException)
        {
            scan?.Segment.Retire();
            return null;
        }
    }

    private WalScan Load(ulong sequence)
    {
        var path = files.PathOf(WalSegment.NameOf(sequence));
        var file = disk.Open(path, create: false);
        try
        {
            var length = file.Length;
            if (length is < WalSegmentHeader.Bytes or > WalOptions.SegmentBytesMax)
            {
                throw new WalCorruptException(path, 0, "a whole segment", $"a file of {length} bytes");
            }

            var front = _window.Read(file, length, 0, WalSegmentHeader.Bytes).Span;
            var header = WalSegmentHeader.Read(path, front, length, options, sequence, out var salt);
            return new WalScan(new WalSegment(file, sequence, header.Size, salt), header, _window);
        }
        catch
        {
            file.Dispose();
            throw;
        }
    }

    /// <summary>
    /// Writes the last batch of records again, zeroes everything after it, and syncs. The rewrite is needed because an
    /// earlier sync may have failed. The page cache can then hold bytes that never reached the disk, and only writing
    /// them again marks those pages dirty.
    /// </summary>
    private static void RewriteTail(WalScan scan)
    {
        var end = Math.Max(scan.End, scan.FindWritten());
        for (var offset = scan.Last?.Horizon ?? scan.End; offset < end; offset += WalWindow.Bytes)
        {
            var part = LargeArray.Copy(scan.Read(offset, (int)Math.Min(WalWindow.Bytes, end - offset)).Span);
            part.AsSpan((int)Math.Clamp(scan.End - offset, 0, part.Length)).Clear();
            scan.Segment.File.Write(part, offset);
        }

        scan.Segment.File.Sync();
    }

    private void Replay()
    {
        var replay = new WalReplay(Groups, Index, _scans.Count > 0 ? _scans[0].Header.Sequence : 1);
        _scans.ForEach(replay.Add);
        foreach (var group in Groups.Keys.Select(id => new GroupId(id)))
        {
            Entries.Add(group.Value, Index.Of(group).ToEntries(disk, group));
        }
    }
}
