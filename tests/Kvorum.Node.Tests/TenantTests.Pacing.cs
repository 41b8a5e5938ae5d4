using Kvorum.Kv;

namespace Kvorum.Node.Tests;

public partial class TenantTests
{
    private static readonly DeleteRange DeleteAll = new("k"u8.ToArray(), "l"u8.ToArray());

    [Fact]
    public async Task Many_ranges_over_deleted_keys_count_as_work_until_scans_skip_them()
    {
        await using var cluster = await StartAsync();
        await Task.WhenAll(Enumerable.Range(0, 4_000).Select(i => AsAsync(cluster, "bob", PutOf($"k{i}"))));
        await AsAsync(cluster, "root", new SetQuota(new UserQuota("bob") { WorkMax = 8_000 }));

        // The first range would delete the keys that the others pass.
        Assert.Equal(CommandStatus.QuotaExceeded, (await AsAsync(cluster, "bob", Deletes(40))).Status);
        Assert.Equal(4_000, (await AsAsync(cluster, "bob", DeleteAll)).Count);
        var excess = Assert.IsType<QuotaExcess>((await AsAsync(cluster, "bob", Deletes(40))).Detail);
        Assert.Equal((QuotaResource.Work, "bob", 8_000), (excess.Resource, excess.Subject, excess.Limit));

        Assert.Equal(CommandStatus.Ok, (await AsAsync(cluster, "bob", Deletes(4))).Status);
        Assert.Equal(CommandStatus.Ok, (await AsAsync(cluster, "bob", Deletes(40))).Status);
    }

    [Fact]
    public async Task A_retry_gets_its_result_although_its_own_deletes_have_made_it_too_expensive()
    {
        await using var cluster = await StartAsync();
        await Task.WhenAll(Enumerable.Range(0, 4_000).Select(i => AsAsync(cluster, "bob", PutOf($"k{i}"))));
        var once = Deletes(40) with { Session = new(1, 1) };
        var first = await AsAsync(cluster, "bob", once);
        await AsAsync(cluster, "root", new SetQuota(new UserQuota("bob") { WorkMax = 0 }));

        var retry = await AsAsync(cluster, "bob", once);

        Assert.Equal((CommandStatus.Ok, first.Revision), (retry.Status, retry.Revision));
        Assert.Equal(CommandStatus.Ok, (await AsAsync(cluster, "bob", DeleteAll)).Status);
    }

    [Fact]
    public async Task A_series_of_expensive_transactions_is_slowed_down_for_its_user_alone()
    {
        await using var cluster = await StartAsync();
        await Task.WhenAll(Enumerable.Range(0, 700).Select(i => AsAsync(cluster, "bob", PutOf($"k{i}"))));
        var count = new TxnOperation { Range = RangeQuery.Prefix("k"u8.ToArray()) with { CountOnly = true } };
        var heavy = new Txn([], [.. Enumerable.Repeat(count, 100), new() { Put = PutOf("x") }], []);

        await FloodAsync(cluster, heavy, "the apply thread");

        await AssertNotPacedAsync(
            cluster, ("alice", heavy), ("root", heavy), ("bob", PutOf("a")),
            ("bob", new DeleteRange("a"u8.ToArray(), "b"u8.ToArray())));
    }

    [Theory]
    [InlineData("put", 100_000)]
    [InlineData("put", 1_500_000)]
    [InlineData("txn", MiB)]
    [InlineData("compare", MiB)]
    [InlineData("rewrite", MiB)]
    public async Task Large_writes_are_slowed_down_for_their_user_alone(string kind, int bytes)
    {
        await using var cluster = await StartAsync();
        var put = new Put("a"u8.ToArray(), new byte[bytes]);
        var compare = new Compare(put.Key, CompareTarget.Value, CompareOperator.Equal) { Value = put.Value };
        var large = kind is "put" ? (Command)put
            : kind is "rewrite" ? new Txn([], [new() { Put = PutOf("a") with { KeepsValue = true } }], [])
            : kind is "txn" ? new Txn([], [new() { Put = put }], [])
            : new Txn([compare], [new() { Put = PutOf("a") }], []);
        await AsAsync(cluster, "bob", put);

        await FloodAsync(cluster, large, "the log");

        await AssertNotPacedAsync(
            cluster, ("alice", large), ("root", large), ("bob", PutOf("small")), ("bob", DeleteAll),
            ("bob", new LeaseGrant(1, 60)));
    }

    [Fact]
    public async Task Large_denied_writes_that_reach_the_log_are_paced_too()
    {
        await using var cluster = await StartAsync();
        await AsAsync(cluster, "root", new AuthChange(AuthAction.RevokeRole) { User = "bob", Role = "bob" });
        var put = new Put("a"u8.ToArray(), new byte[MiB]) { ReturnPrevious = true, Session = new(1, 1) };

        await FloodAsync(cluster, put, "the log", CommandStatus.PermissionDenied);
    }

    [Fact]
    public async Task A_lone_user_is_not_slowed_down()
    {
        await using var cluster = await StartAsync();
        var large = new Put("a"u8.ToArray(), new byte[MiB]);
        await FloodAsync(cluster, large, "the log");
        await TestCluster.UntilAsync("bob to be alone", () => !cluster[1].HasActiveUserBesides("bob"));
        var paced = cluster[1].Metrics.ProposalsPaced;
        var trim = new Compact(cluster[1].Revision) { Identity = AuthIdentity.Trusted };
        await cluster[1].ProposeAsync(trim, TestCluster.Patience, Cancel);

        Assert.Equal(CommandStatus.Ok, (await AsAsync(cluster, "bob", large)).Status);
        Assert.Equal(paced, cluster[1].Metrics.ProposalsPaced);
    }

    [Fact]
    public async Task A_writer_on_another_node_counts_as_active()
    {
        await using var cluster = await StartAsync(options => options with { ElectionTicks = 600 }, size: 2);
        await TestCluster.UntilAsync("root to be alone", () => !cluster[2].HasActiveUserBesides("root"));

        for (var writes = 0; !cluster[2].HasActiveUserBesides("root"); writes++)
        {
            Assert.InRange(writes, 0, 10_000);
            await AsAsync(cluster, "alice", PutOf("a"));
        }
    }

    [Fact]
    public async Task New_sessions_are_slowed_down_once_their_user_holds_half_of_all()
    {
        await using var cluster = await StartAsync();
        foreach (var ids in Enumerable.Range(0, 50_000).Chunk(1_000))
        {
            await Task.WhenAll(ids.Select(id => AsAsync(cluster, "bob", Open(id))));
        }

        // Half a minute of work, behind which only the writes that are charged must wait.
        var count = new TxnOperation { Range = RangeQuery.Prefix("k"u8.ToArray()) with { CountOnly = true } };
        var heavy = new Txn([], [count, new() { Put = PutOf("x") }], []);
        var waiting = Task.WhenAll(Enumerable.Range(0, 60).Select(_ => BesideAliceAsync(heavy, seconds: 600)));

        Assert.Equal(CommandStatus.Ok, (await BesideAliceAsync(Open(50_000))).Status);
        await Assert.ThrowsAsync<OverloadedException>(() => BesideAliceAsync(Open(50_001)));
        Assert.Equal(CommandStatus.Ok, (await BesideAliceAsync(Open(1) with { Session = new(1, 2) })).Status);
        await cluster.StopAsync(1);
        await Assert.ThrowsAnyAsync<KvorumException>(() => waiting);

        static Put Open(int id) => PutOf($"k{id}") with { Session = new((uint)id, 1) };

        Task<CommandResult> BesideAliceAsync(Command command, int seconds = 10)
        {
            cluster[1].NoteActiveUser("alice");
            return AsAsync(cluster, "bob", command, TimeSpan.FromSeconds(seconds));
        }
    }

    [Fact]
    public void A_write_waits_for_the_earlier_ones_of_its_user_and_a_refused_one_is_not_charged()
    {
        var (clock, second) = (new TestClock(), TimeSpan.FromSeconds(1));
        var pace = new WorkPace(burst: second, clock);
        clock.Advance(TimeSpan.FromDays(400));
        Assert.Equal(TimeSpan.Zero, pace.TryCharge("bob", 200, 100, second));
        Assert.Equal(second, pace.TryCharge("bob", 100, 100, second));
        Assert.Null(pace.TryCharge("bob", 100, 100, second));
        Assert.Equal(2 * second, pace.WaitOf("bob"));
        Assert.Equal(TimeSpan.Zero, pace.TryCharge("alice", 100, 100, second));

        clock.Advance(2 * second);
        Assert.Equal(TimeSpan.Zero, pace.WaitOf("bob"));
    }

    [Fact]
    public void The_last_two_users_tell_whether_any_other_was_active()
    {
        var (random, users, seen) = (new Random(1), new RecentUsers(windowTicks: 4), new Dictionary<string, long>());
        for (long step = 0, now = 0; step < 5_000; step++, now += random.Next(3))
        {
            var (user, asking) = ($"{random.Next(3)}", $"{random.Next(3)}");
            users.Add(user, seen[user] = now);
            Assert.Equal(
                seen.Any(other => other.Key != asking && now - other.Value < 4), users.HasOtherThan(asking, now));
        }
    }

    private static Txn Deletes(int count) =>
        new([], [.. Enumerable.Repeat(new TxnOperation { DeleteRange = DeleteAll }, count)], []);

    /// <summary>Bob writes while alice reads, until he has used up his share of the next 15 s.</summary>
    private static async Task FloodAsync(
        TestCluster cluster, Command command, string resource, CommandStatus status = CommandStatus.Ok)
    {
        using var stop = new CancellationTokenSource();
        List<Task<CommandResult>> flood = [];
        Task<CommandResult>? firstDelayed = null;
        do
        {
            Assert.InRange(flood.Count, 0, 50_000);
            cluster[1].NoteActiveUser("alice");
            flood.Add(cluster[1].ProposeAsync(
                command with { Identity = new("bob", ulong.MaxValue) }, TestCluster.Patience, stop.Token));
            firstDelayed ??= cluster[1].Metrics.ProposalsPaced > 0 ? flood[^1] : null;
        }
        while (!flood[^1].IsFaulted);

        Assert.Contains(resource, (await Assert.ThrowsAsync<OverloadedException>(() => flood[^1])).Message);
        Assert.NotNull(firstDelayed);
        Assert.Equal(status, (await firstDelayed).Status);
        await stop.CancelAsync();
    }

    private static async Task AssertNotPacedAsync(TestCluster cluster, params (string User, Command Command)[] writes)
    {
        var paced = cluster[1].Metrics.ProposalsPaced;
        cluster[1].NoteActiveUser("carol");
        var results = await Task.WhenAll(writes.Select(write => AsAsync(cluster, write.User, write.Command)));
        Assert.All(results, result => Assert.Equal(CommandStatus.Ok, result.Status));
        Assert.Equal(paced, cluster[1].Metrics.ProposalsPaced);
    }
}
