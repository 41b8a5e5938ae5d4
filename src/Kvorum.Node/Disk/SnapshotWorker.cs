using Kvorum.Kv;
using Kvorum.Raft;
using Kvorum.Storage;
using Microsoft.Extensions.Logging;

namespace Kvorum.Node;

/// <summary>
/// Does slow file I/O off the hot path: writes Raft snapshots, reads old entries and snapshot chunks for lagging peers,
/// stores incoming chunks, and preallocates log segments. Jobs run one at a time and in order, except that old entries
/// are also read while a large snapshot is written.
/// </summary>
/// <remarks>
/// The job queue needs no limit of its own, because its producers are limited. Raft has at most one fetch and one
/// window of chunks in flight per peer, the compactor requests one snapshot at a time, and the log requests one segment
/// at a time. Corrupt data is never sent, and a full disk only fails the current attempt.
/// </remarks>
internal sealed class SnapshotWorker(
    GroupId group, NodeRecovery files, SnapshotThrottle throttle, LogSpace space, NodeMetrics metrics,
    Action<Input> post, Action<SnapshotDescriptor> install, LogCompactor compactor, TimeProvider time, ILogger logger)
{
    /// <summary>
    /// Writing a snapshot can take minutes. So once this many bytes have been written, the worker also serves peers'
    /// requests for old log entries in between further writes.
    /// </summary>
    private const int FetchDelayBytesMax = 1024 * 1024;

    /// <summary>
    /// While a snapshot is written, the free disk space reserved for the engine is checked each time this many bytes
    /// have been written.
    /// </summary>
    private const int SpaceCheckBytes = 16 * 1024 * 1024;

    /// <summary>The delay before retrying a write on a full disk.</summary>
    private static readonly TimeSpan FullDiskRetry = TimeSpan.FromSeconds(2);

    /// <summary>
    /// The placeholder sender that is reported for a chunk that could not be stored. It matches no leader, so Raft
    /// sends no reply, and the leader retries after its timeout.
    /// </summary>
    private static NodeId NoSender => default;

    private readonly Lock _lock = new();
    private readonly Queue<Action> _jobs = new();
    private readonly Queue<FetchEntries> _fetches = new();
    private readonly List<ReadChunk> _deferred = [];
    private readonly TransferHold _hold = new(time);
    private volatile bool _hasDeferred;
    private bool _isSegmentQueued;
    private volatile bool _isMeasuring;
    private long? _segmentFailedAt;
    private long? _receiveFailedAt;
    private long _uncheckedBytes;

    /// <summary>
    /// The earliest time to retry a full snapshot that did not fit on the disk. The delay is four times the failed
    /// attempt's duration.
    /// </summary>
    private long _bodyRetryAt = long.MinValue;

    /// <summary>The captured states that have not been written yet.</summary>
    private readonly List<KvCapture> _captures = [];

    /// <summary>
    /// Whether the next snapshot must contain the state (a body) because a peer needs it. With an on-disk engine,
    /// snapshots normally have no body.
    /// </summary>
    private bool _isBodyWanted;

    /// <summary>
    /// The peer that needs a snapshot, if that peer accepts snapshots of database files; otherwise null. Set this
    /// before <see cref="_isBodyWanted"/>.
    /// </summary>
    private NodeId? _filesPeer;

    private bool _isBodyOnItsWay;

    /// <summary>
    /// A pending request for a metadata-only snapshot. It is postponed until a waiting peer has started to read the
    /// current snapshot, which contains the full state.
    /// </summary>
    private (EntryId LastIncluded, Membership Membership)? _postponed;

    /// <summary>
    /// Whether there is deferred work: snapshot chunks are waiting for the rate limit, or a snapshot file that was kept
    /// for a transfer is due to be deleted.
    /// </summary>
    public bool HasDeferred => _hasDeferred || _hold.HasExpired;

    /// <summary>
    /// With an on-disk engine, a snapshot larger than this is replaced by a metadata-only snapshot as soon as no
    /// transfer needs it.
    /// </summary>
    public long KeptBodyBytesMax { get; init; } = long.MaxValue;

    /// <summary>
    /// Sends snapshots as the engine's database files to the peers that support this; null if snapshots are always sent
    /// as key-value rows.
    /// </summary>
    public FileSender? Sender { get; init; }

    /// <summary>
    /// Whether the newest snapshot should be replaced by a metadata-only one. That is the case if it is a large
    /// duplicate of an on-disk engine's data, or if it consists of database files, which some peers cannot use.
    /// </summary>
    private bool HasRedundantBody => files.Machine.Engine.KeepsRecords && files.Snapshots.Newest is { } newest
        && (newest.Length > (ulong)KeptBodyBytesMax || files.Snapshots.HoldsFiles(newest));

    /// <summary>The newest snapshot. Read it before the worker runs any job.</summary>
    public SnapshotDescriptor? Newest => files.Snapshots.Newest;

    /// <summary>Requests a new snapshot of the current state, for example to replace a corrupt one.</summary>
    public Action RequestSnapshot { get; set; } = static () => { };

    /// <summary>
    /// Called when a snapshot's captured state is released, so that the engine may reclaim its memory.
    /// </summary>
    public Action CaptureReleased { get; set; } = static () => { };

    /// <summary>
    /// Whether a new snapshot should be taken after the given one has been installed. This is true if the installed
    /// snapshot duplicates an on-disk engine's data. It is also true if the snapshot consisted of database files,
    /// because such a snapshot is not kept and so cannot be sent to other peers.
    /// </summary>
    public bool NeedsSuccessor(SnapshotDescriptor installed) =>
        HasRedundantBody || files.Receiver.IsVerified(installed);

    public void Fetch(FetchEntries fetch)
    {
        lock (_lock)
        {
            _fetches.Enqueue(fetch);
        }

        Add(FetchNext);
    }

    public void Read(ReadChunk read) => Add(() =>
    {
        if (_deferred.Contains(read))
        {
            return; // This is a repeated request. The original keeps its position in the queue.
        }

        // If the peer has gone back to an earlier offset or switched to another snapshot, drop its queued chunk reads
        // that are now obsolete. Raft requests the chunks again in order.
        _deferred.RemoveAll(other =>
            other.Peer == read.Peer && (other.Snapshot != read.Snapshot || other.Offset >= read.Offset));
        _deferred.Add(read);
        _hasDeferred = true;
    });

    /// <summary>
    /// Whether a captured view of the state is still being written to a snapshot. Until that finishes, the engine must
    /// retain rows that were deleted after the capture.
    /// </summary>
    public bool HoldsState
    {
        get
        {
            lock (_lock)
            {
                return _captures.Count > 0;
            }
        }
    }

    public void Write(WriteChunk write) => Add(() => Store(write));

    /// <summary>Records that the transfer of this snapshot to one peer has ended.</summary>
    public void OnSent(EntryId lastIncluded) => Add(() => _hold.OnSent(lastIncluded));

    /// <summary>
    /// Keeps the newest snapshot for a short time after startup, in case a peer resumes a transfer that the restart
    /// interrupted. Call this before the worker runs any job.
    /// </summary>
    public void Start()
    {
        if (HasRedundantBody && files.Snapshots.Newest is { } newest)
        {
            _hold.OnRead(newest);
            _hold.OnSent(newest.LastIncluded);
        }

        if (files.Machine.Engine.KeepsRecords)
        {
            DeleteOld(); // Delete any older file that was retained for a transfer.
        }
    }

    /// <summary>Queues a job, and passes it the combined size on disk of the log and the newest snapshot.</summary>
    public void WithFileBytes(Action<long> job) =>
        Add(() => job(files.Wal.BytesOnDisk + (long)(files.Snapshots.Newest?.Length ?? 0)));

    /// <summary>Queues a measurement for the <see cref="EngineSpace"/>, unless one is queued.</summary>
    public void MeasureEngine()
    {
        if (!_isMeasuring)
        {
            _isMeasuring = true;
            Add(() =>
            {
                _isMeasuring = false;
                MeasureEngine(segmentBytes: 0);
            });
        }
    }

    public void PrepareSegment()
    {
        lock (_lock)
        {
            if (_isSegmentQueued || IsTooSoon(_segmentFailedAt))
            {
                return;
            }

            _isSegmentQueued = true;
        }

        Add(MakeSegment);
    }

    /// <summary>
    /// Queues a job that writes the state machine's current state to disk as a snapshot, and then reports the snapshot
    /// to Raft. Runs on the applier's thread.
    /// </summary>
    public void Take(EntryId lastIncluded, Membership membership)
    {
        if (files.Machine.Engine.KeepsRecords && !Interlocked.Exchange(ref _isBodyWanted, false))
        {
            Add(() => TakeWithoutBody(lastIncluded, membership));
            return;
        }

        if (_filesPeer is { } peer)
        {
            Add(() => TakeFiles(peer, lastIncluded, membership));
            return;
        }

        var capture = files.Machine.Capture();
        lock (_lock)
        {
            _captures.Add(capture);
        }

        Add(() =>
        {
            var start = time.GetTimestamp();
            Take(() => WriteWithBody(capture, lastIncluded, membership), lastIncluded);
            _bodyRetryAt = compactor.HasFailed ? start + (5 * (time.GetTimestamp() - start)) : long.MinValue;
            ReleaseCapture(capture);
            CaptureReleased();
        });
    }

    /// <summary>Releases the captured states that were not written. Call it after the worker has stopped.</summary>
    public void Close() => _captures.ForEach(capture => capture.Dispose());

    public void Turn()
    {
        while (true)
        {
            Action job;
            lock (_lock)
            {
                if (!_jobs.TryDequeue(out job!))
                {
                    break;
                }
            }

            job();
        }

        while (_deferred.Count > 0 && throttle.IsFree)
        {
            var read = _deferred[0];
            _deferred.RemoveAt(0);
            Send(read);
        }

        _hasDeferred = _deferred.Count > 0;
        if (_hold.HasExpired)
        {
            ReleaseHold();
        }

        if (_postponed is { } postponed && !_hold.IsUnread)
        {
            _postponed = null;
            TakeWithoutBody(postponed.LastIncluded, postponed.Membership);
        }
    }

    private void ReleaseHold()
    {
        var isSuperseded = _hold.Snapshot != files.Snapshots.Newest;
        _hold.Release();
        if (isSuperseded)
        {
            DeleteOld();
        }
        else if (HasRedundantBody)
        {
            RequestSnapshot();
        }
    }

    private void FetchNext()
    {
        FetchEntries fetch;
        lock (_lock)
        {
            if (!_fetches.TryDequeue(out fetch))
            {
                return;
            }
        }

        IReadOnlyList<LogEntry> entries;
        try
        {
            entries = files.Wal.Read(group, fetch.From, fetch.BytesMax);
        }
        catch (WalCorruptException e)
        {
            // Record the corruption on disk. Otherwise the next startup could mistake it for a torn write.
            files.Directory.RememberDamage();
            throw new IOException($"{e.Message} The next start repairs the log.", e);
        }

        post(new Fetched(fetch.Peer, entries as LogEntry[] ?? [.. entries], fetch.Before));
    }

    private void Send(ReadChunk read)
    {
        byte[] data;
        try
        {
            data = IsUseless(read)
                ? WantBody(read)
                : files.Snapshots.ReadRaw(read.Snapshot, read.Offset, read.BytesMax);
        }
        catch (SnapshotCorruptException e)
        {
            if (e.IsUnreadable)
            {
                // The error may be temporary, and a restart needs this file until the new snapshot is durable.
                Log.SnapshotUnreadable(logger, e.Message);
                files.Snapshots.Withdraw(read.Snapshot);
            }
            else
            {
                Log.SnapshotDamaged(logger, e.Message);
                files.Snapshots.SetAside(read.Snapshot);
            }

            // Return an empty chunk, which makes Raft switch to the new snapshot once that is written.
            RequestSnapshot();
            data = [];
        }

        throttle.Spend(data.Length);
        if (data.Length > 0)
        {
            _hold.OnRead(read.Snapshot);
        }

        post(new ChunkRead(read.Peer, read.Snapshot, read.Offset, data));
    }

    /// <summary>
    /// Whether the snapshot cannot be sent to this peer, because it is metadata-only, or because it consists of
    /// database files that the peer does not accept.
    /// </summary>
    private bool IsUseless(ReadChunk read) => files.Snapshots.HoldsFiles(read.Snapshot)
        ? Sender?.SendsTo(read.Peer) != true
        : read.Offset == 0 && files.Machine.Engine.KeepsRecords
            && EngineSnapshots.IsWithoutBody(files.Snapshots, read.Snapshot);

    /// <summary>
    /// Requests a new snapshot with the full state, which the peer can use. Returns an empty chunk, which makes Raft
    /// switch to a newer snapshot once there is one.
    /// </summary>
    private byte[] WantBody(ReadChunk read)
    {
        if (read.Snapshot != files.Snapshots.Newest)
        {
            return []; // The request is for a snapshot that has already been replaced.
        }

        if (compactor.HasFailed || time.GetTimestamp() < _bodyRetryAt)
        {
            // The last snapshot did not fit on the disk, so do not request a full snapshot now. The next attempt will
            // then be metadata-only, which lets the log be truncated even if a full snapshot never fits.
            return [];
        }

        if (!_isBodyOnItsWay)
        {
            _isBodyOnItsWay = true;
            _filesPeer = Sender?.SendsTo(read.Peer) == true ? read.Peer : null;
            Volatile.Write(ref _isBodyWanted, true);
        }

        if (Volatile.Read(ref _isBodyWanted))
        {
            RequestSnapshot();
        }

        return [];
    }

    private void MakeSegment()
    {
        long? failedAt = null;
        try
        {
            var segmentBytes = files.Wal.NeedsNextSegment ? files.Wal.NextSegmentBytes : 0;
            if (!MeasureEngine(segmentBytes) && segmentBytes > 0)
            {
                throw new IOException("The storage engine needs the remaining space.", DiskErrors.NoSpace);
            }

            files.Wal.PrepareNextSegment();
            space.OnSpaceAvailable();
        }
        catch (IOException e) when (DiskErrors.IsFull(e))
        {
            // Failing to preallocate the next segment is not fatal. The current one may still have space, and writes
            // are refused before it fills up.
            if (!space.LacksSegment)
            {
                Log.NoSegment(logger, e.Message);
            }

            space.OnFull();
            failedAt = time.GetTimestamp();
        }

        lock (_lock)
        {
            _isSegmentQueued = false;
            _segmentFailedAt = failedAt;
        }
    }

    /// <returns>Whether the engine can spare the space for a segment of this size.</returns>
    private bool MeasureEngine(long segmentBytes)
    {
        var engine = files.Machine.Engine;
        var applied = space.Engine.AppliedBytes;
        try
        {
            return space.Engine.OnMeasured(applied, engine.MeasureSpareDisk(), engine.BytesUsed, segmentBytes);
        }
        catch (IOException)
        {
            return true; // As when the process has no free descriptor. The last measurement still applies.
        }
    }

    private void Take(Func<SnapshotDescriptor> write, EntryId lastIncluded)
    {
        var start = time.GetTimestamp();
        SnapshotDescriptor descriptor;
        try
        {
            descriptor = write();
            metrics.SnapshotSaves.Record((long)time.GetElapsedTime(start).TotalMicroseconds);
        }
        catch (IOException e) when (DiskErrors.IsFull(e))
        {
            // No data is lost: the previous snapshot and the entire log still exist.
            Log.SnapshotFailed(logger, e.Message);
            compactor.OnFailed(e);
            return;
        }

        DeleteOld();
        metrics.SnapshotsTaken++;
        Log.SnapshotTaken(logger, lastIncluded.ToString(), descriptor.Length);
        post(new SnapshotTaken(descriptor));
        compactor.OnTaken(descriptor);
    }

    private SnapshotDescriptor WriteWithBody(KvCapture capture, EntryId lastIncluded, Membership membership)
    {
        _isBodyOnItsWay = false;
        _postponed = null;

        // Compress only with an on-disk engine, which writes a full snapshot only when a peer needs one. The in-memory
        // engine writes many snapshots and sends few, so compressing them would mostly waste time.
        var isForPeer = files.Machine.Engine.KeepsRecords;
        using var writer = files.Snapshots.Create(
            lastIncluded, membership, isCompressed: isForPeer && capture.ClusterVersion >= ClusterVersion.Unattended);
        capture.WriteTo(bytes =>
        {
            KeepEngineReserve(bytes.Length);
            writer.Write(bytes);
            if (writer.BodyBytes > FetchDelayBytesMax)
            {
                FetchNext();
            }
        });
        var snapshot = writer.Publish();
        if (isForPeer)
        {
            _hold.Expect(snapshot);
        }

        return snapshot;
    }

    private void TakeFiles(NodeId peer, EntryId lastIncluded, Membership membership)
    {
        _isBodyOnItsWay = false;
        if (Sender?.TryWrite(peer, lastIncluded, membership, KeepEngineReserve, FetchNext) is { } snapshot)
        {
            _postponed = null;
            _hold.Expect(snapshot);
            Take(() => snapshot, snapshot.LastIncluded);
        }
        else
        {
            TakeWithoutBody(lastIncluded, membership); // The transfer will ask for a full snapshot again.
        }
    }

    /// <summary>
    /// Takes a metadata-only snapshot. This is postponed if a full snapshot was written for a peer that has not started
    /// to read it yet. A leader offers only its newest snapshot, so the new one would displace the snapshot that the
    /// peer needs.
    /// </summary>
    private void TakeWithoutBody(EntryId lastIncluded, Membership membership)
    {
        if (_hold.IsUnread)
        {
            _postponed = (lastIncluded, membership);
        }
        else if (files.Snapshots.Newest is { } newest && (newest.LastIncluded.Index > lastIncluded.Index
            || (newest.LastIncluded == lastIncluded && newest == _hold.Snapshot)))
        {
            // Skip this snapshot: the existing one covers at least as much, and a new one could overwrite its file.
            compactor.OnTaken(newest);
        }
        else
        {
            Take(() => WriteWithoutBody(lastIncluded, membership), lastIncluded);
        }
    }

    private void ReleaseCapture(KvCapture capture)
    {
        capture.Dispose();
        lock (_lock)
        {
            _captures.Remove(capture);
        }
    }

    /// <summary>Flushes the on-disk engine and publishes a metadata-only snapshot.</summary>
    private SnapshotDescriptor WriteWithoutBody(EntryId lastIncluded, Membership membership)
    {
        // Check for disk space first: a full disk during a flush stops the node, whereas a failed check can be retried.
        files.Machine.Engine.DemandRoomToFlush();
        var durable = files.Machine.Engine.Flush();
        Invariant.Holds(durable >= lastIncluded.Index, "A flush makes all published entries durable.");
        return EngineSnapshots.Publish(files.Snapshots, lastIncluded, membership);
    }

    private void Store(WriteChunk write)
    {
        if (files.Receiver.ResponseTo(write) is { } response)
        {
            post(response);
            return;
        }

        if (IsTooSoon(_receiveFailedAt))
        {
            post(new ChunkWritten(NoSender, write.Snapshot, 0));
            return;
        }

        try
        {
            _receiveFailedAt = null;
            Receive(write);
        }
        catch (IOException e) when (DiskErrors.IsFull(e))
        {
            var isFiles = files.Snapshots.IsReceivingFiles(write.Snapshot);
            files.Snapshots.DropReceived();
            if (isFiles)
            {
                // Refuse the database files, so that the leader sends key-value rows instead, which need less disk
                // space.
                post(files.Receiver.Refuse(write.From, write.Snapshot, e.Message));
                return;
            }

            Log.SnapshotNotReceived(logger, write.Snapshot.LastIncluded.ToString(), e.Message);
            _receiveFailedAt = time.GetTimestamp();
            post(new ChunkWritten(NoSender, write.Snapshot, 0));
        }
    }

    private void Receive(WriteChunk write)
    {
        KeepEngineReserve(write.Data.Length);
        var next = write.Data.Length > 0
            ? files.Snapshots.Receive(write.Snapshot, write.Offset, write.Data.Span)
            : files.Snapshots.ReceivedLength(write.Snapshot);
        if (files.Snapshots.IsReceivingFiles(write.Snapshot))
        {
            if (files.Receiver.OnStored(write, next) is { } response)
            {
                post(response);
            }
            else
            {
                install(write.Snapshot);
            }
        }
        else if (next < write.Snapshot.Length)
        {
            post(new ChunkWritten(write.From, write.Snapshot, next));
        }
        else if (files.Snapshots.TryPublishReceived(write.Snapshot))
        {
            DeleteOld();
            install(write.Snapshot);
        }
        else
        {
            post(new ChunkWritten(write.From, write.Snapshot, 0));
        }
    }

    /// <summary>
    /// Throws if the disk's free space has fallen below the amount reserved for the engine. The check runs periodically
    /// while a snapshot is written or received. A failed snapshot can be retried, whereas a full disk would stop the
    /// engine.
    /// </summary>
    private void KeepEngineReserve(int bytes)
    {
        _uncheckedBytes += bytes;
        if (_uncheckedBytes >= SpaceCheckBytes)
        {
            _uncheckedBytes = 0;
            MeasureEngine(segmentBytes: 0);
            files.Machine.Engine.DemandRoom();
        }
    }

    /// <summary>Deletes old snapshots, except the one that is retained for a transfer.</summary>
    private void DeleteOld() => files.Snapshots.DeleteOld(_hold.Snapshot);

    private bool IsTooSoon(long? failedAt) => failedAt is { } at && time.GetElapsedTime(at) < FullDiskRetry;

    private void Add(Action job)
    {
        lock (_lock)
        {
            _jobs.Enqueue(job);
        }
    }
}
