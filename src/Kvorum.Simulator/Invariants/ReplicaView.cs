using Kvorum.Raft;

namespace Kvorum.Simulator;

/// <summary>
/// The replica state that invariants inspect after a step. It is small so that tests can construct it.
/// </summary>
internal readonly record struct ReplicaView(Role Role, Term Term, LogIndex Commit, EntryId LogStart, EntryId Last)
{
    public static ReplicaView Of(RaftNode raft) =>
        new(raft.Role, raft.Term, raft.CommitIndex, raft.LogStart, raft.LastEntry);
}
