namespace Kvorum.Raft;

/// <summary>A peer as the leader sees it.</summary>
/// <param name="State">"probe", "replicate" or "snapshot".</param>
/// <param name="MayVote">Whether the peer's vote counts or, for a learner, would count after promotion.</param>
/// <param name="Incarnation">The id of the peer's current data directory; 0 if not known yet.</param>
public readonly record struct PeerStatus(
    NodeId Node, LogIndex Match, LogIndex Next, string State, bool IsActive, bool MayVote,
    ulong Incarnation = 0);
