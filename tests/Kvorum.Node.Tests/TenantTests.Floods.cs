using System.Collections.Concurrent;
using Kvorum.Kv;

namespace Kvorum.Node.Tests;

public partial class TenantTests
{
    private static readonly Put Small = new("b"u8.ToArray(), new byte[600]);

    [Fact]
    public async Task Writes_that_store_values_again_wait_for_each_other_near_the_quota_whoever_sends_them()
    {
        await using var cluster = await StartAsync(options => options with { EngineBytesMax = 3 * MiB });
        await AsAsync(cluster, "bob", new Put("a"u8.ToArray(), new byte[MiB]));
        var gate = cluster[1].Admission.Gate;
        var again = PutOf("a") with { KeepsValue = true };

        Assert.Equal(GateAction.Admit, Decide("bob"));
        Assert.Equal(GateAction.Wait, Decide("alice"));

        GateAction Decide(string user) =>
            gate.Decide(again with { Identity = new(user, ulong.MaxValue) }, gate.CostOf(again), preview: null).Action;
    }

    [Theory]
    [InlineData("large values")]
    [InlineData("large values near the quota")]
    [InlineData("expensive transactions")]
    public async Task A_flood_is_served_whole_and_another_users_small_write_does_not_wait_for_it(string kind)
    {
        await using var cluster = await StartAsync(options => options with
        {
            InboxBytesMax = 2 * MiB,
            EngineBytesMax = kind is "large values near the quota" ? MiB : long.MaxValue,
        });
        await Task.WhenAll(Enumerable.Range(0, 5_000).Select(i => AsAsync(cluster, "bob", PutOf($"k{i}"))));
        var compare = new Compare("k"u8.ToArray(), CompareTarget.Version, CompareOperator.Greater);
        var write = kind is not "expensive transactions"
            ? (Command)new Put("a"u8.ToArray(), new byte[200_000])
            : new Txn([compare with { RangeEnd = "l"u8.ToArray() }], [new() { Put = PutOf("a") }], []);
        ConcurrentBag<(LoadResource Resource, string User)> waits = [];
        cluster[1].Admission.OnWait = (resource, user) => waits.Add((resource, user));

        // Nothing is applied until all have arrived.
        using var arrived = new ManualResetEventSlim();
        var isHeld = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
        var held = cluster[1].AskApplierAsync(_ => isHeld.TrySetResult() && arrived.Wait(TestCluster.Patience), Cancel);
        await isHeld.Task;
        var flood = Enumerable.Range(0, 60).Select(_ => AsAsync(cluster, "bob", write)).ToArray();
        var (small, large) = (AsAsync(cluster, "alice", Small), AsAsync(cluster, "alice", write));
        arrived.Set();

        Assert.True(await held);
        var bobs = await Task.WhenAll(flood);
        Assert.All(bobs, result => Assert.Equal(CommandStatus.Ok, result.Status));
        var smallAt = (await small).Revision;
        Assert.Equal(CommandStatus.Ok, (await large).Status);
        Assert.Equal(kind is "large values near the quota" ? 1 : 4, bobs.Count(result => result.Revision < smallAt));
        Assert.Equal(["alice", "bob"], waits.Where(IsForLog).Select(wait => wait.User).Distinct().Order());
        Assert.Equal(57, cluster[1].Metrics.ProposalsPaced);

        static bool IsForLog((LoadResource Resource, string) wait) => wait.Resource is LoadResource.Log;
    }
}
