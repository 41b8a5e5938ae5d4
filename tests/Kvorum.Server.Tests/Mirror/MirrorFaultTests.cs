using System.Globalization;
using Kvorum.Kv;
using Kvorum.Server.Mirror;

namespace Kvorum.Server.Tests.Mirror;

/// <summary>Redis servers that fail, are not what they should be, or are written by others.</summary>
[Trait("Campaign", "sample")]
public sealed class MirrorFaultTests
{
    private static readonly string[] Durable = ["--appendonly", "yes", "--appendfsync", "always"];

    [Fact]
    public async Task A_redis_killed_amid_batches_goes_on_where_it_was_and_lacks_nothing()
    {
        await using var redis = await RedisServer.StartAsync(Durable);
        await using var cluster = await MirrorCluster.StartAsync(redis.Url);
        await cluster.PutAsync("first", "1");
        await cluster.CaughtUpAsync();

        for (var round = 0; round < 3; round++)
        {
            using var enough = new CancellationTokenSource();
            var writing = WriteUntilAsync(cluster, round, enough.Token);
            var before = cluster.Status().Revision;
            await cluster.WaitForAsync(status => status.Revision > before + 20);
            await redis.KillAsync();
            await cluster.WaitForAsync(status => status.State is MirrorState.Unreachable);
            await redis.StartAgainAsync();
            await enough.CancelAsync();
            await writing;
            await cluster.CaughtUpAsync();
        }

        var found = await cluster.CompareAsync();
        Assert.Equal((0, 0), (found.Repaired, found.Removed));
        Assert.Equal(1, cluster.Status().Resynchronisations);
        await cluster.Logs.WaitForAsync("resuming from revision");
    }

    [Fact]
    public async Task A_redis_that_comes_back_empty_is_filled_again()
    {
        await using var redis = await RedisServer.StartAsync();
        await using var cluster = await MirrorCluster.StartAsync(redis.Url);
        await cluster.PutAsync("a", "1");
        await cluster.CaughtUpAsync(); // The key alone may stand there before all do.

        await redis.KillAsync();
        await cluster.Logs.WaitForAsync("cannot be reached: ConnectionRefused");
        await redis.StartAgainAsync();

        await cluster.CaughtUpAsync();
        Assert.Equal("1", await redis.GetAsync("a"));
        await redis.AskAsync("FLUSHALL"); // The same without a restart.
        await redis.WaitForAsync("a", "1");
        Assert.Equal(3, (await cluster.CaughtUpAsync()).Resynchronisations);
    }

    [Fact]
    public async Task A_full_redis_keeps_what_it_has_until_there_is_room()
    {
        await using var redis = await RedisServer.StartAsync();
        await using var cluster = await MirrorCluster.StartAsync(redis.Url);
        await cluster.PutAsync("small", "1");
        await cluster.CaughtUpAsync();
        await redis.AskAsync("CONFIG", "SET", "maxmemory", "4mb");

        for (var i = 0; i < 8; i++)
        {
            await cluster.PutAsync($"large{i}", new string('x', 1_000_000));
        }

        var full = await cluster.WaitForAsync(status => status.State is MirrorState.Full);
        Assert.Contains("raise the server's maxmemory", full.Problem, StringComparison.Ordinal);
        Assert.Contains("Before Redis 7.4, deleting keys from the store", full.Problem, StringComparison.Ordinal);
        Assert.Equal("1", await redis.GetAsync("small"));
        Assert.NotNull(await redis.GetAsync("kvorum:mirror:revision")); // Still a whole picture, of an earlier moment.

        // What the cluster deletes makes room.
        await cluster.ProposeAsync(new DeleteRange("large"u8.ToArray(), "largf"u8.ToArray()), node: 1);
        await cluster.CaughtUpAsync();
        await redis.WaitForAsync("large0", null);

        await cluster.PutAsync("large", new string('y', 1_500_000));
        await cluster.PutAsync("larger", new string('y', 1_500_000));
        await cluster.PutAsync("largest", new string('y', 1_500_000));
        await redis.AskAsync("CONFIG", "SET", "maxmemory", "0");
        await cluster.CaughtUpAsync();
        Assert.Equal(1_500_000, (await redis.AskAsync("STRLEN", "largest")).Integer);
    }

    [Fact]
    public async Task A_redis_that_evicts_keys_when_it_is_full_is_warned_of()
    {
        await using var redis = await RedisServer.StartAsync("--maxmemory-policy", "allkeys-lru");
        await using var cluster = await MirrorCluster.StartAsync(redis.Url);
        await cluster.CaughtUpAsync();
        Assert.Null(cluster.Status().EvictionPolicy); // It is never full.

        await redis.AskAsync("CONFIG", "SET", "maxmemory", "100mb");
        await cluster.CompareAsync();

        Assert.Equal("allkeys-lru", cluster.Status().EvictionPolicy);
        await cluster.Logs.WaitForAsync("evicts keys when it is full (maxmemory-policy allkeys-lru)");
        await redis.AskAsync("CONFIG", "SET", "maxmemory-policy", "noeviction");
        await cluster.CompareAsync();
        Assert.Null(cluster.Status().EvictionPolicy);
    }

    [Fact]
    public async Task What_others_write_is_found_repaired_counted_and_named()
    {
        await using var redis = await RedisServer.StartAsync();
        await using var cluster = await MirrorCluster.StartAsync(redis.Url);
        foreach (var key in new[] { "changed", "deleted", "typed", "kept" })
        {
            await cluster.PutAsync(key, "right");
        }

        await cluster.CaughtUpAsync();
        await redis.AskAsync("SET", "changed", "wrong");
        await redis.AskAsync("DEL", "deleted", "typed");
        await redis.AskAsync("LPUSH", "typed", "a", "list");
        await redis.AskAsync("HSET", "foreign", "a", "hash");

        var found = await cluster.CompareAsync();

        Assert.Equal((4, 3, 1), (found.Keys, found.Repaired, found.Removed));
        foreach (var key in new[] { "changed", "deleted", "typed", "kept" })
        {
            Assert.Equal("right", await redis.GetAsync(key));
        }

        Assert.Equal(0, (await redis.AskAsync("EXISTS", "foreign")).Integer);
        await cluster.Logs.WaitForAsync("repaired 3 keys changed by another client");
        await cluster.Logs.WaitForAsync("removed 1 key created by another client, such as 'foreign'");
        found = await cluster.CompareAsync();
        Assert.Equal((0, 0), (found.Repaired, found.Removed));
        Assert.Equal((3, 1), (cluster.Status().Repaired, cluster.Status().Removed));
    }

    /// <summary>Larger than what is read of any answer: 16 MiB, and a million items.</summary>
    [Fact]
    public async Task Huge_values_that_others_write_are_replaced_like_small_ones()
    {
        await using var redis = await RedisServer.StartAsync();
        await using var cluster = await MirrorCluster.StartAsync($"{redis.Url}?lists=true");
        await cluster.PutAsync("text", "right");
        await cluster.PutAsync("empty", "");
        await cluster.PutAsync("gone", "");
        await cluster.PutAsync("pets", """["cat"]""");
        await cluster.CaughtUpAsync();
        await redis.AskAsync("SETRANGE", "text", "20000000", "x");
        await redis.AskAsync("SETRANGE", "empty", "20000000", "x");
        await redis.AskAsync("DEL", "gone");
        const string Push = "for i = 1, 1100000 do redis.call('RPUSH', KEYS[1], 'cat') end";
        await redis.AskAsync("EVAL", Push, "1", "pets");

        var found = await cluster.CompareAsync();

        Assert.Equal((4, 4, 0), (found.Keys, found.Repaired, found.Removed));
        Assert.Equal(("right", "", ""), (
            await redis.GetAsync("text"), await redis.GetAsync("empty"), await redis.GetAsync("gone")));
        Assert.Equal(1, (await redis.AskAsync("LLEN", "pets")).Integer);

        // Of an item's size nobody tells before it comes: then everything is written without a look.
        await redis.AskAsync("LSET", "pets", "0", new string('x', 20_000_000));
        await cluster.CompareAsync();
        await cluster.Logs.WaitForAsync("too large to be compared");
        Assert.Equal("cat", (await redis.AskAsync("LINDEX", "pets", "0")).Text);
    }

    [Fact]
    public async Task A_value_replaces_a_key_of_another_type()
    {
        await using var redis = await RedisServer.StartAsync();
        await using var cluster = await MirrorCluster.StartAsync(redis.Url);
        await cluster.CaughtUpAsync();
        await redis.AskAsync("LPUSH", "greeting", "a", "list");

        await cluster.PutAsync("greeting", "hello");

        await cluster.CaughtUpAsync();
        Assert.Equal("hello", await redis.GetAsync("greeting"));
    }

    [Fact]
    public async Task Data_that_no_mirror_wrote_is_not_deleted_unless_that_is_asked_for()
    {
        await using var redis = await RedisServer.StartAsync();
        await redis.AskAsync("SET", "precious", "1");
        await using (var cluster = await MirrorCluster.StartAsync(redis.Url))
        {
            await cluster.PutAsync("a", "1");
            var refused = await cluster.WaitForAsync(status => status.State is MirrorState.Refused);
            Assert.Contains("such as 'precious'", refused.Problem, StringComparison.Ordinal);
            Assert.Equal(1, (await redis.AskAsync("DBSIZE")).Integer);
        }

        await using (var cluster = await MirrorCluster.StartAsync($"{redis.Url}?takeover=true"))
        {
            await cluster.CaughtUpAsync();
            Assert.Null(await redis.GetAsync("precious"));
        }

        // Its notes are of another cluster now.
        await using (var cluster = await MirrorCluster.StartAsync(redis.Url))
        {
            var refused = await cluster.WaitForAsync(status => status.State is MirrorState.Refused);
            Assert.Matches("already mirrors to this location|the mirror of another cluster", refused.Problem);
        }
    }

    [Fact]
    public async Task Two_nodes_do_not_write_into_one_place()
    {
        await using var redis = await RedisServer.StartAsync();
        await using var cluster = await MirrorCluster.StartAsync(redis.Url, redis.Url);
        await cluster.Logs.WaitForAsync("already mirrors to this location. Give each node its own Redis server");
    }

    [Theory]
    [InlineData("redis://:wrong@127.0.0.1:{0}", "the user or the password in the URL is wrong")]
    [InlineData("redis://127.0.0.1:{0}", "Redis requires a password, and the URL has none")]
    [InlineData("redis://:right@127.0.0.1:{0}/99", "DB index is out of range")]
    public async Task A_redis_that_refuses_is_named_with_the_reason(string url, string reason)
    {
        await using var redis = await RedisServer.StartAsync("--requirepass", "right");
        await using var cluster = await MirrorCluster.StartAsync(
            string.Format(CultureInfo.InvariantCulture, url, redis.Port));
        var refused = await cluster.WaitForAsync(status => status.State is MirrorState.Refused);
        Assert.Contains(reason, refused.Problem, StringComparison.Ordinal);
        await cluster.PutAsync("a", "1"); // The node does not mind.
    }

    [Fact]
    public async Task A_port_where_something_else_listens_is_called_no_redis()
    {
        await using var other = await MirrorCluster.StartAsync("redis://127.0.0.1:1");
        await other.WaitForAsync(status => status.State is MirrorState.Unreachable);

        await using var cluster = await MirrorCluster.StartAsync(
            string.Create(CultureInfo.InvariantCulture, $"redis://127.0.0.1:{other.ClientPort(1)}"));

        var refused = await cluster.WaitForAsync(status => status.State is MirrorState.Refused);
        Assert.Contains("not a Redis server", refused.Problem, StringComparison.Ordinal);
    }

    [Fact]
    public async Task A_redis_that_hangs_does_not_slow_the_cluster_and_catches_up()
    {
        await using var redis = await RedisServer.StartAsync();
        await using var cluster = await MirrorCluster.StartAsync(redis.Url);
        await cluster.CaughtUpAsync();
        await redis.SignalAsync("STOP");
        try
        {
            for (var i = 0; i < 3_000; i++)
            {
                await cluster.PutAsync($"key{i}", "value"); // More than a watcher's queue holds.
            }
        }
        finally
        {
            await redis.SignalAsync("CONT");
        }

        await cluster.CaughtUpAsync();
        Assert.Equal(3_000, (await cluster.CompareAsync()).Keys);
        Assert.Equal("value", await redis.GetAsync("key2999"));
    }

    [Fact]
    public async Task A_mirror_whose_history_is_compacted_is_written_anew()
    {
        await using var redis = await RedisServer.StartAsync(Durable);
        await using var cluster = await MirrorCluster.StartAsync(redis.Url);
        await cluster.PutAsync("gone", "1");
        await cluster.CaughtUpAsync();

        await redis.KillAsync();
        await cluster.DeleteAsync("gone");
        await cluster.PutAsync("new", "2");
        await cluster.PutAsync("new", "3");
        await cluster.ProposeAsync(new Compact(5), node: 1);
        await redis.StartAgainAsync();

        await redis.WaitForAsync("new", "3");
        Assert.Equal(2, (await cluster.CaughtUpAsync()).Resynchronisations);
        Assert.Null(await redis.GetAsync("gone"));
    }

    private static async Task WriteUntilAsync(MirrorCluster cluster, int round, CancellationToken enough)
    {
        for (var i = 0; !enough.IsCancellationRequested; i++)
        {
            await cluster.PutAsync($"round{round}-{i % 100}", i.ToString(CultureInfo.InvariantCulture));
            if (i % 7 == 0)
            {
                await cluster.DeleteAsync($"round{round}-{i % 50}");
            }
        }
    }
}
