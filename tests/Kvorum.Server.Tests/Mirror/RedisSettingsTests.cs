using Kvorum.Server.Mirror;
using Kvorum.Server.Tests.Auth;
using Kvorum.Server.Tests.Peers;

namespace Kvorum.Server.Tests.Mirror;

/// <summary>Redis servers that evict keys, limit their clients, or run in cluster mode.</summary>
[Trait("Campaign", "sample")]
public sealed class RedisSettingsTests
{
    private const string DeleteNotes = "return redis.call('DEL', unpack(redis.call('KEYS', 'kvorum:mirror:*')))";

    [Theory]
    [InlineData("allkeys-lru")]
    [InlineData("allkeys-random")]
    public async Task A_mirror_larger_than_an_evicting_server_survives_a_reconnect_and_a_restart(string policy)
    {
        await using var redis = await RedisServer.StartAsync("--maxmemory", "5mb", "--maxmemory-policy", policy);
        await using var cluster = await MirrorCluster.StartAsync(redis.Url);
        for (var i = 0; i < 200; i++)
        {
            await cluster.PutAsync($"key{i}", new string('x', 100_000));
        }

        var failures = (await cluster.CaughtUpAsync()).Failures;
        Assert.InRange((await redis.AskAsync("DBSIZE")).Integer, 1, 100);
        await redis.AskAsync("CLIENT", "KILL", "TYPE", "normal");
        await cluster.WaitForAsync(status => status.Failures > failures && status.State is MirrorState.Following);

        await cluster.RestartAsync(1, async () =>
        {
            await redis.AskAsync("EVAL", DeleteNotes, "0");
            await redis.AskAsync("SET", "deleted meanwhile", "1");
        });

        Assert.Equal(0, (await cluster.CaughtUpAsync()).Failures);
        Assert.Null(await redis.GetAsync("deleted meanwhile"));

        await redis.AskAsync("EVAL", "redis.call('FLUSHALL') redis.call('SET', 'precious', '1')", "0");
        await RefusedAsync(cluster, "such as 'precious'");
    }

    [Fact]
    public async Task Lost_notes_come_back_but_do_not_make_foreign_keys_the_mirrors()
    {
        await using var redis = await RedisServer.StartAsync();
        await using var cluster = await MirrorCluster.StartAsync(redis.Url);
        await cluster.PutAsync("a", "1");
        await cluster.CaughtUpAsync();
        var id = await redis.GetAsync("kvorum:mirror:cluster");
        await redis.AskAsync("DEL", "kvorum:mirror:cluster");
        await redis.WaitForAsync("kvorum:mirror:cluster", id);

        await cluster.RestartAsync(1, () => redis.AskAsync("EVAL", DeleteNotes, "0"));
        await cluster.CaughtUpAsync();

        await redis.AskAsync("EVAL", "redis.call('FLUSHALL') redis.call('MSET', 'a', '2', 'precious', '1')", "0");
        await RefusedAsync(cluster, "such as 'precious'");
        Assert.Equal(("2", "1"), (await redis.GetAsync("a"), await redis.GetAsync("precious")));
    }

    [Fact]
    public async Task An_evicting_server_that_never_held_the_mirror_is_left_alone()
    {
        await using var redis = await RedisServer.StartAsync("--maxmemory", "3mb", "--maxmemory-policy", "allkeys-lru");
        for (var i = 0; i < 50; i++)
        {
            await redis.AskAsync("SETRANGE", $"cached{i}", "100000", "x");
        }

        await using var cluster = await MirrorCluster.StartAsync(redis.Url);
        await RefusedAsync(cluster, "such as 'cached");
    }

    [Fact]
    public async Task The_reason_for_which_redis_closes_the_connection_is_reported()
    {
        await using var redis = await RedisServer.StartAsync("--maxclients", "1", "--proto-max-bulk-len", "1mb");
        using var only = await RedisConnection.ConnectAsync(
            MirrorTarget.Parse(redis.Url), TestContext.Current.CancellationToken);
        await using var cluster = await MirrorCluster.StartAsync(redis.Url);
        await RefusedAsync(cluster, "Redis rejected the connection: ERR max number of clients reached");

        // Here Redis closes while the request is still being sent.
        RedisRequest[] large = [new("PING", new byte[16 << 20]), new("PING")];
        var error = await Assert.ThrowsAsync<MirrorException>(
            () => only.AskAsync(large, TestContext.Current.CancellationToken));
        Assert.Contains("invalid bulk length", error.Message, StringComparison.Ordinal);
        await cluster.CaughtUpAsync();
    }

    [Fact]
    public async Task Cluster_mode_is_explained_and_the_advice_works()
    {
        await using var redis = await RedisServer.StartAsync(
            "--cluster-enabled", "yes", "--cluster-port", $"{TestNode.FreePorts(1)[1]}");
        await redis.AskAsync("CLUSTER", "ADDSLOTSRANGE", "0", "16383");
        await using var cluster = await MirrorCluster.StartAsync(
            redis.Url + "?prefix={kvorum}:", redis.Url, redis.Url + "/1");

        await RefusedAsync(cluster, "a prefix with a hash tag such as ?prefix={kvorum}:", node: 2);
        await RefusedAsync(cluster, "needs database 0", node: 3);
        await cluster.PutAsync("a", "1");
        await cluster.CaughtUpAsync();
        Assert.Equal("1", await redis.GetAsync("{kvorum}:a"));
    }

    [Fact]
    public async Task A_foreign_key_is_shown_as_text_and_only_to_root()
    {
        await using var redis = await RedisServer.StartAsync();
        await redis.AskAsync("SET", $"session:\e[31mtoken123\n{new string('x', 5_000)}", "1");
        await using var cluster = await SecuredCluster.StartAsync(1, options =>
            options.With(new MirrorOptions { Url = redis.Url }));
        await cluster.Nodes.Logs.WaitForAsync(@"session:\u001b[31mtoken123\nxxx");

        var forRoot = $"{(await cluster.OkAsync(SecuredCluster.Root, "GET /"))?["status"]?["mirror"]?["problem"]}";
        Assert.Matches(@"^[ -~]*session:\\u001b\[31mtoken123[ -~]*takeover=true[ -~]*$", forRoot);
        Assert.DoesNotContain(cluster.Nodes.Logs.Messages, message => message.Contains('\e'));
        foreach (var path in new[] { "/", "/admin/status", "/metrics", "/readyz?verbose" })
        {
            var (_, page) = await cluster.AskAsync(SecuredCluster.Alice, $"GET {path}");
            Assert.DoesNotContain("token123", page, StringComparison.Ordinal);
        }
    }

    private static async Task RefusedAsync(MirrorCluster cluster, string reason, int node = 1)
    {
        var refused = await cluster.WaitForAsync(status => status.State is MirrorState.Refused, node);
        Assert.Contains(reason, refused.Problem, StringComparison.Ordinal);
    }
}
