using Kvorum.Kv;
using Kvorum.Raft;

namespace Kvorum.Node.Tests;

public sealed class ProposalPaceTests
{
    [Fact]
    public void A_renewal_overtakes_large_writes_that_wait_for_the_link()
    {
        const int Large = 1_000_000;
        var engine = new ReadableEngine(MemoryEngine.Create());
        var proposals = new Proposals(
            new ReplicaInbox(100, long.MaxValue),
            () => new Completions(new ThreadExecutor(), engine, TimeProvider.System, new()),
            new NodeMetrics(), 100, 64 * Large, 100, 8 * Large, 0);
        for (var i = 0; i < 8; i++)
        {
            proposals.Submit(new Put("k"u8.ToArray(), new byte[Large]), long.MaxValue);
        }

        proposals.Submit(new LeaseRenew(7), long.MaxValue);
        proposals.TakeSubmitted();
        List<bool> areLarge = [];
        while (proposals.Next(hasLeader: true) is { } propose)
        {
            areLarge.AddRange(propose.Commands.ToArray().Select(command => command.Length > Large));
            proposals.OnProposed(propose, new ProposeOutcome(ProposeResult.Forwarded, default, new NodeId(2)));
        }

        Assert.Equal([true, false], areLarge);
    }
}
