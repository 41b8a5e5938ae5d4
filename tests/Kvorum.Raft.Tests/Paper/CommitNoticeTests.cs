using static Kvorum.Raft.Tests.Replicas;

namespace Kvorum.Raft.Tests;

/// <summary>The commit index gets a message of its own only where somebody waits for it.</summary>
public sealed class CommitNoticeTests
{
    private static readonly AppendReply Indifferent =
        Messages.Accept(from: 3, term: 1, match: 2) with { Hint = Id(1, 2) };

    [Fact]
    public void A_follower_says_in_each_acknowledgement_whether_it_waits()
    {
        var node = Follower();
        Assert.Equal(EntryId.Start, Acknowledge(node, EntryId.Start).Hint);
        node.Step(new CommitInterest(AwaitsCommits: false));
        Assert.Equal(Id(1, 2), Acknowledge(node, Id(1, 1)).Hint);
        node.Step(new CommitInterest(AwaitsCommits: true));
        Assert.Equal(EntryId.Start, Acknowledge(node, Id(1, 2)).Hint);
    }

    [Fact]
    public void A_follower_that_waits_is_told_at_once_and_the_other_at_the_next_tick()
    {
        var node = SettledLeader();
        node.Step(Propose("a"));
        node.Step(new Receive(Indifferent));

        var committing = node.Step(new Receive(Messages.Accept(from: 2, term: 1, match: 2)));

        Assert.Equal([(2UL, 2UL)], Notices(committing));
        Assert.Equal([(3UL, 2UL)], Notices(node.Step(Tick.Instance)));
        Assert.Empty(Notices(node.Step(Tick.Instance)));
    }

    [Fact]
    public void A_follower_that_forwarded_the_write_is_told_at_once()
    {
        var node = SettledLeader();
        node.Step(new Receive(
            new ForwardProposals(Group, new NodeId(3), new NodeId(1), new Term(1), 7, 0, Propose("a").Commands)));
        node.Step(new Persisted(new WriteId(3)));

        Assert.Equal([(3UL, 2UL)], Notices(node.Step(new Receive(Indifferent))));
    }

    private static AppendReply Acknowledge(RaftNode node, EntryId previous) => Sent<AppendReply>(
        node.Step(new Receive(Messages.Append(from: 2, term: 1, previous, commit: 0, Entries(previous.Index.Value, 1))))
            .SendAfterSync,
        to: 2);

    private static (ulong To, ulong Commit)[] Notices(Effects effects) =>
        [.. effects.Send.OfType<Heartbeat>().Select(beat => (beat.To.Value, beat.Commit.Index.Value))];
}
