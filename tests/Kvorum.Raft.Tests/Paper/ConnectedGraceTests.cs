using static Kvorum.Raft.Tests.Replicas;

namespace Kvorum.Raft.Tests;

/// <summary>The grace period delays only what the silence of a connected peer would cause.</summary>
public sealed class ConnectedGraceTests
{
    private const int GraceTicks = 1_000;

    private static readonly NodeId Second = new(2);
    private static readonly RaftOptions Patient = Options() with { ConnectedGraceTicks = GraceTicks };

    [Fact]
    public void Follower_campaigns_only_after_the_grace_period()
    {
        var node = Follower(options: Patient);
        Assert.Empty(TickFor(node, GraceTicks).OfType<RequestVote>());
        Assert.InRange(TickUntil(node, Role.PreCandidate), Patient.ElectionTicks, 2 * Patient.ElectionTicks);
    }

    [Fact]
    public void Leader_that_may_have_restarted_gets_no_grace_period()
    {
        var node = Follower(options: Patient);
        node.Step(new ConnectionLost(Second));
        node.Step(new ConnectionMade(Second));
        Assert.InRange(TickUntil(node, Role.PreCandidate), 1, 2 * Patient.ElectionTicks);
    }

    [Fact]
    public void Voter_waits_for_its_candidate()
    {
        var node = Started(options: Patient);
        node.Step(new Receive(Messages.RequestVote(from: 2, term: 1)));
        Assert.Empty(TickFor(node, GraceTicks).OfType<RequestVote>());
    }

    [Fact]
    public void Leader_keeps_its_role_and_its_transfer_until_the_connections_break()
    {
        var node = SettledLeader(options: Patient);
        node.Step(new TransferLeadership(Second));
        TickFor(node, GraceTicks);
        Assert.True(node.IsTransferring);

        node.Step(new ConnectionLost(Second));
        node.Step(new ConnectionLost(new NodeId(3)));
        Assert.Equal(1, TickUntil(node, Role.Follower));
    }
}
