namespace Kvorum.Raft;

/// <summary>The transitions from one membership to the next. Each returns a modified copy.</summary>
public sealed partial class Membership
{
    /// <summary>Adds a new node as a learner.</summary>
    internal Membership WithLearner(MemberRecord record) =>
        new(_voters, _outgoing, [.. _learners, record.Node], _learnersNext, [.. _members, record], _removed);

    /// <summary>Replaces one member's record.</summary>
    internal Membership WithRecord(MemberRecord record) => new(
        _voters, _outgoing, _learners, _learnersNext,
        _members.Select(member => member.Node == record.Node ? record : member), _removed);

    /// <summary>Removes a learner. This needs no joint consensus, because learners are in no quorum.</summary>
    internal Membership WithoutLearner(NodeId node) =>
        new(_voters, _outgoing, _learners.Where(other => other != node), _learnersNext, _members, RemovedWith([node]));

    /// <summary>
    /// Returns the joint membership that removes a voter. If a learner was meant to replace that voter, the learner's
    /// <c>Replaces</c> property is cleared.
    /// </summary>
    internal Membership WithoutVoter(NodeId node) => new(
        _voters.Where(other => other != node), _voters, _learners, [],
        _members.Select(member => member.Replaces == node ? member with { Replaces = null } : member), _removed);

    /// <summary>
    /// Returns the joint membership that demotes a voter to a learner after it has lost data. The member is marked to
    /// be promoted again automatically.
    /// </summary>
    internal Membership WithDemoted(NodeId node) => new(
        _voters.Where(other => other != node), _voters, _learners, [node],
        _members.Select(member => member.Node == node ? member with { JoinsByItself = true } : member), _removed);

    /// <summary>
    /// Returns the joint membership that promotes a learner and removes the voter that it replaces, if any.
    /// </summary>
    /// <param name="incarnation">
    /// The id of the learner's data directory, to which its vote is tied; 0 if unknown.
    /// </param>
    internal Membership WithPromoted(NodeId node, ulong incarnation)
    {
        var replaced = Find(node)?.Replaces;
        return new Membership(
            [.. _voters.Where(other => other != replaced), node],
            _voters,
            _learners.Where(other => other != node),
            [],
            _members.Select(member => member.Node == node
                ? member with { Incarnation = incarnation, JoinsByItself = false, Replaces = null }
                : member.Replaces == replaced ? member with { Replaces = null } : member),
            _removed);
    }

    /// <summary>Ends joint consensus, leaving only the new voters (thesis §4.3).</summary>
    internal Membership LeaveJoint()
    {
        NodeId[] learners = [.. _learners, .. _learnersNext];
        return new Membership(
            _voters, [], learners, [], _members, RemovedWith(_outgoing.Except(_voters).Except(learners)));
    }

    private NodeId[] RemovedWith(IEnumerable<NodeId> nodes)
    {
        NodeId[] all = [.. _removed, .. nodes];
        return all.Length > RemovedMax ? all[^RemovedMax..] : all;
    }
}
