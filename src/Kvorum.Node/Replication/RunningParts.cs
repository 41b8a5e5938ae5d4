using Kvorum.Raft;

namespace Kvorum.Node;

/// <summary>The components of a node that need an intact log, and so do not exist during a log repair.</summary>
internal sealed record RunningParts(Replica Replica, RaftNode Raft, ReplicaLog Log, Applier Applier, StateFiles Files);
