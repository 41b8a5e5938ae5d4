using Kvorum.Kv;
using Kvorum.Raft;
using Kvorum.Storage;
using Microsoft.Extensions.Logging;

namespace Kvorum.Node;

/// <summary>
/// The slow file work beside the hot path: writing a Raft snapshot from a capture while writes go on, reading old
/// entries and chunks for peers that lag, storing chunks of an incoming snapshot, preparing log segments. One job at a
/// time, in order, except that old entries are also read while a large snapshot is written.
/// </summary>
/// <remarks>
/// The queue is bounded by what asks: the core has one fetch and a window of chunks per peer under way, the compactor
/// one snapshot, the log one segment. Nothing damaged is handed on, and running out of room costs only the attempt.
/// </remarks>
internal sealed class SnapshotWorker(
    GroupId group, NodeRecovery files, SnapshotPace pace, LogRoom room, NodeMetrics metrics, Action<Input> post,
    Action<SnapshotDescriptor> install, LogCompactor compactor, TimeProvider time, ILogger logger)
{
    /// <summary>A read of old entries waits for at most this much of a snapshot, which can take minutes.</summary>
    private const int FetchDelayBytesMax = 1024 * 1024;

    /// <summary>After so much of a snapshot, the engine's reserve of disk space must still be free.</summary>
    private const int RoomCheckBytes = 16 * 1024 * 1024;

    /// <summary>How long to wait before asking a full disk for room again.</summary>
    private static readonly TimeSpan RoomRetry = TimeSpan.FromSeconds(2);

    /// <summary>
    /// Named as sender of a chunk that could not be stored: nobody is answered, the leader asks again.
    /// </summary>
    private static NodeId Nobody => default;

    private readonly Lock _lock = new();
    private readonly Queue<Action> _jobs = new();
    private readonly Queue<FetchEntries> _fetches = new();
    private readonly List<ReadChunk> _deferred = [];
    private readonly TransferHold _hold = new(time);
    private volatile bool _hasDeferred;
    private bool _isSegmentQueued;
    private long? _segmentFailedAt;
    private long? _receiveFailedAt;
    private long _uncheckedBytes;

    /// <summary>A body that did not fit is followed by a pause four times as long as the attempt.</summary>
    private long _bodyRetryAt = long.MinValue;

    /// <summary>Taken, and not written yet.</summary>
    private readonly List<KvCapture> _captures = [];

    /// <summary>A peer needs a snapshot with a body, so the next one gets it.</summary>
    private bool _isBodyWanted;

    /// <summary>That peer, if it takes the engine's files. Set before <see cref="_isBodyWanted"/>.</summary>
    private NodeId? _filesPeer;

    private bool _isBodyOnItsWay;

    /// <summary>A snapshot without a body that waits until the leader has offered the one with a body.</summary>
    private (EntryId LastIncluded, Membership Membership)? _postponed;

    /// <summary>Whether chunks wait for the pace to allow them, or a transfer's file is due for removal.</summary>
    public bool HasDeferred => _hasDeferred || _hold.HasExpired;

    /// <summary>Beside an engine on disk, a snapshot above this size is replaced once no transfer needs it.</summary>
    public long KeptBodyBytesMax { get; init; } = long.MaxValue;

    /// <summary>Null if every peer gets rows.</summary>
    public FileSender? Sender { get; init; }

    /// <summary>The newest snapshot is a large copy of the engine's data, or holds files, which not all take.</summary>
    private bool HasRedundantBody => files.Machine.Engine.KeepsRecords && files.Snapshots.Newest is { } newest
        && (newest.Length > (ulong)KeptBodyBytesMax || files.Snapshots.HoldsFiles(newest));

    /// <summary>Asks for a snapshot of the state as it is, in place of one that turned out damaged.</summary>
    public Action RequestSnapshot { get; set; } = static () => { };

    /// <summary>Called when the engine may drop what a snapshot was written from.</summary>
    public Action CaptureReleased { get; set; } = static () => { };

    /// <summary>Whether an installed snapshot wastes room, or was not stored and so cannot be offered.</summary>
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
            return; // Asked again because it took long; it keeps its place.
        }

        // Chunks are asked for in order: whoever goes back, or to another snapshot, asks for what follows again.
        _deferred.RemoveAll(other =>
            other.Peer == read.Peer && (other.Snapshot != read.Snapshot || other.Offset >= read.Offset));
        _deferred.Add(read);
        _hasDeferred = true;
    });

    /// <summary>A state is being written, so the engine keeps all of it, whatever was deleted since.</summary>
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

    /// <summary>A peer needs the snapshot that ends at this entry no longer.</summary>
    public void OnSent(EntryId lastIncluded) => Add(() => _hold.OnSent(lastIncluded));

    /// <summary>Before the first turn: a transfer that this node's restart interrupted may still resume.</summary>
    public void Start()
    {
        if (HasRedundantBody && files.Snapshots.Newest is { } newest)
        {
            _hold.OnRead(newest);
            _hold.OnSent(newest.LastIncluded);
        }

        if (files.Machine.Engine.KeepsRecords)
        {
            DeleteOld(); // An older file that was kept for a transfer.
        }
    }

    /// <summary>Runs a job with the bytes that the log and the newest snapshot take on disk.</summary>
    public void WithFileBytes(Action<long> job) =>
        Add(() => job(files.Wal.BytesOnDisk + (long)(files.Snapshots.Newest?.Length ?? 0)));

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
    /// Has the published state written as a durable snapshot, and reports it. Applier's thread.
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
            Take(() => WriteWhole(capture, lastIncluded, membership), lastIncluded);
            _bodyRetryAt = compactor.HasFailed ? start + (5 * (time.GetTimestamp() - start)) : long.MinValue;
            LetGo(capture);
            CaptureReleased();
        });
    }

    /// <summary>There are no more turns: lets go of states that nobody will write.</summary>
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

        while (_deferred.Count > 0 && pace.IsFree)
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
            // Never served, and remembered: what is damaged could look like a torn tail at the next start.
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
            // An empty chunk makes the leader offer its newest snapshot, which is soon another one.
            Log.SnapshotDamaged(logger, e.Message);
            files.Snapshots.SetAside(read.Snapshot);
            RequestSnapshot();
            data = [];
        }

        pace.Spend(data.Length);
        if (data.Length > 0)
        {
            _hold.OnRead(read.Snapshot);
        }

        post(new ChunkRead(read.Peer, read.Snapshot, read.Offset, data));
    }

    /// <summary>Whether the snapshot has no body, or one that the peer cannot take.</summary>
    private bool IsUseless(ReadChunk read) => files.Snapshots.HoldsFiles(read.Snapshot)
        ? Sender?.SendsTo(read.Peer) != true
        : read.Offset == 0 && files.Machine.Engine.KeepsRecords
            && EngineSnapshots.IsWithoutBody(files.Snapshots, read.Snapshot);

    /// <summary>The leader hears of a transfer without bytes, and soon has another snapshot to offer.</summary>
    private byte[] WantBody(ReadChunk read)
    {
        if (read.Snapshot != files.Snapshots.Newest)
        {
            return []; // Asked for again while the one with a body was written.
        }

        if (compactor.HasFailed || time.GetTimestamp() < _bodyRetryAt)
        {
            return []; // The retry has no body, so that the log is cut even if a body never fits.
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
            files.Wal.PrepareNextSegment();
            files.Machine.Engine.DemandRoom();
            room.OnRoom();
        }
        catch (IOException e) when (DiskErrors.IsFull(e))
        {
            // The segment in use still has room; before it ends, writes are refused.
            if (!room.IsFull)
            {
                Log.NoSegment(logger, e.Message);
            }

            room.OnFull();
            failedAt = time.GetTimestamp();
        }

        lock (_lock)
        {
            _isSegmentQueued = false;
            _segmentFailedAt = failedAt;
        }
    }

    private void Take(Func<SnapshotDescriptor> write, EntryId lastIncluded)
    {
        SnapshotDescriptor descriptor;
        try
        {
            descriptor = write();
        }
        catch (IOException e) when (DiskErrors.IsFull(e))
        {
            // The previous snapshot and the whole log are still there: nothing is lost but room.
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

    private SnapshotDescriptor WriteWhole(KvCapture capture, EntryId lastIncluded, Membership membership)
    {
        _isBodyOnItsWay = false;
        _postponed = null;

        // The memory engine writes snapshots regularly, and sends few: compression would mostly cost it time.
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
            TakeWithoutBody(lastIncluded, membership); // The peer asks again.
        }
    }

    /// <summary>A leader offers only its newest snapshot, so one that a peer waits for must stay the newest.</summary>
    private void TakeWithoutBody(EntryId lastIncluded, Membership membership)
    {
        if (_hold.IsUnread)
        {
            _postponed = (lastIncluded, membership);
        }
        else if (files.Snapshots.Newest is { } newest && (newest.LastIncluded.Index > lastIncluded.Index
            || (newest.LastIncluded == lastIncluded && newest == _hold.Snapshot)))
        {
            compactor.OnTaken(newest); // It covers as much, and would lose its file to one of the same name.
        }
        else
        {
            Take(() => WriteWithoutBody(lastIncluded, membership), lastIncluded);
        }
    }

    private void LetGo(KvCapture capture)
    {
        capture.Dispose();
        lock (_lock)
        {
            _captures.Remove(capture);
        }
    }

    /// <summary>Whoever keeps its rows over a restart has nothing to write but what it has not written yet.</summary>
    private SnapshotDescriptor WriteWithoutBody(EntryId lastIncluded, Membership membership)
    {
        files.Machine.Engine.DemandRoomToFlush(); // A flush that finds the disk full is fatal, but this is retried.
        var durable = files.Machine.Engine.Flush();
        Invariant.Holds(durable >= lastIncluded.Index, "What was published before a flush is durable after it.");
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
            post(new ChunkWritten(Nobody, write.Snapshot, 0));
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
                post(files.Receiver.Refuse(write.From, write.Snapshot, e.Message)); // Rows take less room.
                return;
            }

            Log.SnapshotNotReceived(logger, write.Snapshot.LastIncluded.ToString(), e.Message);
            _receiveFailedAt = time.GetTimestamp();
            post(new ChunkWritten(Nobody, write.Snapshot, 0));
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

    /// <summary>A full disk costs a snapshot only the attempt, but stops an engine that is writing.</summary>
    private void KeepEngineReserve(int bytes)
    {
        _uncheckedBytes += bytes;
        if (_uncheckedBytes >= RoomCheckBytes)
        {
            _uncheckedBytes = 0;
            files.Machine.Engine.DemandRoom();
        }
    }

    /// <summary>A file that a peer is being sent stays, so that its transfer can end: one at most.</summary>
    private void DeleteOld() => files.Snapshots.DeleteOld(_hold.Snapshot);

    private bool IsTooSoon(long? failedAt) => failedAt is { } at && time.GetElapsedTime(at) < RoomRetry;

    private void Add(Action job)
    {
        lock (_lock)
        {
            _jobs.Enqueue(job);
        }
    }
}
