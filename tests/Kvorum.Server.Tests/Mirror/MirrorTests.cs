using System.Diagnostics;
using System.Globalization;
using System.Text;
using Kvorum.Kv;
using Kvorum.Server.Mirror;

namespace Kvorum.Server.Tests.Mirror;

/// <summary>What a reader of a node's Redis server finds there.</summary>
[Trait("Campaign", "sample")]
public sealed class MirrorTests
{
    [Fact]
    public async Task What_is_written_on_one_node_is_read_from_the_redis_of_every_other()
    {
        await using var first = await RedisServer.StartAsync();
        await using var second = await RedisServer.StartAsync();
        await using var third = await RedisServer.StartAsync();
        RedisServer[] all = [first, second, third];
        await using var cluster = await MirrorCluster.StartAsync(first.Url, second.Url, third.Url);

        await cluster.PutAsync("greeting", "hello", node: 1);
        await cluster.PutAsync("gone", "soon", node: 2);
        foreach (var redis in all)
        {
            await redis.WaitForAsync("greeting", "hello");
            await redis.WaitForAsync("gone", "soon");
        }

        await cluster.DeleteAsync("gone");
        foreach (var redis in all)
        {
            await redis.WaitForAsync("gone", null);
        }

        for (var node = 1; node <= 3; node++)
        {
            var status = await cluster.CaughtUpAsync(node);
            Assert.Equal(status.Revision.ToString(CultureInfo.InvariantCulture),
                await all[node - 1].GetAsync("kvorum:mirror:revision"));
            var found = await cluster.CompareAsync(node);
            Assert.Equal((1, 0, 0), (found.Keys, found.Repaired, found.Removed));
        }
    }

    [Fact]
    public async Task A_list_stored_as_deltas_is_mirrored_and_repaired_whole()
    {
        await using var redis = await RedisServer.StartAsync();
        await using var cluster = await MirrorCluster.StartAsync(redis.Url);
        await cluster.FinalizeUpgradeAsync();
        await cluster.CaughtUpAsync();
        string[] items = [new('x', 20_000), "a", "b"];
        foreach (var item in items)
        {
            await cluster.ProposeAsync(new Append("list"u8.ToArray(), Encoding.UTF8.GetBytes(item)), node: 1);
        }

        var list = $"[\"{items[0]}\",\"a\",\"b\"]";
        await redis.WaitForAsync("list", list);
        Assert.Equal(0, (await cluster.CompareAsync()).Repaired);

        await cluster.RestartAsync(1, () => redis.AskAsync("FLUSHALL"));
        await redis.WaitForAsync("list", list);
    }

    [Fact]
    public async Task The_notes_say_up_to_which_log_index_everything_is_there()
    {
        await using var redis = await RedisServer.StartAsync();
        await using var cluster = await MirrorCluster.StartAsync(redis.Url);
        await cluster.PutAsync("a", "1");
        var status = await cluster.WaitForAsync(status => status is { Revision: 2, AppliedIndex: > 0 });

        // A grant changes no key: the index follows all the same.
        await cluster.ProposeAsync(new LeaseGrant(7, 60), node: 1);
        var later = await cluster.WaitForAsync(now => now.AppliedIndex > status.AppliedIndex);

        Assert.Equal(2, later.Revision);
        await redis.WaitForAsync(
            "kvorum:mirror:applied_index", later.AppliedIndex.ToString(CultureInfo.InvariantCulture));
        await redis.WaitForAsync(
            "kvorum:mirror:state_hash", later.StateHash.ToString("x16", CultureInfo.InvariantCulture));
    }

    [Fact]
    public async Task With_a_prefix_the_rest_of_the_database_is_left_alone()
    {
        await using var redis = await RedisServer.StartAsync();
        await redis.AskAsync("SET", "mine", "1");
        await redis.AskAsync("SET", "a?b", "2"); // Would fit the prefix if that were a pattern.
        await using var cluster = await MirrorCluster.StartAsync($"{redis.Url}/0?prefix=a%2A");
        await cluster.PutAsync("key", "value");
        await redis.WaitForAsync("a*key", "value");

        await redis.AskAsync("SET", "a*foreign", "3");
        var found = await cluster.CompareAsync();

        Assert.Equal((1, 0, 1), (found.Keys, found.Repaired, found.Removed));
        Assert.Equal(("1", "2", null), (
            await redis.GetAsync("mine"), await redis.GetAsync("a?b"), await redis.GetAsync("a*foreign")));
    }

    [Fact]
    public async Task A_leased_key_would_end_by_itself_some_seconds_after_its_lease()
    {
        await using var redis = await RedisServer.StartAsync();
        var age = Stopwatch.StartNew();
        await using var cluster = await MirrorCluster.StartAsync(redis.Url);
        await cluster.ProposeAsync(new LeaseGrant(7, 600), node: 1); // Must not expire on a stalled machine.
        await cluster.PutAsync("here", "yes", lease: 7);
        await cluster.CaughtUpAsync();
        await redis.WaitForAsync("here", "yes");

        var left = (await redis.AskAsync("PTTL", "here")).Integer;
        var full = 600_000 + (long)MirrorLimits.LeaseGrace.TotalMilliseconds;
        Assert.InRange(left, full - age.ElapsedMilliseconds - 2_000, full); // Ticks and whole seconds round it down.
        Assert.Equal(-1, (await redis.AskAsync("PTTL", "kvorum:mirror:revision")).Integer);

        await cluster.ProposeAsync(new LeaseRevoke(7), node: 1);
        await redis.WaitForAsync("here", null);
        await cluster.ProposeAsync(new LeaseGrant(8, 60), node: 1);
        await cluster.PutAsync("here", "again", lease: 8);
        await redis.WaitForAsync("here", "again");
        Assert.InRange((await redis.AskAsync("PTTL", "here")).Integer, 55_000, 70_000);
        await cluster.PutAsync("here", "for good");
        await redis.WaitForAsync("here", "for good");
        Assert.Equal(-1, (await redis.AskAsync("PTTL", "here")).Integer);
    }

    [Fact]
    public async Task While_a_lease_is_renewed_its_keys_do_not_end_in_redis_and_come_back_if_they_did()
    {
        await using var redis = await RedisServer.StartAsync();
        await using var cluster = await MirrorCluster.StartAsync(redis.Url);
        await cluster.CaughtUpAsync(); // Otherwise the first fill may write the keys again, which looks like a renewal.
        await cluster.ProposeAsync(new LeaseGrant(7, 600), node: 1); // Must not expire on a stalled machine.
        await cluster.PutAsync("here", "yes", lease: 7);
        await cluster.PutAsync("lost", "no", lease: 7);
        await redis.WaitForAsync("lost", "no");
        var firstExpiry = (await redis.AskAsync("PEXPIRETIME", "here")).Integer;
        await redis.AskAsync("DEL", "lost");

        // Both results persist, so it does not matter when this thread gets to see them.
        using var patience = new CancellationTokenSource(2 * Peers.TestNode.Patience);
        while (await redis.GetAsync("lost") is null)
        {
            await cluster.ProposeAsync(new LeaseRenew(7), node: 1);
            await Task.Delay(100, patience.Token);
        }

        Assert.Equal("no", await redis.GetAsync("lost"));
        Assert.InRange((await redis.AskAsync("PEXPIRETIME", "here")).Integer, firstExpiry + 1, long.MaxValue);
    }

    /// <summary>While a node is away nobody puts off the end of its leased keys in Redis.</summary>
    [Fact]
    public async Task A_mirror_that_goes_on_follows_only_when_it_has_its_leased_keys_again()
    {
        await using var redis = await RedisServer.StartAsync();
        await using var cluster = await MirrorCluster.StartAsync(redis.Url);
        await cluster.ProposeAsync(new LeaseGrant(7, 600), node: 1);
        await cluster.PutAsync("z", "leased", lease: 7);
        for (var i = 0; i < 300; i++)
        {
            await cluster.PutAsync($"a{i}", new string('x', 10_000), lease: 7); // Some pages before it.
        }

        await cluster.CaughtUpAsync();
        await cluster.RestartAsync(1, async () => await redis.AskAsync("DEL", "z"));
        await cluster.CaughtUpAsync();
        Assert.Equal("leased", await redis.GetAsync("z"));
        Assert.Equal(0, cluster.Status().Resynchronisations); // Only those with a lease were written.
        Assert.Null(await redis.GetAsync("kvorum:mirror:unleased_revision"));

        // The same after a broken connection: the node knows which ones they are.
        await redis.AskAsync("DEL", "z");
        await redis.AskAsync("CLIENT", "KILL", "TYPE", "normal");
        await cluster.WaitForAsync(status => status is { Failures: > 0, State: MirrorState.Following });
        Assert.Equal("leased", await redis.GetAsync("z"));
    }

    [Fact]
    public async Task Lists_of_strings_are_redis_lists_when_asked_for()
    {
        await using var redis = await RedisServer.StartAsync();
        await using var cluster = await MirrorCluster.StartAsync($"{redis.Url}?lists=true");
        await cluster.PutAsync("pets", """["cat","d\"og"]""");
        await cluster.PutAsync("text", "[cat]");
        await cluster.CaughtUpAsync(); // During the first fill, a later key may arrive before an earlier one.
        await redis.WaitForAsync("text", "[cat]");

        var pets = await redis.AskAsync("LRANGE", "pets", "0", "-1");
        Assert.Equal(["cat", "d\"og"], pets.Items.Select(item => item.Text));
        var found = await cluster.CompareAsync();
        Assert.Equal((2, 0, 0), (found.Keys, found.Repaired, found.Removed));

        await redis.AskAsync("RPUSH", "pets", "cow");
        Assert.Equal(1, (await cluster.CompareAsync()).Repaired);
        Assert.Equal(2, (await redis.AskAsync("LLEN", "pets")).Integer);

        await cluster.PutAsync("pets", "[]");
        await cluster.CaughtUpAsync();
        Assert.Equal(0, (await redis.AskAsync("EXISTS", "pets")).Integer);
        Assert.Equal(0, (await cluster.CompareAsync()).Repaired);
    }

    [Fact]
    public async Task The_status_and_the_metrics_tell_of_the_mirror_without_its_password()
    {
        await using var redis = await RedisServer.StartAsync("--requirepass", "p@ss");
        await using var cluster = await MirrorCluster.StartAsync($"redis://:p%40ss@127.0.0.1:{redis.Port}/2");
        await cluster.CaughtUpAsync();

        var (_, status) = await cluster.GetAsync(1, "/");
        Assert.Contains(
            $"\"mirror\":{{\"url\":\"redis://127.0.0.1:{redis.Port}/2\",\"state\":\"following\"", status,
            StringComparison.Ordinal);
        Assert.DoesNotContain("ss@", status, StringComparison.Ordinal);
        var (_, metrics) = await cluster.GetAsync(1, "/metrics");
        Assert.Contains("kvorum_mirror_state{state=\"following\"} 1\n", metrics, StringComparison.Ordinal);
        Assert.DoesNotContain(cluster.Logs.Messages, line => line.Contains("ss@", StringComparison.Ordinal));
    }
}
