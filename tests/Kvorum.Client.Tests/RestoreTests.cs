using Microsoft.Extensions.Configuration;

namespace Kvorum.Client.Tests;

/// <summary>Clients that keep running while their cluster is restored or replaced.</summary>
[Trait("Campaign", "sample")]
public sealed class RestoreTests
{
    private static readonly TimeSpan LongTtl = TimeSpan.FromMinutes(10);

    [Theory]
    [InlineData(Recovery.Restore)]
    [InlineData(Recovery.RestoreWithoutBump)]
    [InlineData(Recovery.Empty)]
    public Task Copies_reload_and_watches_and_locks_end(Recovery how) => Cluster.RunAsync(1, async cluster =>
    {
        using var client = await ConnectAsync(cluster);
        await client.PutAsync("app/colour", "good");
        await using var held = await new DistributedLock(client, "lock", LongTtl).AcquireAsync();
        var backup = await cluster.BackUpAsync();
        await client.PutAsync("app/colour", "accident");
        using var settings = (ConfigurationRoot)new ConfigurationBuilder().AddKvorum(client.Options, "app").Build();
        await using var numbers = await DistributedDictionary<int>.OpenAsync(client, "numbers");
        await numbers.SetAsync("undone", 1);
        var list = new DistributedList<int>(client, "list");
        await list.AppendAsync(1);
        var items = list.FollowAsync().GetAsyncEnumerator();
        Assert.True(await items.MoveNextAsync());
        var watching = client.Watch(KeyRange.Of("idle"), new() { FromRevision = numbers.Revision + 1 }).AnyAsync();
        var replaced = client.ClusterReplaced;

        await cluster.RecoverAsync(how, backup);

        var expected = how is Recovery.Empty ? null : "good";
        await Wait.UntilAsync("the restored setting", Wait.Usual, () => settings["colour"] == expected);
        var ended = await Assert.ThrowsAsync<KvorumCompactedException>(() => watching.AsTask().WaitAsync(Wait.Usual));
        Assert.True(ended.IsClusterReplaced);
        Assert.Equal(how is Recovery.Restore, ended.CompactedRevision > 1_000_000_000);
        await Assert.ThrowsAsync<KvorumCompactedException>(() => items.MoveNextAsync().AsTask().WaitAsync(Wait.Usual));
        await Wait.UntilAsync("the loss of the lock", Wait.Usual, () => held.Lost.IsCancellationRequested);
        await Assert.ThrowsAsync<KvorumLockLostException>(() => held.PutAsync("guarded", "1"));
        await numbers.SetAsync("new", 2);
        Assert.Equal(["new"], numbers.Keys);
        await client.PutAsync("app/colour", "later");
        settings.Reload();
        Assert.Equal("later", settings["colour"]);
        Assert.Equal((true, false), (replaced.IsCancellationRequested, client.ClusterReplaced.IsCancellationRequested));
    });

    [Fact]
    public Task A_client_that_only_watches_from_the_first_key_notices() => Cluster.RunAsync(1, async cluster =>
    {
        using var client = await ConnectAsync(cluster);
        var watch = client.Watch(KeyRange.Between("", "m"));
        var reading = watch.CountAsync().AsTask();
        await Wait.UntilAsync("the watch", Wait.Usual, () => watch.IsConnected);

        await cluster.RecoverAsync(Recovery.Restore, await cluster.BackUpAsync());

        var error = await Assert.ThrowsAsync<KvorumCompactedException>(() => reading.WaitAsync(Wait.Usual));
        Assert.True(error.IsClusterReplaced);
    });

    [Fact]
    public Task A_new_cluster_with_the_same_id_and_revision_is_noticed() => Cluster.RunAsync(1, async cluster =>
    {
        using var client = await ConnectAsync(cluster);
        using var counting = await ConnectAsync(cluster);
        var counter = new DistributedCounter(counting, "numbers/a");
        await counter.AddAsync(1);
        await using var numbers = await DistributedDictionary<int>.OpenAsync(client, "numbers", RefreshPolicy.Frozen);
        var change = numbers.Changes().FirstAsync().AsTask();

        await cluster.RecoverAsync(Recovery.Empty, backup: "");
        await cluster.Nodes[0].PutAsync("numbers%2Fa", "70");

        await numbers.RefreshAsync();
        Assert.Equal((70, 2), (numbers["a"], numbers.Revision));
        Assert.Equal(70, (await change.WaitAsync(Wait.Usual)).Value);
        Assert.Equal(71, await counter.AddAsync(1));
    });

    [Fact]
    public Task A_released_lock_stays_free_and_tokens_rise_through_every_default_restore() =>
        Cluster.RunAsync(1, async cluster =>
        {
            using var firstClient = await ConnectAsync(cluster);
            using var secondClient = await ConnectAsync(cluster);
            var (first, second) = (Provider(firstClient), Provider(secondClient));
            await using var other = await first.CreateLock("other").AcquireAsync();
            var lost = other.HandleLostToken;
            string backup;
            await using (await first.CreateLock("job").AcquireAsync())
            {
                backup = await cluster.BackUpAsync();
            }

            List<long> tokens = [await TokenAsync(second)];
            await cluster.RecoverAsync(Recovery.Restore, backup);
            tokens.Add(await TokenAsync(second)); // The first client gives up the key that came back.
            Assert.True(lost.IsCancellationRequested);
            tokens.Add(await TokenAsync(first));
            await cluster.RecoverAsync(Recovery.Restore, backup);
            tokens.Add(await TokenAsync(first, "fresh")); // The keys are back again, until their lease expires.

            Assert.Equal(tokens.Distinct().Order(), tokens);

            static KvorumDistributedSynchronizationProvider Provider(KvorumClient client) =>
                new(client, options => options.Expiry(LongTtl));

            static async Task<long> TokenAsync(KvorumDistributedSynchronizationProvider provider, string name = "job")
            {
                await using var handle = await provider.CreateLock(name).AcquireAsync(Wait.Usual);
                return handle.FencingToken;
            }
        });

    [Fact]
    public Task A_wiped_disk_is_no_restore_and_three_nodes_agree_on_two() => Cluster.RunAsync(3, async cluster =>
    {
        using var client = await ConnectAsync(cluster);
        await client.PutAsync("a", "1");
        var backup = await cluster.BackUpAsync();
        var replaced = client.ClusterReplaced;
        var wiped = await cluster.LeaderAsync();
        wiped.Kill();
        wiped.WipeDirectory();
        wiped.Start();
        await cluster.ConvergeAsync();
        await client.PutAsync("a", "2");
        Assert.False(replaced.IsCancellationRequested);

        var seen = 0L;
        for (var restores = 0; restores < 2; restores++)
        {
            replaced = client.ClusterReplaced;
            await cluster.RecoverAsync(Recovery.Restore, backup);
            Assert.InRange(await client.PutAsync("a", "3"), seen + 1, 1L << 53);
            seen = await client.PutAsync("a", "4");
            await Wait.UntilAsync("the notice of the restore", Wait.Usual, () => replaced.IsCancellationRequested);
        }
    });

    [Fact]
    public Task A_busy_cluster_that_restarts_is_not_taken_for_another() => Cluster.RunAsync(3, async cluster =>
    {
        using var client = await ConnectAsync(cluster);
        await AssertOneHistoryAsync(client, async () =>
        {
            cluster.Nodes.ToList().ForEach(node => node.Kill());
            cluster.Nodes.ToList().ForEach(node => node.Start());
            await cluster.LeaderAsync();
        });
    });

    [Fact]
    public async Task A_busy_etcd_is_not_taken_for_another()
    {
        using var etcd = await EtcdProcess.StartAsync();
        using var client = new KvorumClient(etcd.ClientUrl);
        await AssertOneHistoryAsync(client, () => Task.CompletedTask);
    }

    /// <summary>Concurrent calls whose responses are reordered, or concern a past or future revision.</summary>
    private static async Task AssertOneHistoryAsync(KvorumClient client, Func<Task> between)
    {
        await using var held = await new DistributedLock(client, "lock", LongTtl).AcquireAsync();
        var (first, replaced) = (await client.PutAsync("a", "0"), client.ClusterReplaced);
        var future = client.Watch(KeyRange.Of("a"), new() { FromRevision = first + 150 }).FirstAsync().AsTask();

        await Task.WhenAll(Enumerable.Range(0, 10).Select(_ => CallAsync()));
        await between();
        await Task.WhenAll(Enumerable.Range(0, 10).Select(_ => CallAsync()));

        Assert.Equal(first + 150, (await future.WaitAsync(Wait.Usual)).Changes[0].Revision);
        Assert.Equal((false, false), (replaced.IsCancellationRequested, held.Lost.IsCancellationRequested));

        async Task CallAsync()
        {
            for (var round = 0; round < 10; round++)
            {
                await client.GetAsync("a", new ReadOptions { Consistency = ReadConsistency.Local });
                await client.GetAsync("a", new ReadOptions { AtRevision = first });
                await client.CommitAsync(new Transaction().If(Condition.Missing("a")).Then(Step.Delete("a")));
                await client.DeleteAsync("missing");
                await client.PutAsync("a", "1");
            }
        }
    }

    private static async Task<KvorumClient> ConnectAsync(Cluster cluster)
    {
        await cluster.LeaderAsync();
        return ClusterFixture.Connect(cluster, Wait.Usual);
    }
}
