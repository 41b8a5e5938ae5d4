using Kvorum.Kv;
using Kvorum.Node;
using Kvorum.Raft;
using Kvorum.Storage;
using Microsoft.Extensions.Logging.Abstractions;

namespace Kvorum.Simulator;

/// <summary>
/// One process of a node: the production <see cref="KvorumNode"/> with a simulated disk, network, executor and clock.
/// After a crash it is abandoned: its workers never run again, its disk calls fail and its frames are dropped.
/// </summary>
internal sealed class SimProcess(SimNode node, SimEnvironment environment) : ReplicaObserver
{
    private readonly List<SimRequest> _requests = [];
    private int _workers;
    private KvorumNode? _kvorum;

    public SimNode Node => node;

    public SimWorld World => node.World;

    public int NodeSlot => node.NodeSlot;

    public bool IsAlive { get; private set; } = true;

    public SimDiskHandle? DiskHandle { get; private set; }

    /// <summary>The number of frames that the process sends before it crashes; 0 for never.</summary>
    public int FramesUntilCrash { get; set; }

    /// <summary>The running node. Throws until <see cref="Open"/> has returned.</summary>
    public KvorumNode Kvorum => _kvorum ?? throw new InvalidOperationException("The process is starting.");

    public bool IsOpen => _kvorum is not null;

    public SimSettings Settings => environment.Settings;

    /// <summary>The transport; null until the node has started it.</summary>
    public SimTransport? Transport { get; set; }

    /// <summary>The replica; null until it has recovered.</summary>
    public RaftNode? Raft { get; private set; }

    /// <summary>The applied index and state hash after the last applied batch or restored snapshot.</summary>
    public (LogIndex Index, ulong Hash) State { get; private set; }

    public int NextWorker() => _workers++;

    public void Open(NodeOptions options, ulong seed, ulong newIncarnation)
    {
        DiskHandle = new SimDiskHandle(this) { OperationsUntilCrash = node.TakePowerLoss() };
        var transport = new SimTransport(this, environment.Network);
        IDisk disk = environment.Settings.HasWindowsDisk ? new WindowsNames(new WindowsRules(DiskHandle)) : DiskHandle;
        _kvorum = KvorumNode.Open(
            options, transport, disk, new SimExecutor(this), new ProcessClock(this), seed, newIncarnation,
            NullLoggerFactory.Instance);
        _kvorum.Admission.OnWait = (resource, _) =>
            environment.Observers.ForEach(observer => observer.WriteWaits(resource));
    }

    public void End()
    {
        IsAlive = false;
        foreach (var request in _requests)
        {
            request.Broken();
        }

        _requests.Clear();
    }

    /// <summary>Registers a client request that is waiting for its response.</summary>
    public void Add(SimRequest request) => _requests.Add(request);

    /// <summary>
    /// Sends completed responses, and checks whether the node has stopped itself. Called after each event.
    /// </summary>
    public void AfterWork()
    {
        if (!IsAlive || _kvorum is null)
        {
            return;
        }

        for (var i = 0; i < _requests.Count; i++)
        {
            if (_requests[i].TryRespond())
            {
                _requests.RemoveAt(i--);
            }
        }

        if (_kvorum.Stopped.IsCompleted)
        {
            node.StoppedByItself(this, _kvorum.Stopped.Exception?.InnerException);
        }
    }

    public override void Started(RaftNode raft, KvMachine machine, RecoveredState recovered)
    {
        Raft = raft;
        State = (recovered.Applied, 0);

        // The replica normally starts during Open. It starts later only if the node first asked its peers to repair its
        // log.
        var isLate = _kvorum is not null;
        foreach (var observer in environment.Observers)
        {
            if (isLate)
            {
                observer.Mended(NodeSlot, recovered.MayVote);
            }

            observer.Started(NodeSlot, raft, machine, recovered);
        }
    }

    public override void WriteRefused(CommandStatus status) =>
        environment.Observers.ForEach(observer => observer.WriteRefused(status));

    public override void RenewalAnswered(LogIndex index, long ttlSeconds) =>
        environment.Observers.ForEach(observer => observer.RenewalAnswered(index, ttlSeconds));

    public override void Synced(WriteId last)
    {
        if (!IsAlive)
        {
            return;
        }

        foreach (var observer in environment.Observers)
        {
            observer.Synced(NodeSlot, last);
        }
    }

    public override void Stepped(RaftNode raft, Input input, Effects effects)
    {
        if (!IsAlive)
        {
            // A worker that was running when the simulated process crashed still finishes its call. Ignore what it
            // does.
            return;
        }

        if (input is not Tick || effects.Events.Count > 0)
        {
            World.Trace(
                TraceKind.Step, NodeSlot, raft.Term.Value | ((ulong)raft.Role << 56), raft.LastEntry.Index.Value,
                raft.CommitIndex.Value);
        }

        foreach (var observer in environment.Observers)
        {
            observer.Stepped(NodeSlot, raft, input, effects);
        }
    }

    public override void Applied(
        ReadOnlySpan<LogEntry> entries, ReadOnlySpan<CommandResult> results, ulong stateHash)
    {
        if (!IsAlive)
        {
            return;
        }

        State = (entries[^1].Index, stateHash);
        World.Trace(TraceKind.Applied, NodeSlot, State.Index.Value, stateHash);
        foreach (var observer in environment.Observers)
        {
            observer.Applied(NodeSlot, entries, results, stateHash);
        }
    }

    public override void Restored(SnapshotDescriptor snapshot, ulong stateHash)
    {
        if (!IsAlive)
        {
            return;
        }

        State = (snapshot.LastIncluded.Index, stateHash);
        World.Trace(TraceKind.Restored, NodeSlot, State.Index.Value, stateHash);
        foreach (var observer in environment.Observers)
        {
            observer.Restored(NodeSlot, snapshot, stateHash);
        }
    }
}
