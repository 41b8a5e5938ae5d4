using Kvorum.Kv;
using Kvorum.Raft;
using Microsoft.Extensions.Logging;

namespace Kvorum.Node;

/// <summary>
/// One cluster member. It owns a data directory, runs a Raft replica, and talks to its peers through a transport.
/// </summary>
/// <remarks>
/// The main workers are the replica (consensus), the log writer (durability), the applier (state machine) and the
/// snapshot worker (slow file I/O). They communicate through queues and never wait for one another. During a log
/// repair, <see cref="PeerLogRepair"/> runs instead of the replica. Callers of this class are resumed in batches, so
/// their continuations must not block. The <see cref="IKvorum"/> of an embedded node has no such rule.
/// </remarks>
internal sealed partial class KvorumNode : INode, IAsyncDisposable
{
    private const string StopRequested = "it was asked to stop";
    private const string NodeFailed = "the node failed";

    private readonly NodeOptions _options;
    private readonly ITransport _transport;
    private readonly IExecutor _executor;
    private readonly ILogger _logger;
    private readonly NodeRecovery _recovery;
    private readonly ReplicaInbox _inbox;
    private readonly PendingReads _pendingReads = new();
    private readonly Proposals _proposals;
    private readonly ReadCoordinator _reads;
    private readonly LogSpace _space;
    private readonly SyncLatencyTracker _syncs;
    private readonly FlightRecorder _recorder = new();
    private readonly ReplicaRecorder? _events;
    private readonly PeerIncarnationStore _ledger;
    private readonly PeerFitnessTable _fitness;
    private readonly RefusalLog _refusals;
    private readonly AdminCoordinator _admin;
    private readonly IWorker _replicaWorker;
    private readonly IWorker _writerWorker;
    private readonly IWorker _applierWorker;
    private readonly IWorker _snapshotWorker;
    private readonly TimeProvider _time;
    private readonly TickClock _clock;
    private readonly CurrentParts _parts = new();
    private readonly Deadlines _deadlines;
    private readonly ReplicaQueries _queries;
    private readonly RaftOptions _raftOptions;
    private readonly StatusPublisher _status;
    private readonly LeaseExpiryTracker _leases;
    private readonly LeaseCheckpoints _checkpoints;
    private readonly WatchHub _watches;
    private readonly IWorker _watchWorker;
    private readonly ReadableEngine _readable;
    private readonly Lock _failing = new();
    private readonly TaskCompletionSource _stopped = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private readonly long _ticksPerSecond;
    private volatile bool _isStarted;
    private Exception? _failure;
    private int _isStopping;

    public PeerGate Gate { get; }

    public NodeStatus Status
    {
        get
        {
            // Read the cluster version from the state machine. Applying an entry can raise it up to one tick before the
            // published status shows the new version.
            var status = _status.Current;
            var version = _recovery.Machine.ClusterVersion;
            return version > status.ClusterVersion
                ? status with { ClusterVersion = version, RequiredVersion = _fence.Own.Required }
                : status;
        }
    }

    public NodeMetrics Metrics { get; } = new();

    /// <summary>
    /// Completes when the node has stopped. The task faults if the node failed, for example after a failed sync or a
    /// broken invariant.
    /// </summary>
    public Task Stopped => _stopped.Task;

    internal SyncLatencyTracker Syncs => _syncs;

    public StateFiles? Files => _parts.Running?.Files;

    public Task<RangeResult> ReadAsync(
        RangeQuery query, Consistency consistency, TimeSpan timeout, CancellationToken cancellationToken)
    {
        if (consistency is Consistency.Local)
        {
            return IsOutdated ? ReadOnceCurrentAsync() : Task.FromResult(ReadLocally(query));
        }

        var pending = new PendingRead(
            query, _deadlines.TickOf(timeout), _time.GetTimestamp(), _deadlines.IsShort(timeout));
        return _queries.ReadAsync(pending, cancellationToken);

        async Task<RangeResult> ReadOnceCurrentAsync()
        {
            await WaitUntilCurrentAsync(timeout, cancellationToken).ConfigureAwait(false);
            return ReadLocally(query);
        }
    }

    /// <summary>
    /// Requests a Raft snapshot now, regardless of the log's size. The task completes when a snapshot that was started
    /// after this call is durable.
    /// </summary>
    public Task TakeSnapshotAsync(CancellationToken cancel)
    {
        if (_parts.Running is not { } running)
        {
            return Task.FromException(new NoLeaderException());
        }

        var taken = running.Log.Compactor.WaitForNext();
        running.Replica.RequestSnapshot();
        return taken.WaitAsync(cancel);
    }

    public Task<MemberChangePlan> ChangeMembersAsync(
        MemberChange change, bool isDryRun, TimeSpan timeout, CancellationToken cancel) =>
        Ask(new PendingAdmin(change.ToRaft(), isDryRun, null, _deadlines.TickOf(timeout)), cancel);

    public Task TransferLeadershipAsync(ulong? to, TimeSpan timeout, CancellationToken cancel)
    {
        NodeId? target = to is { } node ? new NodeId(node) : null;
        return Ask(new PendingAdmin(null, isDryRun: false, target, _deadlines.TickOf(timeout)), cancel);
    }

    /// <summary>Makes the election timer expire immediately. This has no effect on a leader.</summary>
    /// <param name="skipsPreVote">Whether to skip the pre-vote phase. Skipping it may depose a healthy leader.</param>
    public void Campaign(bool skipsPreVote = false) => Post(new ElectionDue(skipsPreVote));

    /// <summary>
    /// Transfers leadership, waiting at most <paramref name="handOverMax"/>, then stops the node and closes its files.
    /// </summary>
    public async Task StopAsync(TimeSpan handOverMax)
    {
        if (Interlocked.Exchange(ref _isStopping, 1) != 0)
        {
            await _stopped.Task.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            return;
        }

        try
        {
            Log.StopsAsAsked(_logger);
            if (Volatile.Read(ref _failure) is null)
            {
                await TransferBeforeStopAsync(handOverMax).ConfigureAwait(false);
            }
        }
        finally
        {
            _inbox.Close(StopRequested);
            try
            {
                await _transport.StopAsync().ConfigureAwait(false);
            }
            finally
            {
                Close();
            }
        }
    }

    public async ValueTask DisposeAsync() => await StopAsync(TimeSpan.Zero).ConfigureAwait(false);

    public Task WaitForAsync(Func<NodeStatus, bool> condition) => _status.WaitForAsync(condition);

    public void DeclineLeadership(bool declines) => _fitness.DeclinesLeadership = declines;

    internal PeerHello HelloTo(ulong peer) => _ledger.HelloTo(peer) with { Versions = Versions };

    internal string? ValidateHello(in PeerHello hello)
    {
        try
        {
            if (Admit(hello) is not { } reason)
            {
                return null;
            }

            _refusals.Refused(hello.Node, reason);
            return reason;
        }
        catch (IOException e)
        {
            // Stop the node: it must durably record the id of a peer's data directory before accepting that peer's
            // messages.
            Fail(e);
            return "this node cannot write its identity and stops.";
        }
    }

    internal void OnConnection(ulong peer, bool isUp)
    {
        _status.OnConnection(peer, isUp);
        if (!isUp)
        {
            _fitness.OnLost(peer);
        }

        Post(isUp ? new ConnectionMade(new NodeId(peer)) : new ConnectionLost(new NodeId(peer)));
    }

    internal bool OnFrame(ulong peer, ReadOnlyMemory<byte> frame)
    {
        if (FenceNotice.Decode(frame.Span) is { } notice)
        {
            _fence.Receive(peer, notice);
            _replicaWorker.Wake();
            return true;
        }

        if (FitnessNotice.Decode(frame.Span) is { } fitness)
        {
            _fitness.Receive(peer, fitness);
            return true;
        }

        if (RenewalFrame.Decode(frame) is { } renewal)
        {
            OnRenewalFrame(peer, renewal);
            return true;
        }

        if (!MessageCodec.TryDecode(frame, out var message, out var error) || message is null)
        {
            _refusals.Refused(peer, $"it sent a malformed message: {error}");
            return false;
        }

        if (message.From.Value != peer)
        {
            _refusals.Refused(peer, $"it sent a message claiming to be from node {message.From}.");
            return false;
        }

        _inbox.AddMessage(new Receive(message), frame.Length);
        _replicaWorker.Wake(Handoff.AfterTurn);
        return true;
    }

    private void Post(Input input)
    {
        _inbox.Add(input);
        _replicaWorker.Wake();
    }

    /// <summary>
    /// Queues an input for the Raft replica on behalf of another worker, such as the log writer. Instead of waking the
    /// replica's thread, the calling thread may run the replica itself after it finishes its current work.
    /// </summary>
    private void Report(Input input)
    {
        _inbox.Add(input);
        _replicaWorker.Wake(Handoff.AfterTurn);
    }

    private void PrepareSegment()
    {
        _parts.Running?.Log.Snapshots.PrepareSegment();
        _snapshotWorker.Wake();
    }

    private void Install(SnapshotDescriptor snapshot)
    {
        _parts.Running?.Applier.Install(snapshot);
        _applierWorker.Wake();
    }

    private void ReplicaTurn()
    {
        // Do nothing until the node has started. The worker calls this method periodically, possibly before the
        // constructor has finished.
        if (!_isStarted)
        {
            return;
        }

        TurnFence();
        if (_parts.Repair is { } repair)
        {
            TurnRepair(repair);
        }
        else if (_parts.Running is { } running && (running.Replica.Turn() || _admin.HasSettled))
        {
            running.Replica.Publish();
        }

        _admin.DeliverResults();
        Admission.OnTurn(_parts.Now);
    }

    private void TurnRepair(PeerLogRepair repair)
    {
        if (!repair.Turn())
        {
            _status.UpdateMending(repair.Reason, _ledger.Found);
            return;
        }

        Run();
        _replicaWorker.Wake();
    }

    private void ApplierTurn()
    {
        if (_parts.Running?.Applier.Turn() == true)
        {
            _applierWorker.Wake();
        }
    }

    private Task<MemberChangePlan> Ask(PendingAdmin request, CancellationToken cancel)
    {
        _inbox.Add(request);
        _replicaWorker.Wake();
        return Cancellable.WaitAsync(request, cancel);
    }

    private async Task TransferBeforeStopAsync(TimeSpan max)
    {
        if (max <= TimeSpan.Zero || Status is not { Role: NodeRole.Leader, Members.Count: > 1 })
        {
            return;
        }

        var term = Status.Term;
        Post(new TransferLeadership());
        try
        {
            await _status.WaitForAsync(status => status.Role is not NodeRole.Leader && !IsElecting(status))
                .WaitAsync(max).ConfigureAwait(false);
        }
        catch (TimeoutException)
        {
            // The transfer timed out. The peers will elect a leader when the connections close.
        }

        // True while the election of the next leader is in progress. If this node disconnected during that election,
        // the followers would start a competing one.
        bool IsElecting(NodeStatus status) =>
            status is { Leader: null, IsMajorityConnected: true } && status.Term > term;
    }

    private Action Guarded(Action turn) => () =>
    {
        if (Volatile.Read(ref _failure) is not null)
        {
            return;
        }

        try
        {
            turn();
        }
#pragma warning disable CA1031 // Outermost loop: any exception stops the node (docs/internals/style.md, Errors).
        catch (Exception e)
#pragma warning restore CA1031
        {
            Fail(e);
        }
    };

    /// <summary>Stops the node after a fatal error. No worker starts any further work.</summary>
    internal void Fail(Exception error)
    {
        if (Interlocked.CompareExchange(ref _failure, error, null) is not null)
        {
            return;
        }

        var file = Path.Combine(_options.DataPath, "flight.txt");
        try
        {
            Log.Stops(_logger, error, error.Message, file);
        }
        finally
        {
            _inbox.Close(error.Message);
            _status.Stop(error.Message);
            SaveFlight(file);
            _executor.Queue(new AfterFailure(this));
            _events?.Stopped(error.Message);
        }
    }

    private void SaveFlight(string file)
    {
        try
        {
            using var note = _recovery.Disk.Open(file, create: true);
            var text = System.Text.Encoding.UTF8.GetBytes(_recorder.Dump());
            note.SetLength(0);
            note.Write(text, 0);
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            // Ignore a failure to write the dump, since the disk itself may have failed. The reason for the node's
            // failure is still logged and shown in the status.
        }
    }

    /// <summary>
    /// Stops the workers and closes the files. Even on failure, all waiting callers are completed and the directory is
    /// unlocked.
    /// </summary>
    private void Close()
    {
        _replicaWorker.Stop();
        _writerWorker.Stop();
        _applierWorker.Stop();
        _watchWorker.Stop();
        _snapshotWorker.Stop();
        FailWaiters(_failure is null ? StopRequested : NodeFailed);
        _readable.Close();
        _parts.Running?.Log.Snapshots.Close();
        try
        {
            using (_recovery)
            {
                if (_failure is null && _parts.Running is { } running)
                {
                    running.Applier.SaveApplied(running.Raft.LastEntry);
                }
            }
        }
        catch (IOException e)
        {
            Interlocked.CompareExchange(ref _failure, e, null);
            throw;
        }
        finally
        {
            if (_recovery.Machine.Engine is IFileEngine { HasOpenFiles: true })
            {
                Log.EngineStaysOpen(_logger);
            }

            _status.Stop(_failure?.Message);
            _events?.Stopped(_failure?.Message);
            EndStopped();
        }
    }

    private void EndStopped()
    {
        if (_failure is { } failure)
        {
            _stopped.TrySetException(failure);
        }
        else
        {
            _stopped.TrySetResult();
        }
    }

    /// <summary>Fails all waiting callers. The replica and the applier must be stopped, and the inbox closed.</summary>
    private void FailWaiters(string reason)
    {
        // A failure and a requested stop may call this concurrently.
        lock (_failing)
        {
            // Drain the inbox, which still holds any requests that arrived after the replica last processed it.
            List<Input> inputs = [];
            List<PendingRead> reads = [];
            _inbox.Drain(ref inputs, ref reads);
            _reads.Add(reads);
            _admin.Add(_inbox.DrainAdmins());
            var stopped = new NodeStoppedException(reason);
            Admission.Stop(reason);
            _proposals.FailAll(reason);
            _relay.FailAll(reason);
            _reads.FailAll(stopped);
            _parts.Running?.Applier.FailQueries(stopped);
            _admin.FailAll(reason);
            _parts.Running?.Log.Compactor.Stop(stopped);
        }
    }

    /// <summary>
    /// After a failure, waits for the workers to finish their current work and then fails all waiting callers. It runs
    /// outside the workers' threads.
    /// </summary>
    private sealed class AfterFailure(KvorumNode node) : IThreadPoolWorkItem
    {
        public void Execute()
        {
            node._replicaWorker.Stop();
            node._applierWorker.Stop();
            node._watchWorker.Stop();

            // Fail the callers with a generic message, because clients may see it and the real reason can contain file
            // paths. The real reason appears in the log and in the node's status.
            node.FailWaiters(NodeFailed);
            node.EndStopped();
        }
    }
}
