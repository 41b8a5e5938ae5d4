using System.Runtime.ExceptionServices;

using Kvorum.Raft;

namespace Kvorum.Storage;

/// <summary>
/// The write-ahead log, which stores Raft's persistent state: the term, the vote and the entries. It consists of
/// preallocated segment files with checksummed records (docs/internals/formats.md). It sits between Raft, which does no
/// I/O, and the disk: the node's log writer appends the writes that Raft requests, and calls <see cref="Sync"/> before
/// it reports them as durable. At startup, <see cref="Open"/> recovers the state.
/// </summary>
/// <remarks>
/// Append only buffers records. Sync writes the buffer, with one write and one fdatasync per segment. One thread calls
/// Append, Sync and CutBefore, and any thread may call Read. If Sync fails for any reason other than a full disk, every
/// later call throws.
/// </remarks>
public sealed partial class Wal : IDisposable
{
    /// <summary>
    /// The size above which appended entries are split across several records. Records are kept small because reading
    /// one entry verifies the checksum of its entire record.
    /// </summary>
    private const int RecordBodyBytesMax = 256 * 1024;

    private readonly WalOptions _options;
    private readonly WalFiles _files;
    private readonly WalBatch _batch;
    private readonly WalIndex _index;
    private readonly SortedList<uint, WalGroup> _groups;
    private readonly SortedList<uint, IReadOnlyList<LogEntry>> _recovered;
    private readonly List<WalSegment> _segments;

    /// <summary>
    /// The Raft groups that have added records to the current batch and still need a hard state record (term and vote)
    /// after them.
    /// </summary>
    private readonly List<GroupId> _needsHardState = [];
    private long _segmentBytes;
    private ulong _deletable;
    private bool _isClosedCleanly;
    private bool _isPartlyWritten;
    private bool _isDisposed;
    private volatile Exception? _failure;

    private Wal(WalOptions options, WalFiles files, WalRecovery recovery, bool wasCreated)
    {
        _options = options;
        _files = files;
        _index = recovery.Index;
        _groups = recovery.Groups;
        _recovered = recovery.Entries;
        _segments = [.. recovery.Scans.Select(scan => scan.Segment)];
        _segmentBytes = _segments.Sum(segment => segment.Size);
        WasCreated = wasCreated;

        if (wasCreated)
        {
            var header = new WalSegmentHeader(options.ClusterId, options.Node, 1, options.SegmentBytesOf(1), 0, 0);
            var first = Add(header);
            _batch = new WalBatch(
                options, new WalPart(first.Sequence, first.Size, WalSegmentHeader.Bytes, first.Salt, first.Salt));
        }
        else
        {
            var newest = recovery.Scans[^1];
            _isClosedCleanly = newest.Last?.Type == WalRecordType.Closed;
            _batch = new WalBatch(
                options,
                new WalPart(
                    newest.Segment.Sequence, newest.Segment.Size, newest.End, newest.Segment.Salt, newest.Chain));
        }
    }

    /// <summary>Whether the log was newly created. In a directory that once had a log, this means data loss.</summary>
    public bool WasCreated { get; }

    /// <summary>The total size of all segment files, including the preallocated spare.</summary>
    public long BytesOnDisk => Interlocked.Read(ref _segmentBytes) + _files.SpareBytes;

    /// <summary>
    /// The bytes that can be appended without allocating a segment, including the preallocated spare. Read it on the
    /// writer's thread.
    /// </summary>
    public long BytesAvailable => Math.Max(0, _batch.FreeBytes) + _files.SpareBytes;

    /// <summary>Whether <see cref="PrepareNextSegment"/> has work to do.</summary>
    public bool NeedsNextSegment => _files.NeedsSpare;

    /// <summary>The size of the segment that <see cref="PrepareNextSegment"/> would create.</summary>
    public long NextSegmentBytes => _files.NextBytes;

    /// <summary>Opens and verifies the log. A torn final write is discarded, and any other corruption throws.</summary>
    /// <exception cref="WalCorruptException">
    /// A record in the middle of the log is corrupt. Nothing was changed on disk.
    /// </exception>
    public static Wal Open(IDisk disk, string directory, WalOptions options)
    {
        ArgumentOutOfRangeException.ThrowIfLessThan(options.SegmentBytes, WalOptions.SegmentBytesMin);
        ArgumentOutOfRangeException.ThrowIfGreaterThan(options.SegmentBytes, WalOptions.SegmentBytesMax);
        var files = new WalFiles(disk, directory, options);
        var recovery = new WalRecovery(disk, files, options);
        recovery.Read();
        try
        {
            disk.CreateDirectory(directory);
            recovery.Repair();
            return new Wal(options, files, recovery, wasCreated: recovery.Scans.Count == 0);
        }
        catch
        {
            foreach (var scan in recovery.Scans)
            {
                scan.Segment.Retire();
            }

            throw;
        }
    }

    /// <summary>
    /// Returns the state recovered for <paramref name="group"/>. Only the first call returns the entries.
    /// </summary>
    public RecoveredLog TakeRecovered(GroupId group)
    {
        ThrowIfUnusable();
        var state = GroupOf(group);
        var entries = _recovered.TryGetValue(group.Value, out var found) ? found : [];
        _recovered.Remove(group.Value);
        return new RecoveredLog(state.HardState, state.LogStart, entries);
    }

    /// <summary>Buffers a record with the group's term and vote.</summary>
    public void Append(GroupId group, HardState state)
    {
        ThrowIfUnusable();
        WalBodies.Write(_batch.Begin(WalBodies.HardStateBytes), state);
        _batch.Finish(WalRecordType.HardState, group, WalBodies.HardStateBytes);
        GroupOf(group).HardState = state;
        _needsHardState.Remove(group);
    }

    /// <summary>
    /// Buffers a record that empties the group's log and restarts it after <paramref name="logStart"/>.
    /// </summary>
    public void AppendReset(GroupId group, EntryId logStart)
    {
        ThrowIfUnusable();
        WalBodies.Write(_batch.Begin(WalBodies.ResetBytes), logStart);
        _batch.Finish(WalRecordType.Reset, group, WalBodies.ResetBytes, logStart.Index);
        var state = GroupOf(group);
        state.LogStart = logStart;
        state.End = logStart.Index;
        RequireHardState(group);
    }

    /// <summary>
    /// Buffers entries with consecutive indexes. If the log already holds the first index, they replace all entries
    /// from that index on.
    /// </summary>
    public void Append(GroupId group, ReadOnlySpan<LogEntry> entries)
    {
        ThrowIfUnusable();
        if (entries.IsEmpty)
        {
            return;
        }

        var state = GroupOf(group);
        var first = entries[0].Index;
        if (first <= state.LogStart.Index || first > state.End.Next)
        {
            throw new ArgumentException(
                $"Group {group}: entry {first} does not fit a log of ({state.LogStart.Index}, {state.End}].",
                nameof(entries));
        }

        while (!entries.IsEmpty)
        {
            var (count, bytes) = Fit(entries);
            WalEntries.Encode(entries[..count], _batch.Begin(bytes));
            _batch.Finish(WalRecordType.Entries, group, bytes, entries[0].Index, count);
            state.End = entries[count - 1].Index;
            entries = entries[count..];
        }

        RequireHardState(group);
    }

    /// <summary>Writes and syncs everything buffered. When it returns, all of it survives a power failure.</summary>
    /// <exception cref="IOException">
    /// The write failed. If the disk is full (<see cref="DiskErrors.IsFull"/>), the data stays buffered and Sync may be
    /// retried. After any other failure the log is unusable.
    /// </exception>
    public void Sync()
    {
        ThrowIfUnusable();
        try
        {
            if (!_batch.IsEmpty)
            {
                WriteBatch();
            }

            DeleteBelow(_deletable);
        }
        catch (Exception e) when (e is not IOException full || !DiskErrors.IsFull(full))
        {
            _failure = e; // The disk's contents are now unknown until the next recovery.
            throw;
        }
    }

    /// <summary>
    /// Discards the entries up to and including <paramref name="kept"/>, which a durable snapshot must cover. It first
    /// writes a checkpoint record with the term and vote, and then deletes the segments that are no longer needed. If
    /// the disk is full, the segments stay until a later <see cref="Sync"/> succeeds.
    /// </summary>
    public void CutBefore(GroupId group, EntryId kept)
    {
        ThrowIfUnusable();
        var state = GroupOf(group);
        if (kept.Index <= state.LogStart.Index)
        {
            Sync(); // Finish an earlier truncation that could not complete because the disk was full.
            return;
        }

        if (kept.Index > state.End)
        {
            throw new ArgumentException($"Group {group}: the log ends at {state.End}, before {kept}.", nameof(kept));
        }

        Sync(); // Sync first, because _index decides which segments are still needed, and it lists only synced records.
        state.LogStart = kept;
        _index.Truncate(group, kept.Index);
        var lowest = _segments[0].Sequence;
        var needed = _index.LowestSegment(otherwise: _segments[^1].Sequence);
        if (needed > lowest)
        {
            // Write a checkpoint record for every Raft group, because a group's state may exist only in the old
            // segments. Only the last checkpoint, below, records the new first segment. If a crash tears this write,
            // recovery keeps only a prefix of the records. The old segments therefore remain part of the log unless
            // every checkpoint is durable.
            foreach (var (other, otherState) in _groups)
            {
                AppendCheckpoint(new GroupId(other), otherState, lowest);
            }
        }

        AppendCheckpoint(group, state, needed);
        _deletable = needed;
        Sync();
    }

    /// <summary>
    /// Reads durable entries, starting at <paramref name="from"/>. It returns up to <paramref name="bytesMax"/> bytes
    /// of them, but at least one entry.
    /// </summary>
    /// <returns>An empty list if <paramref name="from"/> was truncated or is past the end.</returns>
    /// <exception cref="WalCorruptException">A record has become corrupt since it was written or recovered.</exception>
    public IReadOnlyList<LogEntry> Read(GroupId group, LogIndex from, int bytesMax)
    {
        ThrowIfUnusable();
        var locations = _index.Lease(group, from, bytesMax);
        try
        {
            return WalReader.Read(group, locations, from, bytesMax);
        }
        finally
        {
            foreach (var location in locations)
            {
                location.Segment.Return();
            }
        }
    }

    /// <summary>
    /// Creates and zero-fills a spare segment unless one is ready, so that <see cref="Sync"/> need not do so. Call it
    /// from one background thread.
    /// </summary>
    public void PrepareNextSegment()
    {
        ThrowIfUnusable();
        try
        {
            _files.PrepareSpare();
        }
        catch (SyncFailedException e)
        {
            _failure = e; // A failed sync is fatal. Other errors, such as a full disk, only fail this attempt.
            throw;
        }
    }

    /// <summary>Closes the log cleanly, with a final record that proves that all earlier ones were durable.</summary>
    /// <remarks>
    /// Records that were appended but not synced are discarded, which is safe because they were never acknowledged.
    /// </remarks>
    public void Dispose()
    {
        if (_isDisposed)
        {
            return;
        }

        try
        {
            MarkClosed();
        }
        catch (IOException e) when (DiskErrors.IsFull(e))
        {
            // A full disk is harmless here. Without the record that marks a clean close, the next startup recovers as
            // it would after a crash.
        }
        finally
        {
            _isDisposed = true;
            foreach (var segment in _segments)
            {
                segment.Retire();
            }
        }
    }

    /// <summary>
    /// Writes and syncs the batch. Any of its writes may fail with a full disk, because a copy-on-write file system
    /// needs space even to overwrite preallocated zeros. A retry resumes in the newest segment, and writes the same
    /// bytes to the same offsets.
    /// </summary>
    private void WriteBatch()
    {
        RepeatHardStates();
        var newest = _segments[^1].Sequence;
        foreach (var part in _batch.Parts)
        {
            if (part.Sequence > newest && part.Header is { } header)
            {
                _files.MakeReady(header);
            }
        }

        _isPartlyWritten = true;
        foreach (var part in _batch.Parts)
        {
            if (part.Sequence >= newest)
            {
                Write(part);
            }
        }

        Publish();
        _isPartlyWritten = false;
        _isClosedCleanly = false;
        _batch.Restart();
    }

    private void Write(WalPart part)
    {
        if (part.Header is { } header)
        {
            Roll(header);
        }

        if (part.Length == 0)
        {
            return;
        }

        var file = _segments[^1].File;
        file.Write(_batch.BytesOf(part), part.FileOffset);
        file.Sync();
    }

    private static (int Count, int Bytes) Fit(ReadOnlySpan<LogEntry> entries)
    {
        var bytes = EntryCodec.Size(entries[0]);
        var count = 1;
        while (count < entries.Length)
        {
            Invariant.Holds(entries[count].Index == entries[count - 1].Index.Next, "Appended entries are consecutive.");
            var more = EntryCodec.Size(entries[count]);
            if (bytes + more > RecordBodyBytesMax)
            {
                break;
            }

            bytes += more;
            count++;
        }

        return (count, bytes);
    }

    private void AppendCheckpoint(GroupId group, WalGroup state, ulong firstSegment)
    {
        WalBodies.WriteCheckpoint(
            _batch.Begin(WalBodies.CheckpointBytes), state.HardState, state.LogStart, firstSegment);
        _batch.Finish(WalRecordType.Checkpoint, group, WalBodies.CheckpointBytes);
        _needsHardState.Remove(group);
    }

    private void RequireHardState(GroupId group)
    {
        if (!_needsHardState.Contains(group))
        {
            _needsHardState.Add(group);
        }
    }

    /// <summary>
    /// Ends the batch with a record of the current term and vote, even if they are unchanged. If an earlier record
    /// later becomes corrupt, the repair can tell from this copy that the corrupt record held no vote that is otherwise
    /// unknown (docs/internals/formats.md, "Mending").
    /// </summary>
    private void RepeatHardStates()
    {
        foreach (var group in _needsHardState)
        {
            const int RecordBytes = WalRecordHeader.Bytes + WalBodies.HardStateBytes;
            if (_batch.Length <= WalBatch.BytesMax - WalRecordHeader.Pad(RecordBytes))
            {
                WalBodies.Write(_batch.Begin(WalBodies.HardStateBytes), GroupOf(group).HardState);
                _batch.Finish(WalRecordType.HardState, group, WalBodies.HardStateBytes);
            }
        }

        _needsHardState.Clear();
    }

    private void Publish()
    {
        foreach (var change in _batch.Changes)
        {
            if (change.Type == WalRecordType.Reset)
            {
                _index.Reset(change.Group);
                continue;
            }

            var segment = _segments[^1];
            for (var i = _segments.Count - 1; segment.Sequence != change.Part.Sequence; i--)
            {
                segment = _segments[i];
            }

            _index.Add(
                change.Group, new WalLocation(change.First, change.Count, segment, change.Offset, change.PaddedLength));
        }
    }

    /// <summary>
    /// Creates the next segment, and only then writes the seal record that marks the end of the full segment. A seal
    /// record therefore proves that a next segment was created, which lets recovery detect that the newest segment is
    /// missing.
    /// </summary>
    private void Roll(in WalSegmentHeader header)
    {
        if (_segments[^1].Sequence < header.Sequence)
        {
            Add(header);
        }

        WalRecovery.WriteSealed(_segments[^2], header.PreviousEnd, header.PreviousChain);
    }

    private WalSegment Add(in WalSegmentHeader header)
    {
        var segment = _files.Create(header);
        _segments.Add(segment);
        Interlocked.Add(ref _segmentBytes, segment.Size);
        return segment;
    }

    private void DeleteBelow(ulong sequence)
    {
        var count = _segments.FindIndex(segment => segment.Sequence >= sequence);
        if (count == 0)
        {
            return;
        }

        var old = _segments[..count];
        _files.Delete([.. old.Select(segment => segment.Sequence)]);
        _segments.RemoveRange(0, count);
        foreach (var segment in old)
        {
            segment.Retire();
            Interlocked.Add(ref _segmentBytes, -segment.Size);
        }
    }

    private void MarkClosed()
    {
        if (_failure is not null || _isClosedCleanly || _isPartlyWritten)
        {
            return;
        }

        _batch.Abandon();

        // Cancel any pending deletion, since the checkpoint that allows it may have been in the discarded batch.
        _deletable = 0;
        _needsHardState.Clear();
        if (_batch.FreeBytes >= WalRecordHeader.Bytes)
        {
            _batch.Begin(0);
            _batch.Finish(WalRecordType.Closed, default, 0);
            Sync();
        }
    }

    private WalGroup GroupOf(GroupId group)
    {
        if (!_groups.TryGetValue(group.Value, out var state))
        {
            state = new WalGroup();
            _groups.Add(group.Value, state);
        }

        return state;
    }

    private void ThrowIfUnusable()
    {
        ObjectDisposedException.ThrowIf(_isDisposed, this);
        if (_failure is { } failure)
        {
            ExceptionDispatchInfo.Throw(failure);
        }
    }
}

/// <summary>
/// Thrown for corruption of the log other than a torn final write. The node must not vote with what remains of the log.
/// </summary>
public sealed class WalCorruptException : IOException
{
    public WalCorruptException(string file, long offset, string expected, string found)
        : base($"{file}: corrupt at byte {offset}: expected {expected}, found {found}.")
    {
        File = file;
        Offset = offset;
    }

    public string File { get; }

    public long Offset { get; }
}

/// <summary>The persistent state of one Raft group, as recovered when the log was opened.</summary>
/// <param name="LogStart">The entry just before the first entry in the log.</param>
/// <param name="Entries">
/// The verified entries. The list reads them from disk on demand. It may be used by only one thread, and is valid until
/// the log is truncated.
/// </param>
public sealed record RecoveredLog(HardState HardState, EntryId LogStart, IReadOnlyList<LogEntry> Entries);
