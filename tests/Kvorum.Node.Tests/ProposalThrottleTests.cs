using Kvorum.Kv;
using Kvorum.Raft;

namespace Kvorum.Node.Tests;

public sealed class ProposalThrottleTests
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

    private static Proposals Create()
    {
        var engine = new ReadableEngine(MemoryEngine.Create());
        return new Proposals(
            new ReplicaInbox(1_000, long.MaxValue, new NodeMetrics()),
            () => new CompletionBatcher(new ThreadExecutor(), engine, TimeProvider.System, new()),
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
