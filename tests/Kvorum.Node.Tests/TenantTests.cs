using System.Text;
using Kvorum.Kv;

namespace Kvorum.Node.Tests;

/// <summary>What a node refuses or delays before proposing, by who asks.</summary>
public partial class TenantTests
{
    private const int MiB = 1 << 20;

    private static CancellationToken Cancel => TestContext.Current.CancellationToken;

    [Fact]
    public async Task When_one_user_has_filled_the_memory_for_leases_another_and_root_still_get_some()
    {
        await using var cluster = await StartAsync(options => options with { MemoryBytesMax = 4 * MiB });
        await Task.WhenAll(Enumerable.Range(1, 1_300).Select(id => AsAsync(cluster, "bob", new LeaseGrant(id, 600))));
        var key = 0;
        while ((await AsAsync(cluster, "bob", PutOf($"{key++}".PadRight(5_000)) with { Lease = 1 })).Status == 0)
        {
            Assert.InRange(key, 0, 100);
        }

        Assert.Equal(CommandStatus.TooManyLeases, (await AsAsync(cluster, "bob", new LeaseGrant(-1, 600))).Status);
        foreach (var (user, id) in new[] { ("alice", -2), ("root", -3) })
        {
            Assert.Equal(CommandStatus.Ok, (await AsAsync(cluster, user, new LeaseGrant(id, 600))).Status);
            Assert.Equal(CommandStatus.Ok, (await AsAsync(cluster, user, PutOf(user) with { Lease = id })).Status);
            Assert.Equal([id], await cluster[1].LeasesOfAsync(user, limit: 9, TestCluster.Patience, Cancel));
        }

        // Keys on bob's lease would be charged to him, so alice could take the whole reserve.
        var others = PutOf("other") with { Lease = 1 };
        foreach (var command in (Command[])
            [others, new Txn([], [new() { Txn = new([], [new() { Put = others }], []) }], [])])
        {
            Assert.Equal(CommandStatus.SpaceExceeded, (await AsAsync(cluster, "alice", command)).Status);
        }
    }

    [Fact]
    public async Task Root_gets_a_lease_after_one_transaction_has_overshot_the_reserve()
    {
        await using var cluster = await StartAsync(options => options with { MemoryBytesMax = 4 * MiB });
        await AsAsync(cluster, "bob", new LeaseGrant(1, 600));
        var puts = Enumerable.Range(0, 28).Select(
            i => new TxnOperation { Put = PutOf($"{i}".PadRight(50_000)) with { Lease = 1 } });
        Assert.Equal(CommandStatus.Ok, (await AsAsync(cluster, "bob", new Txn([], [.. puts], []))).Status);

        Assert.Equal(CommandStatus.TooManyLeases, (await AsAsync(cluster, "bob", new LeaseGrant(2, 600))).Status);
        Assert.Equal(CommandStatus.Ok, (await AsAsync(cluster, "root", new LeaseGrant(3, 600))).Status);
    }

    [Fact]
    public async Task A_large_denied_write_stays_out_of_the_log_but_a_retry_gets_its_result()
    {
        await using var cluster = await StartAsync();
        var once = new Put("a"u8.ToArray(), new byte[10_000]) { Session = new(1, 1) };
        var first = await AsAsync(cluster, "bob", once);
        await AsAsync(cluster, "root", new AuthChange(AuthAction.RevokeRole) { User = "bob", Role = "bob" });
        var applied = await cluster[1].AskApplierAsync(machine => machine.Applied, Cancel);

        var next = await AsAsync(cluster, "bob", once with { Session = new(1, 2) });

        Assert.Equal(CommandStatus.PermissionDenied, next.Status);
        Assert.Equal(applied, await cluster[1].AskApplierAsync(machine => machine.Applied, Cancel));
        Assert.Equal(first, await AsAsync(cluster, "bob", once));
    }

    [Fact]
    public async Task When_one_user_has_filled_the_memory_for_results_another_still_stores_one()
    {
        await using var cluster = await StartAsync(options => options with { MemoryBytesMax = MiB });
        await AsAsync(cluster, "bob", new Put("k"u8.ToArray(), new byte[60_000]));
        await Assert.ThrowsAsync<OverloadedException>(
            () => Task.WhenAll(Enumerable.Range(0, 500).Select(i => AsAsync(cluster, "bob", Read(i)))));

        Assert.Equal(CommandStatus.Ok, (await AsAsync(cluster, "alice", Read(500))).Status);

        static Txn Read(int i) =>
            new([], [new() { Range = new("k"u8.ToArray(), default) }], []) { Session = new((uint)i, 1) };
    }

    [Fact]
    public async Task A_put_or_grant_beyond_a_quota_stays_out_of_the_log_but_a_retry_gets_its_result()
    {
        await using var cluster = await StartAsync();
        var once = PutOf("a") with { Session = new(1, 1) };
        var first = await AsAsync(cluster, "bob", once);
        await AsAsync(cluster, "bob", new DeleteRange(once.Key, default));
        await AsAsync(cluster, "root", new SetQuota(new PrefixQuota(default(ReadOnlyMemory<byte>)) { KeysMax = 0 }));
        await AsAsync(cluster, "root", new SetQuota(new UserQuota("bob") { LeasesMax = 0 }));
        var applied = await cluster[1].AskApplierAsync(machine => machine.Applied, Cancel);

        foreach (var command in (Command[])[PutOf("b"), once with { Session = new(1, 2) }, new LeaseGrant(1, 60)])
        {
            Assert.IsType<QuotaExcess>((await AsAsync(cluster, "bob", command)).Detail);
        }

        Assert.Equal(applied, await cluster[1].AskApplierAsync(machine => machine.Applied, Cancel));
        Assert.Equal(first, await AsAsync(cluster, "bob", once));
        Assert.Equal(CommandStatus.PermissionDenied, (await AsAsync(cluster, "nobody", PutOf("b"))).Status);
    }

    private static async Task<TestCluster> StartAsync(Func<NodeOptions, NodeOptions>? configure = null, int size = 1)
    {
        var cluster = await TestCluster.StartAsync(size, configure);
        await TestCluster.UntilAsync("the version", () => cluster[1].Status.ClusterVersion == ClusterVersion.Latest);
        var all = new KeyPermission(KeyAccess.ReadWrite, new byte[1], new byte[1]);
        foreach (var name in (string[])["root", "alice", "bob"])
        {
            var change = new AuthChange(default) { User = name, Role = name, Permission = all };
            foreach (var action in (AuthAction[])
                [AuthAction.AddUser, AuthAction.AddRole, AuthAction.GrantRole, AuthAction.GrantPermission])
            {
                await AsAsync(cluster, "root", change with { Action = action });
            }
        }

        Assert.Equal(CommandStatus.Ok, (await AsAsync(cluster, "root", new AuthChange(AuthAction.Enable))).Status);
        return cluster;
    }

    private static Put PutOf(string key) => new(Encoding.UTF8.GetBytes(key), default);

    private static Task<CommandResult> AsAsync(
        TestCluster cluster, string user, Command command, TimeSpan? timeout = null) => cluster[1].ProposeAsync(
        command with { Identity = new(user, ulong.MaxValue) }, timeout ?? TestCluster.Patience, Cancel);
}
