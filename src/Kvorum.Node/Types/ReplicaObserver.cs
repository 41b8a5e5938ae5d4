using Kvorum.Kv;
using Kvorum.Raft;

namespace Kvorum.Node;

/// <summary>
/// Observes a replica for the simulator's invariant checks. Methods run on the thread that does the work, and must not
/// modify or retain their arguments, or throw. In production there is no observer, which costs one null check per step.
/// </summary>
internal abstract class ReplicaObserver
{
    /// <summary>Called after recovery, before the replica's first input.</summary>
    public abstract void Started(RaftNode raft, KvMachine machine, RecoveredState recovered);

    /// <summary>
    /// Called when all writes up to <paramref name="last"/> are durable, before the messages that waited for them are
    /// sent.
    /// </summary>
    public abstract void Synced(WriteId last);

    /// <summary>Called after a Raft step, before its effects are carried out.</summary>
    public abstract void Stepped(RaftNode raft, Input input, Effects effects);

    /// <summary>Called after a batch is applied and published, before its callers are completed.</summary>
    public abstract void Applied(ReadOnlySpan<LogEntry> entries, ReadOnlySpan<CommandResult> results, ulong stateHash);

    /// <summary>Called after a snapshot from the leader has replaced the state.</summary>
    public abstract void Restored(SnapshotDescriptor snapshot, ulong stateHash);

    /// <summary>Called when a committed lease renewal is acknowledged before it is applied.</summary>
    public virtual void RenewalAnswered(LogIndex index, long ttlSeconds)
    {
    }

    /// <summary>Called, on any thread, when a write is refused before it reaches the log.</summary>
    public virtual void WriteRefused(CommandStatus status)
    {
    }
}
