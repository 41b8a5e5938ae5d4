using Kvorum.Raft;

namespace Kvorum.Node;

/// <summary>A member's id, name and URLs. They are replicated with the membership and opaque to consensus.</summary>
/// <param name="Node">The member's id: nonzero, and never reused after a removal.</param>
/// <param name="Name">A readable name, unique in the cluster.</param>
/// <param name="PeerUrl">Where peers reach it, e.g. "http://127.0.0.1:2380".</param>
/// <param name="ClientUrls">Where clients reach it; may be empty until the node has published them.</param>
internal sealed record MemberAddress(ulong Node, string Name, string PeerUrl, IReadOnlyList<string> ClientUrls)
{
    internal static MemberAddress Of(MemberRecord record) =>
        new(record.Node.Value, record.Name, record.PeerUrl, record.ClientUrls);

    internal MemberRecord ToRecord() => new(new NodeId(Node), 0, false, null, Name, PeerUrl, ClientUrls);
}

/// <summary>The kinds of membership change. One runs at a time (thesis ch. 4).</summary>
internal enum MemberChangeKind
{
    /// <summary>Adds a learner, which is promoted automatically once it has caught up.</summary>
    Add = 1,

    /// <summary>Makes a learner that has caught up a voter.</summary>
    Promote = 2,

    /// <summary>Removes a member. A leader may remove itself, and steps down when the removal is committed.</summary>
    Remove = 3,

    /// <summary>
    /// <see cref="MemberChange.New"/> joins as a learner and, once it has caught up, replaces
    /// <see cref="MemberChange.Node"/> in one joint change, so the number of voters stays the same. The new member may
    /// already be a learner.
    /// </summary>
    Replace = 4,

    /// <summary>A member's addresses change.</summary>
    Update = 5,
}

/// <summary>A request to change the membership.</summary>
/// <param name="Node">The member to change. For Add, the id in <paramref name="New"/>.</param>
/// <param name="New">For Add, Replace and Update, the new or updated member with its addresses; otherwise null.</param>
/// <param name="StaysLearner">For Add, disables automatic promotion.</param>
internal sealed record MemberChange(MemberChangeKind Kind, ulong Node, MemberAddress? New, bool StaysLearner = false)
{
    internal MembershipChange ToRaft() =>
        new((MembershipChangeKind)Kind, new NodeId(Node), New?.ToRecord(), StaysLearner);
}

/// <summary>The predicted or actual result of a membership change.</summary>
/// <param name="Refusal">Null if the change is allowed; otherwise the reason and a remedy.</param>
/// <param name="VotersBefore">Ids of the voters now.</param>
/// <param name="VotersAfter">Ids of the voters when the change (and the promotion it leads to) is done.</param>
/// <param name="QuorumAfter">The size of a majority of those voters.</param>
/// <param name="FailuresToleratedAfter">The number of those voters that may fail.</param>
internal sealed record MemberChangePlan(
    string? Refusal, IReadOnlyList<ulong> VotersBefore, IReadOnlyList<ulong> VotersAfter, int QuorumAfter,
    int FailuresToleratedAfter);
