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

    /// <summary>How long to wait before asking a full disk for room again.</summary>
    private static readonly TimeSpan RoomRetry = TimeSpan.FromSeconds(2);

    /// <summary>A transfer of which nothing was asked for this long keeps no file.</summary>
    private static readonly TimeSpan TransferIdleMax = TimeSpan.FromSeconds(30);

    /// <summary>
    /// Named as sender of a chunk that could not be stored: nobody is answered, the leader asks again.
    /// </summary>
    private static NodeId Nobody => default;

    private readonly Lock _lock = new();
    private readonly Queue<Action> _jobs = new();
    private readonly Queue<FetchEntries> _fetches = new();
    private readonly List<ReadChunk> _deferred = [];
    private volatile bool _hasDeferred;
    private bool _isSegmentQueued;
    private long? _segmentFailedAt;
    private long? _receiveFailedAt;
    private SnapshotDescriptor? _sending;
    private long _sentAt;

    /// <summary>Taken, and not written yet.</summary>
    private readonly List<KvCapture> _captures = [];

    /// <summary>When a peer last needed a snapshot with a body, and this node had none; 0: never.</summary>
    private long _bodyWantedAt;

    private bool _isBodyOnItsWay;

    /// <summary>Whether chunks wait for the pace to allow them.</summary>
    public bool HasDeferred => _hasDeferred;

    /// <summary>Asks for a snapshot of the state as it is, in place of one that turned out damaged.</summary>
    public Action RequestSnapshot { get; set; } = static () => { };

    /// <summary>Called when the engine may drop what a snapshot was written from.</summary>
    public Action CaptureReleased { get; set; } = static () => { };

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
        if (files.Machine.Engine.KeepsRecords && !IsBodyWanted)
        {
            Add(() => Take(() => WriteWithoutBody(lastIncluded, membership), lastIncluded));
            return;
        }

        var capture = files.Machine.Capture();
        lock (_lock)
        {
            _captures.Add(capture);
        }

        Add(() =>
        {
            Take(() => WriteWhole(capture, lastIncluded, membership), lastIncluded);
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
            data = read.Offset == 0 && files.Machine.Engine.KeepsRecords
                && EngineSnapshots.IsWithoutBody(files.Snapshots, read.Snapshot)
                ? WantBody(read.Snapshot)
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
        (_sending, _sentAt) = (read.Snapshot, time.GetTimestamp());
        post(new ChunkRead(read.Peer, read.Snapshot, read.Offset, data));
    }

    /// <summary>The leader hears of a transfer without bytes, and soon has another snapshot to offer.</summary>
    private byte[] WantBody(SnapshotDescriptor asked)
    {
        if (asked != files.Snapshots.Newest)
        {
            return []; // Asked for again while the one with a body was written.
        }

        Volatile.Write(ref _bodyWantedAt, time.GetTimestamp());
        if (!_isBodyOnItsWay && !compactor.HasFailed)
        {
            _isBodyOnItsWay = true;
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
        using var writer = files.Snapshots.Create(lastIncluded, membership);
        capture.WriteTo(bytes =>
        {
            writer.Write(bytes);
            if (writer.BodyBytes > FetchDelayBytesMax)
            {
                FetchNext();
            }
        });
        return writer.Publish();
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
            Log.SnapshotNotReceived(logger, write.Snapshot.LastIncluded.ToString(), e.Message);
            files.Snapshots.DropReceived();
            _receiveFailedAt = time.GetTimestamp();
            post(new ChunkWritten(Nobody, write.Snapshot, 0));
        }
    }

    private void Receive(WriteChunk write)
    {
        var next = write.Data.Length > 0
            ? files.Snapshots.Receive(write.Snapshot, write.Offset, write.Data.Span)
            : files.Snapshots.ReceivedLength(write.Snapshot);
        if (next < write.Snapshot.Length)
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

    /// <summary>A file that a peer is being sent stays, so that its transfer can end: one at most.</summary>
    private void DeleteOld() =>
        files.Snapshots.DeleteOld(time.GetElapsedTime(_sentAt) < TransferIdleMax ? _sending : null);

    /// <summary>For a while after a peer asked: it must find the snapshot when it is offered.</summary>
    private bool IsBodyWanted =>
        Volatile.Read(ref _bodyWantedAt) is not 0 and var at && time.GetElapsedTime(at) < TransferIdleMax;

    private bool IsTooSoon(long? failedAt) => failedAt is { } at && time.GetElapsedTime(at) < RoomRetry;

    private void Add(Action job)
    {
        lock (_lock)
        {
            _jobs.Enqueue(job);
        }
    }
}
