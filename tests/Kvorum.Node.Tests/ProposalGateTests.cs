using System.Text;
using Kvorum.Kv;

namespace Kvorum.Node.Tests;

/// <summary>What a node refuses before proposing, for lack of memory.</summary>
public class ProposalGateTests
{
    private const int MiB = 1 << 20;

    private static readonly RangeQuery All = RangeQuery.Prefix(Bytes("k"));

    private static CancellationToken Cancel => TestContext.Current.CancellationToken;

    [Fact]
    public async Task A_burst_of_large_puts_stops_at_the_quota_and_a_retry_still_gets_its_result()
    {
        await using var cluster = await TestCluster.StartAsync(1, options => options with { EngineBytesMax = 8 * MiB });
        var once = new Put(Bytes("once"), default) { Session = new SessionStamp(1, 1) };
        var first = await ProposeAsync(cluster, once);
        var value = new byte[MiB / 2];
        var results = await ProposeAsync(cluster, 100, i => new Put(Bytes($"k{i}"), value));

        Assert.InRange(results.Count(result => result.Status is CommandStatus.Ok), 8, 17);
        Assert.Contains(results, result => result.Status is CommandStatus.SpaceExceeded);
        Assert.Single(await cluster[1].AlarmsAsync(TestCluster.Patience, Cancel));
        Assert.Equal(first, await ProposeAsync(cluster, once));

        var opening = once with { Session = new SessionStamp(2, 1) };
        Assert.Equal(CommandStatus.SpaceExceeded, (await ProposeAsync(cluster, opening)).Status);
        var next = new DeleteRange(once.Key, default) { Session = new SessionStamp(2, 2) };
        Assert.Equal(CommandStatus.Ok, (await ProposeAsync(cluster, next)).Status);
    }

    [Fact]
    public async Task Leases_and_their_keys_are_counted_and_limited_without_a_quota()
    {
        await using var cluster = await TestCluster.StartAsync(1, options => options with { MemoryBytesMax = 4 * MiB });
        await ProposeAsync(cluster, 1_500, i => new LeaseGrant(i + 1, 600));
        Assert.Equal(CommandStatus.TooManyLeases, (await ProposeAsync(cluster, new LeaseGrant(-1, 600))).Status);
        await ProposeAsync(cluster, 5, Attach);
        Assert.Equal(CommandStatus.SpaceExceeded, (await ProposeAsync(cluster, Attach(5))).Status);
        await TestCluster.UntilAsync("leases in the size", () => cluster[1].Status.DataBytes > MiB);
        Assert.Equal(CommandStatus.Ok, (await ProposeAsync(cluster, new LeaseRenew(1))).Status);

        await ProposeAsync(cluster, Attach(0) with { Lease = 0 });
        await ProposeAsync(cluster, 1_500, i => new LeaseRevoke(i + 1));
        Assert.Equal(0, await cluster[1].AskApplierAsync(machine => machine.LeaseBytes, Cancel));
        Assert.Equal(CommandStatus.Ok, (await ProposeAsync(cluster, new LeaseGrant(-1, 600))).Status);

        static Put Attach(int i) => new(new byte[60_000 + i], default) { Lease = 1 };
    }

    [Fact]
    public async Task Large_remembered_results_are_limited_while_small_ones_and_retries_go_on()
    {
        await using var cluster = await TestCluster.StartAsync(1, options => options with { MemoryBytesMax = MiB });
        await ProposeAsync(cluster, new Put(Bytes("k"), new byte[60_000]));
        await Assert.ThrowsAsync<OverloadedException>(() => ProposeAsync(cluster, 500, Read));
        Assert.InRange(await cluster[1].AskApplierAsync(machine => machine.SessionBytes, Cancel), 16 * MiB, 22 * MiB);
        Assert.Equal(CommandStatus.Ok, (await ProposeAsync(cluster, Read(0))).Status);
        Assert.Equal(CommandStatus.Ok, (await ProposeAsync(cluster, Read(500) with { Then = [] })).Status);

        static Txn Read(int i) => new([], [new() { Range = All }], []) { Session = new SessionStamp((uint)i, 1) };
    }

    [Fact]
    public async Task A_delete_whose_response_or_tombstones_do_not_fit_changes_nothing()
    {
        await using var cluster = await TestCluster.StartAsync(
            1, options => options with { MemoryBytesMax = 32 * MiB, EngineBytesMax = 18 * MiB });
        await ProposeAsync(cluster, 400, i => new Put(Bytes($"k{i:D3}".PadRight(30_000)), default));
        var delete = new DeleteRange(All.Key, All.RangeEnd);
        Assert.Equal(CommandStatus.DeleteTooLarge, (await ProposeAsync(cluster, delete)).Status);
        delete = delete with { ReturnPrevious = true };
        Assert.Equal(CommandStatus.ResponseTooLarge, (await ProposeAsync(cluster, delete)).Status);
        var read = new Txn([], [new() { Range = All }], []);
        var refused = await cluster[1].ReadAsync(read, Consistency.Local, TestCluster.Patience, Cancel);
        Assert.Equal((CommandStatus.ResponseTooLarge, 401), (refused.Status, refused.Revision));

        var part = await ProposeAsync(cluster, delete with { RangeEnd = Bytes("k1") });
        Assert.Equal(100, Assert.IsType<KeyValue[]>(part.Detail).Length);
    }

    [Fact]
    public async Task Deletes_that_fit_one_by_one_are_not_all_taken_at_once()
    {
        await using var cluster = await TestCluster.StartAsync(
            1,
            options => options with { MemoryBytesMax = 32 * MiB, EngineBytesMax = 18 * MiB, KeepsAllHistory = true });
        await ProposeAsync(cluster, 400, i => new Put(Bytes($"k{i:D3}".PadRight(30_000)), default));

        var results = await ProposeAsync(cluster, 4, i => new DeleteRange(Bytes($"k{i}"), Bytes($"k{i + 1}")));

        Assert.Equal(CommandStatus.Ok, results[0].Status);
        Assert.Contains(results, result => result.Status is CommandStatus.DeleteTooLarge);
    }

    private static byte[] Bytes(string text) => Encoding.UTF8.GetBytes(text);

    private static Task<CommandResult> ProposeAsync(TestCluster cluster, Command command) =>
        cluster[1].ProposeAsync(command, TestCluster.Patience, Cancel);

    private static Task<CommandResult[]> ProposeAsync(TestCluster cluster, int count, Func<int, Command> commandOf) =>
        Task.WhenAll(Enumerable.Range(0, count).Select(i => ProposeAsync(cluster, commandOf(i))));
}
