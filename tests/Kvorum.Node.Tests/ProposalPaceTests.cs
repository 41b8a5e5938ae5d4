using Kvorum.Kv;
using Kvorum.Raft;

namespace Kvorum.Node.Tests;

public sealed class ProposalPaceTests
{
    private const int Large = 1_000_000;

    [Fact]
    public void A_renewal_overtakes_large_writes_that_wait_for_the_link()
    {
        var proposals = Create();
        for (var i = 0; i < 8; i++)
        {
            proposals.Submit(new Put("k"u8.ToArray(), new byte[Large]), long.MaxValue);
        }

        proposals.Submit(new LeaseRenew(7), long.MaxValue);
        Assert.Equal([true, false], Forward(proposals));
    }

    [Fact]
    public void Unanswered_small_writes_do_not_hold_back_a_large_one()
    {
        var proposals = Create();
        for (var i = 0; i < 900; i++)
        {
            proposals.Submit(new Put("k"u8.ToArray(), new byte[900]), long.MaxValue);
        }

        Assert.Equal(900, Forward(proposals).Count);
        proposals.Submit(new Put("k"u8.ToArray(), new byte[Large]), long.MaxValue);
        Assert.Equal([true], Forward(proposals));
    }

    [Theory]
    [InlineData(20, true, true)]
    [InlineData(20, false, true)]
    [InlineData(5, true, false)]
    public void Entries_behind_a_slow_large_write_are_committed_before_the_next_one(
        int ticks, bool isAcknowledged, bool waits)
    {
        var (group, one, two, term) = (new GroupId(1), new NodeId(1), new NodeId(2), new Term(1));
        var raft = new RaftNode(
            new RaftOptions { Node = one, Group = group, Seed = 7 },
            new RecoveredState(default, EntryId.Start, null, LogIndex.Zero, new([one, two], []), [], true, []));
        var pace = new ProposalPace(8 * Large, heartbeatTicks: 10);
        Step(new ElectionDue(SkipsPreVote: true));
        Step(new Receive(new VoteReply(group, two, one, term, false, true)));
        Acknowledge(1);
        Step(new Propose(new ReadOnlyMemory<byte>[] { new byte[Large] }, 1));
        pace.OnAppended(raft.LastEntry.Index, Large);
        Step(new Propose(new ReadOnlyMemory<byte>[] { new byte[10] }, 2));

        pace.OnTick(ticks);
        Acknowledge(2);
        Assert.Equal(waits, pace.IsFull(0));
        pace.OnTick(isAcknowledged ? ticks : ticks + (ticks / 4));
        Acknowledge(isAcknowledged ? 3UL : 2UL);
        Assert.False(pace.IsFull(0));

        void Acknowledge(ulong index) =>
            Step(new Receive(new AppendReply(group, two, one, term, true, new(index), EntryId.Start)));

        void Step(Input input)
        {
            if (raft.Step(input).Write is var write && write != WriteId.None)
            {
                raft.Step(new Persisted(write));
            }

            pace.OnStep(raft);
        }
    }

    private static Proposals Create()
    {
        var engine = new ReadableEngine(MemoryEngine.Create());
        return new Proposals(
            new ReplicaInbox(1_000, long.MaxValue),
            () => new Completions(new ThreadExecutor(), engine, TimeProvider.System, new()),
            new NodeMetrics(), 1_000, 64 * Large, 100, 8 * Large, 0);
    }

    /// <summary>For each command that leaves, whether it is large.</summary>
    private static List<bool> Forward(Proposals proposals)
    {
        proposals.TakeSubmitted();
        List<bool> areLarge = [];
        while (proposals.Next(hasLeader: true) is { } propose)
        {
            areLarge.AddRange(propose.Commands.ToArray().Select(command => command.Length > Large));
            proposals.OnProposed(propose, new ProposeOutcome(ProposeResult.Forwarded, default, new NodeId(2)));
        }

        return areLarge;
    }
}
