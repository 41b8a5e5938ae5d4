using System.Collections.Concurrent;
using Kvorum.Kv;

namespace Kvorum.Node.Tests;

public partial class TenantTests
{
    [Theory]
    [InlineData("large values")]
    [InlineData("expensive transactions")]
    public async Task A_flood_is_served_whole_and_another_users_small_write_does_not_wait_for_it(string kind)
    {
        await using var cluster = await StartAsync(options => options with { InboxBytesMax = 2 * MiB });
        await Task.WhenAll(Enumerable.Range(0, 5_000).Select(i => AsAsync(cluster, "bob", PutOf($"k{i}"))));
        var compare = new Compare("k"u8.ToArray(), CompareTarget.Version, CompareOperator.Greater);
        var write = kind is "large values"
            ? (Command)new Put("a"u8.ToArray(), new byte[200_000])
            : new Txn([compare with { RangeEnd = "l"u8.ToArray() }], [new() { Put = PutOf("a") }], []);
        ConcurrentBag<(LoadResource, string)> waits = [];
        cluster[1].OnWait = (resource, user) => waits.Add((resource, user));

        // Nothing is applied until all have arrived.
        using var arrived = new ManualResetEventSlim();
        var isHeld = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
        var held = cluster[1].AskApplierAsync(_ => isHeld.TrySetResult() && arrived.Wait(TestCluster.Patience), Cancel);
        await isHeld.Task;
        var flood = Enumerable.Range(0, 60).Select(_ => AsAsync(cluster, "bob", write)).ToArray();
        var (small, large) = (AsAsync(cluster, "alice", PutOf("b")), AsAsync(cluster, "alice", write));
        arrived.Set();

        Assert.True(await held);
        var bobs = await Task.WhenAll(flood);
        Assert.All(bobs, result => Assert.Equal(CommandStatus.Ok, result.Status));
        var smallAt = (await small).Revision;
        Assert.Equal(CommandStatus.Ok, (await large).Status);
        Assert.InRange(bobs.Count(result => result.Revision < smallAt), 1, 4);
        Assert.Equal([(LoadResource.Log, "alice"), (LoadResource.Log, "bob")], waits.Distinct().Order());
        Assert.Equal(57, cluster[1].Metrics.ProposalsPaced);
    }
}
