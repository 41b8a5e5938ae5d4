using static Kvorum.Raft.Tests.Replicas;

namespace Kvorum.Raft.Tests;

/// <summary>A host may remember what was committed before a restart.</summary>
public sealed class KnownCommitTests
{
    [Fact]
    public void The_first_step_hands_out_what_is_known_to_be_committed()
    {
        var effects = Restarted().Step(Tick.Instance);

        Assert.Equal([1UL, 2UL], effects.Apply.Select(entry => entry.Index.Value));
    }

    [Fact]
    public void A_leader_may_replace_only_the_uncommitted_rest()
    {
        var node = Restarted();

        node.Step(new Receive(Messages.Append(2, 2, Id(1, 1), 2, Entries(1, 1, 2))));

        Assert.Equal(Id(2, 3), node.LastEntry);
    }

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public void A_leader_that_lost_committed_entries_stops_the_node(bool sendsEntries)
    {
        var append = sendsEntries
            ? Messages.Append(2, 2, Id(1, 1), 1, Entries(1, 2))
            : Messages.Append(2, 2, Id(2, 2), 2);

        var error = Assert.Throws<InvariantException>(() => Restarted().Step(new Receive(append)));

        Assert.Contains("rolled back", error.Message, StringComparison.Ordinal);
    }

    private static RaftNode Restarted() => new(Options(), Recovered(3) with
    {
        HardState = new HardState(new Term(1), null),
        Entries = Entries(0, 1, 1, 1),
        Committed = new LogIndex(2),
    });
}
