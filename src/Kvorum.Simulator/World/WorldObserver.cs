using Kvorum.Kv;
using Kvorum.Raft;

namespace Kvorum.Simulator;

/// <summary>The phases of a run, in order.</summary>
internal enum SimPhase
{
    /// <summary>Faults are injected, and every response must be correct.</summary>
    Safety = 0,

    /// <summary>Faults are healed on only a majority of the nodes, and that majority must serve requests.</summary>
    Liveness = 1,

    /// <summary>All nodes are healed, and their replicas must converge.</summary>
    Convergence = 2,

    /// <summary>All nodes lose power at once, and acknowledged writes must survive.</summary>
    Restart = 3,

    Ended = 4,
}

/// <summary>
/// The base class of invariant checks and coverage counters, notified of simulation events in order. Nodes are
/// identified by slot number, starting at 1. An observer must not modify its arguments, and must copy data that it
/// keeps.
/// </summary>
internal abstract class WorldObserver
{
    private Action<string, string>? _violate;

    /// <summary>
    /// Whether the observer needs <see cref="FrameSent"/>. Frames are decoded only if some observer does.
    /// </summary>
    public virtual bool SeesFrames => false;

    /// <summary>Virtual time in microseconds.</summary>
    protected long Now => World.Now;

    protected SimWorld World { get; private set; } = null!; // Never null in use: Attach sets it before the first event.

    public void Attach(SimWorld world, Action<string, string> violate)
    {
        World = world;
        _violate = violate;
    }

    /// <summary>Called when a node's process has recovered from its disk.</summary>
    public virtual void Started(int node, RaftNode raft, KvMachine machine, RecoveredState recovered)
    {
    }

    /// <summary>Called when admission control makes a write wait, for log capacity or for storage space.</summary>
    public virtual void WriteWaits(Node.LoadResource resource)
    {
    }

    /// <summary>Called when a write is refused before it reaches the log.</summary>
    public virtual void WriteRefused(CommandStatus status)
    {
    }

    /// <summary>
    /// Called when a node responds to a lease renewal that is committed but that the node has not applied yet.
    /// </summary>
    public virtual void RenewalAnswered(LogIndex index, long ttlSeconds)
    {
    }

    /// <summary>
    /// Called before a replica starts, when the repair of its log from peers has succeeded or been abandoned.
    /// </summary>
    /// <param name="mayVote">False if the repair was abandoned, or if the node had already stopped voting.</param>
    public virtual void Mended(int node, bool mayVote)
    {
    }

    /// <summary>
    /// Called when a replica's writes up to <paramref name="last"/> are durable, before dependent messages are sent.
    /// </summary>
    public virtual void Synced(int node, WriteId last)
    {
    }

    /// <summary>Called after every Raft step, before its effects are executed.</summary>
    public virtual void Stepped(int node, RaftNode raft, Input input, Effects effects)
    {
    }

    /// <summary>Called after a batch is applied, before clients get their responses.</summary>
    public virtual void Applied(
        int node, ReadOnlySpan<LogEntry> entries, ReadOnlySpan<CommandResult> results, ulong stateHash)
    {
    }

    /// <summary>Called when a snapshot from the leader has replaced the node's state.</summary>
    public virtual void Restored(int node, SnapshotDescriptor snapshot, ulong stateHash)
    {
    }

    /// <summary>Called when a node sends a message. Requires <see cref="SeesFrames"/>.</summary>
    public virtual void FrameSent(int from, int to, Message message, ReadOnlyMemory<byte> frame)
    {
    }

    /// <summary>Called when a node's process ends, for any reason.</summary>
    /// <param name="losesPower">Whether unsynced writes may be lost, in addition to the process's memory.</param>
    public virtual void Stopped(int node, bool losesPower)
    {
    }

    /// <summary>Called when a planned fault is injected.</summary>
    public virtual void FaultInjected(Fault fault)
    {
    }

    /// <summary>
    /// Called just before a fault destroys this node's data, in a run that deliberately loses more data than the
    /// cluster can tolerate.
    /// </summary>
    public virtual void Lost(int node, Fault fault)
    {
    }

    /// <summary>Called when a frame is dropped on a blocked link.</summary>
    public virtual void Blocked(int from, int to)
    {
    }

    /// <summary>Called for a node that stays faulty when a majority is healed.</summary>
    /// <param name="isMute">Whether messages from the node to the majority are blocked.</param>
    /// <param name="isDeaf">Whether messages from the majority to the node are blocked.</param>
    public virtual void LeftBroken(int node, IReadOnlyList<int> majority, bool isMute, bool isDeaf)
    {
    }

    public virtual void PhaseBegan(SimPhase phase)
    {
    }

    /// <summary>Called when a client's operation ends.</summary>
    public virtual void OperationEnded(Operation operation)
    {
    }

    /// <summary>Reports a violation. The first one ends the run.</summary>
    protected void Report(string rule, string explanation) => _violate?.Invoke(rule, explanation);
}
