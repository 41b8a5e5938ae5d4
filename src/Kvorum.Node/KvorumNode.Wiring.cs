using System.Security.Cryptography;
using Kvorum.Raft;
using Kvorum.Storage;
using Microsoft.Extensions.Logging;

namespace Kvorum.Node;

// This file constructs a node's components in the order in which they start: recovery, the queues and workers, log
// repair if it is needed, and finally the Raft replica.
internal sealed partial class KvorumNode
{
    /// <summary>
    /// Opens the data directory, recovers the state and starts the node. This call blocks on disk I/O. When it returns,
    /// a leader may not be known yet.
    /// </summary>
    /// <exception cref="ArgumentException">An option is out of range; the message names it.</exception>
    /// <exception cref="IOException">
    /// The directory is in use, belongs to another node or cluster, or is damaged. The message says what to do.
    /// </exception>
    public static KvorumNode Open(NodeOptions options, ITransport transport, TimeProvider time, ILoggerFactory loggers)
    {
        Span<byte> random = stackalloc byte[16];
        RandomNumberGenerator.Fill(random);
        var seed = BitConverter.ToUInt64(random);
        var incarnation = BitConverter.ToUInt64(random[8..]) | 1;
#pragma warning disable RS0030 // Only real processes call this overload of Open, never the simulator.
        options = options with { OwnerNote = $"pid {Environment.ProcessId}" };
#pragma warning restore RS0030
        IDisk disk = options.Lab is { } lab ? new LabDisk(new FileDisk(), lab) : new FileDisk();
        return Open(options, transport, disk, new ThreadExecutor(), time, seed, incarnation, loggers);
    }

    /// <summary>
    /// Opens a node on the given disk and executor, for example in a simulation. All of its randomness comes from
    /// <paramref name="seed"/> and <paramref name="newIncarnation"/>.
    /// </summary>
    public static KvorumNode Open(
        NodeOptions options, ITransport transport, IDisk disk, IExecutor executor, TimeProvider time, ulong seed,
        ulong newIncarnation, ILoggerFactory loggers)
    {
        options.Validate();
        var logger = loggers.CreateLogger("Kvorum.Node");
        var recovery = NodeRecovery.Open(options, disk, newIncarnation, logger);
        var node = new KvorumNode(options, recovery, transport, executor, time, seed, newIncarnation, logger);
        try
        {
            node.Start();
            return node;
        }
        catch
        {
            // Stop the workers and unlock the directory, so that the node can be opened again.
            node._inbox.Close(StopRequested);
            node.Close();
            throw;
        }
    }

    private KvorumNode(
        NodeOptions options, NodeRecovery recovery, ITransport transport, IExecutor executor, TimeProvider time,
        ulong seed, ulong newIncarnation, ILogger logger)
    {
        _options = options;
        _recovery = recovery;
        _transport = transport;
        _executor = executor;
        _time = time;
        _logger = logger;
        _ticksPerSecond = Math.Max(1, TimeSpan.TicksPerSecond / options.TickInterval.Ticks);
        _inbox = new ReplicaInbox(options.InboxMax, options.Memory.MessageBytes, Metrics);
        Gate = NewGate();

        _readable = new ReadableEngine(recovery.Machine.Engine)
        {
            IsCorrupt = () => recovery.Machine.IsCorrupt,
            ResponseBytesMax = options.Memory.ResponseBytes,
        };
        _start = new StartProgress(recovery.Machine, options.HeartbeatTicks);
        MemoryArbiter = new MemoryArbiter(options, recovery.Machine);
        recovery.Machine.ResultBytesMax = options.Memory.ResultBytes;
        _raftOptions = options.ToRaft(NodeRecovery.Group, seed);
        _proposals = new Proposals(
            _inbox, NewCompletions, Metrics, options.InboxMax,
            Math.Min(options.InboxBytesMax, options.Memory.ProposalBytes), _raftOptions.ProposalsMax,
            options.Memory.BatchBytes, seed >> 1, options.HeartbeatTicks);
        _relay = new RenewalRelay(transport, NewCompletions(), options, seed >> 1);
        _reads = new ReadCoordinator(_pendingReads, NewCompletions(), Metrics, seed >> 1);
        _space = LogSpace.Of(options);
        _syncs = new SyncLatencyTracker(time);
        _clock = new TickClock(time, options.TickInterval);
        _deadlines = new Deadlines(options, _clock, _parts);
        var names = new NodeNames(options.Node, options.Name, options.Initial);
        _ledger = new PeerIncarnationStore(recovery.Directory, newIncarnation, names, logger, Post)
        {
            Reason = recovery.NoVoteReason,
            Awaited = recovery.Awaited,
            Found = recovery.Found,
        };
        _refusals = new RefusalLog(time, names, logger);
        _admin = new AdminCoordinator(executor, names, seed >> 1);
        _fence = new VersionFence(options, recovery, transport, logger);
        _detector = new ImpairmentDetector(options, logger);
        _fitness = new PeerFitnessTable(time, options);
        _status = new StatusPublisher(
            options, _ledger, _fence, _fitness, recovery, _space, _detector, MemoryArbiter, _start);
        _events = options.Recording is { } recording ? new ReplicaRecorder(options, recording) : null;

        // Each worker runs its callback whenever it is woken. Guarded wraps the callback so that any exception from it
        // stops the whole node.
        _replicaWorker = executor.Attach($"{options.Name} replica", Guarded(ReplicaTurn), options.TickInterval);
        _writerWorker = executor.Attach($"{options.Name} log", Guarded(() => _parts.Running?.Log.Writer.Turn()));
        _applierWorker = executor.Attach($"{options.Name} apply", Guarded(ApplierTurn));
        _snapshotWorker = executor.Attach(
            $"{options.Name} snapshot", Guarded(() => _parts.Running?.Log.Snapshots.Turn()));
        _queries = new ReplicaQueries(_parts, _deadlines, _detector, _inbox, _replicaWorker, _applierWorker);
        _submitter = new(recovery.Machine, _proposals, _relay, _status, _deadlines, time, _replicaWorker);
        Admission = NewAdmission();
        _watches = new WatchHub(
            recovery.Machine.Engine, _readable, options.WatchRecentEventsMax, options.Memory.WatchBytes)
        {
            QueuedEventsMax = options.WatchQueuedEventsMax,
            WakeApplier = () => _applierWorker.Wake(),
            Metrics = Metrics,
        };
        _watchWorker = executor.Attach($"{options.Name} watch", Guarded(_watches.Turn));
        recovery.Machine.Engine.TellOfDamage(Fail);
        _leases = new LeaseExpiryTracker(_ticksPerSecond, options.ElectionTicks, () => _clock.Elapsed);
        _checkpoints = new LeaseCheckpoints(
            _ticksPerSecond, Math.Max(1, options.LeaseCheckpointInterval.Ticks / options.TickInterval.Ticks), _leases);
        FollowLeases();
    }

    private void Start()
    {
        if (_ledger.Reason is { } reason)
        {
            Log.WaitsForVoters(_logger, reason);
        }

        if (_recovery.Broken is null)
        {
            Run();
        }
        else
        {
            _start.Begin(_recovery.Broken, isIncomplete: !_recovery.Directory.Identity.MayVote);
            var repair = new PeerLogRepair(
                _recovery, _options, _inbox, _transport, _ledger, _proposals, _reads, _admin, _clock, _logger);
            _parts.BeginRepair(repair);
            repair.PublishPeers();
            _status.UpdateMending(repair.Reason, _ledger.Found);
            _events?.Mending(repair.Reason, _ledger.Found);
        }

        _isStarted = true;
        _transport.Start(Gate);
        _replicaWorker.Wake();
    }

    /// <summary>
    /// Creates the components that need an intact log, and starts the replica. It runs at startup, or after a log
    /// repair has finished.
    /// </summary>
    private void Run()
    {
        var appliedFile = new AppliedFile(_recovery.Disk, _recovery.Directory.Path);
        var shown = appliedFile.Load(_recovery.State);
        var state = _recovery.State with { Committed = shown?.Index ?? default };
        var machine = _recovery.Machine;
        var now = _parts.Repair?.Now ?? 0;
        var applied = machine.Kept?.Entry ?? state.Snapshot?.LastIncluded ?? EntryId.Start;
        var raft = new RaftNode(_raftOptions with { Incarnation = _recovery.Directory.Identity.Incarnation }, state);
        var served = raft.LastEntry.Term == NodeRecovery.InitialTerm ? applied : shown;
        _start.Begin(
            state, IsIncomplete(raft), RevisionJump.IsPending(machine) ? default : applied.Index, served?.Index);
        _checkpoints.Begin(now, raft.LastEntry.Index.Value);
        FollowLeases(); // Restart all lease TTLs: this node applied no renewals during any log repair.
        var compactor = new LogCompactor(
            _options.SnapshotLogBytes, (long)(state.Snapshot?.Length ?? 0), raft.RecoveredLogBytes, _time)
        {
            IsStateKept = machine.Engine.KeepsRecords,
            EntriesMin = _options.SnapshotEntries,
            Entries = (long)(raft.LastEntry.Index.Value - (state.Snapshot?.LastIncluded.Index.Value ?? 0)),
        };
        var writer = new LogWriter(
            NodeRecovery.Group, _recovery.Wal, _space, _syncs, new Outbox(_transport, _fence.Withholds), _time, Metrics,
            Report, PrepareSegment)
        {
            Logger = _logger,
            Observer = _options.Observer,
        };
        var applier = NewApplier(applied, state.Membership, appliedFile);
        Marks.ExpectLate(raft.LastEntry.Index.Value);
        applier.Mark(bytes: 0);
        var snapshots = new SnapshotWorker(
            NodeRecovery.Group, _recovery, new SnapshotThrottle(_time, _options.SnapshotBytesPerSecond), _space,
            Metrics, Post, Install, compactor, _time, _logger)
        {
            KeptBodyBytesMax = _options.WalSegmentBytes,
            Sender = new FileSender(_recovery, _options, _fence.FileFormatOf, _logger),
        };
        snapshots.Start();
        var truncations = new DelayedTruncations(_options.LogCutDelay.Ticks / _options.TickInterval.Ticks);
        var log = new ReplicaLog(
            writer, _writerWorker, snapshots, _snapshotWorker, compactor, _space, _syncs, truncations);
        var replica = NewReplica(raft, log, applier, now);
        snapshots.RequestSnapshot = replica.RequestSnapshot;
        snapshots.CaptureReleased = () =>
        {
            if (applier.IsShortOfMemory)
            {
                _applierWorker.Wake();
            }
        };
        Log.Starts(
            _logger, _options.Name, _options.Node.ToString("x", null), _options.ClusterId.ToString("x", null),
            state.HardState.Term.Value, state.LogStart.ToString(), raft.LastEntry.ToString(), state.Applied.Value);
        _options.Observer?.Started(raft, _recovery.Machine, state);
        _events?.Started(raft);
        _parts.Run(new(replica, raft, log, applier, new StateFiles(_recovery, log, replica, _applierWorker)));
        PrepareSegment();
        replica.Publish();
    }

    private Admission NewAdmission() => new(
        _options, new ProposalGate(_recovery.Machine, _readable, _options, _trim), _executor, _time, _status, Metrics,
        _space, _deadlines, _queries, _submitter);

    private Applier NewApplier(EntryId applied, Membership members, AppliedFile appliedFile) => new(
        _recovery.Machine, _watches, () => _watchWorker.Wake(Handoff.AfterTurn), applied,
        EngineSnapshots.MembersOf(_recovery.Machine, members), _recovery.Snapshots, _proposals, _pendingReads,
        NewCompletions(), _time, Metrics, Report)
    {
        Readable = _readable,
        Receiver = _recovery.Receiver,
        Start = _start,
        AppliedFile = appliedFile,
        Options = _options,
        Marks = Marks,
        IsStateCaptured = () => _parts.Running?.Log.Snapshots.HoldsState == true,
        Observer = _options.Observer,
    };

    private Replica NewReplica(RaftNode raft, ReplicaLog log, Applier applier, long now) => new(
        _options, raft, _time, _clock, now, _parts.Repair?.AnnouncedIncarnation ?? _ledger.Identity.Incarnation, log,
        new ReplicaState(_recovery.Machine, applier, _applierWorker, _leases, _checkpoints, MemoryArbiter),
        new ReplicaRequests(_inbox, _proposals, _trim, _reads, _admin, _relay),
        new ReplicaPeers(_transport, _ledger, _fitness, _fence),
        new ReplicaDiagnostics(_logger, Metrics, _status, _detector, _recorder, _events));

    private CompletionBatcher NewCompletions() => new(_executor, _readable, _time, Metrics);

    private PeerGate NewGate() => new(HelloTo, hello => ValidateHello(hello), OnConnection, OnFrame, _inbox.AddProgress)
    {
        Incarnations = () => HelloRule.IncarnationsIn(_ledger.Identity),
        IsForeign = (hello, incarnations) => _ledger.IsForeign(hello, incarnations),
    };
}
