namespace Kvorum.Raft;

/// <summary>A peer as the leader sees it.</summary>
/// <param name="State">"probe", "replicate" or "snapshot".</param>
/// <param name="MayVote">Its vote counts; of a learner: it would count after a promotion.</param>
/// <param name="Incarnation">Its present directory; 0 when it was not met yet.</param>
public readonly record struct PeerStatus(
    NodeId Node, LogIndex Match, LogIndex Next, string State, bool IsActive, bool MayVote,
    ulong Incarnation = 0);
