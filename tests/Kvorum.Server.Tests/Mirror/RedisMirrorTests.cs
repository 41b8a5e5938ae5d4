using Kvorum.Kv;
using Kvorum.Server.Mirror;
using Kvorum.Server.Tests.Peers;
using Kvorum.Server.Tests.Rest;
using Microsoft.Extensions.Logging.Abstractions;
using Microsoft.Extensions.Time.Testing;

namespace Kvorum.Server.Tests.Mirror;

/// <summary>A mirror beside its node.</summary>
public sealed class RedisMirrorTests
{
    /// <summary>The server waits for it before it hands over and closes.</summary>
    [Fact]
    public async Task Whatever_breaks_while_the_server_stops_does_not_reach_it()
    {
        using var kvorum = new MachineKvorum();
        using var stop = new CancellationTokenSource();
        var mirror = new RedisMirror(
            MirrorTarget.Parse("redis://127.0.0.1:1"), kvorum, TimeSpan.FromMinutes(10), BreakAtStop,
            static () => false, "unused", NullLogger.Instance, TimeProvider.System);

        await mirror.RunAsync(stop.Token);

        CancellationToken BreakAtStop()
        {
            stop.Cancel();
            throw new InvalidOperationException("The node is closed.");
        }
    }

    [Fact]
    [Trait("Campaign", "sample")]
    public async Task A_cluster_that_was_created_again_does_not_continue_the_former_mirror()
    {
        await using var redis = await RedisServer.StartAsync();
        foreach (var key in new[] { "former", "present" })
        {
            using var kvorum = new MachineKvorum();
            var put = new Put(System.Text.Encoding.UTF8.GetBytes(key), "1"u8.ToArray());
            await kvorum.ProposeAsync(put, TimeSpan.Zero, CancellationToken.None);
            using (var mirror = new Running(redis, kvorum))
            {
                await mirror.UntilAsync(status => status.Revision == kvorum.Revision);
            }

            File.Delete(Path.Combine(redis.DataPath, "mirror")); // As with a new data directory.
        }

        Assert.Equal((null, "1"), (await redis.GetAsync("former"), await redis.GetAsync("present")));
    }

    /// <summary>The node keeps no recent events here: what is missing is read from the store's history.</summary>
    [Fact]
    [Trait("Campaign", "sample")]
    public async Task A_mirror_that_would_never_catch_up_writes_all_keys_anew()
    {
        await using var redis = await RedisServer.StartAsync("--appendonly", "yes", "--appendfsync", "always");
        using var kvorum = new MachineKvorum();
        await WriteAsync(1);
        using (var first = new Running(redis, kvorum))
        {
            await first.UntilAsync(status => status.Revision == kvorum.Revision);
        }

        await WriteAsync(40);
        var floods = 0;
        kvorum.BeforeRevision = () =>
        {
            if (floods++ < 10)
            {
                WriteAsync(20).GetAwaiter().GetResult(); // More than is read at once.
            }
        };
        using var second = new Running(redis, kvorum);
        var status = await second.UntilAsync(status => status.Resynchronisations > 0);
        Assert.Equal(1, status.Failures);

        async Task WriteAsync(int mebibytes)
        {
            for (var i = 0; i < mebibytes; i++)
            {
                await kvorum.ProposeAsync(
                    new Put("key"u8.ToArray(), new byte[1 << 20]), TimeSpan.Zero, CancellationToken.None);
            }
        }
    }

    [Fact]
    [Trait("Campaign", "sample")]
    public async Task With_authentication_it_leaves_an_open_redis_and_returns_to_a_closed_one()
    {
        const string Rights = "+ping +select +info +scan +watch +multi +exec +get +mget +set +mset +del";
        await using var redis = await RedisServer.StartAsync();
        await redis.AskAsync($"ACL SETUSER mirror on >secret ~app:* {Rights}".Split(' '));
        await redis.AskAsync("SET", "other", "kept");
        using var kvorum = new MachineKvorum();
        await PutAsync(kvorum, "card");
        var needsLogin = false;
        var url = $"redis://mirror:secret@127.0.0.1:{redis.Port}?prefix=app:";
        using var mirror = new Running(redis, kvorum, url, () => Volatile.Read(ref needsLogin));
        await redis.WaitForAsync("app:card", "1");

        Volatile.Write(ref needsLogin, true);
        await PutAsync(kvorum, "later");
        var paused = await mirror.UntilAsync(status => status.State is MirrorState.Refused);

        Assert.Contains("public=true", paused.Problem, StringComparison.Ordinal);
        Assert.Equal("other", Assert.Single((await redis.AskAsync("KEYS", "*")).Items).Text);
        await redis.AskAsync("ACL", "SETUSER", "default", "-@all", "+exists");
        await mirror.UntilAsync(status => status.Revision == kvorum.Revision);
        Assert.Equal(2, (await redis.AskAsync("EXISTS", "app:card", "app:later")).Integer);
    }

    [Fact]
    [Trait("Campaign", "sample")]
    public async Task With_authentication_it_deletes_no_foreign_key_and_fills_a_public_redis()
    {
        await using var redis = await RedisServer.StartAsync();
        await redis.AskAsync("SET", "other", "kept");
        using var kvorum = new MachineKvorum();
        await PutAsync(kvorum, "card");
        foreach (var options in (string[])["", "?takeover=true"])
        {
            using var mirror = new Running(redis, kvorum, redis.Url + options, () => true);
            await mirror.UntilAsync(status => status.State is MirrorState.Refused);
            Assert.Equal("other", Assert.Single((await redis.AskAsync("KEYS", "*")).Items).Text);
        }

        using (new Running(redis, kvorum, $"{redis.Url}?prefix=app:&public=true", () => true))
        {
            await redis.WaitForAsync("app:card", "1");
        }

        // The mirror of a former cluster holds the same secrets.
        var owner = System.Text.Encoding.UTF8.GetString(new MirrorKeys("app:").Cluster);
        Assert.NotNull(await redis.GetAsync(owner));
        await redis.AskAsync("SET", owner, "0123456789abcdef");
        using var restarted = new Running(redis, kvorum, $"{redis.Url}?prefix=app:&takeover=true", () => true);
        await redis.WaitForAsync("app:card", null);
    }

    [Fact]
    [Trait("Campaign", "sample")]
    public async Task Any_read_that_redis_serves_without_credentials_counts_within_ten_seconds()
    {
        await using var redis = await RedisServer.StartAsync();
        var clock = new FakeTimeProvider();
        var exposure = new MirrorExposure(MirrorTarget.Parse($"{redis.Url}?prefix=app:"), () => true, clock);
        (string Rules, bool IsExposed)[] steps =
        [
            ("", false), ("+get ~other:*", false), ("+scan ~other:*", true), ("+mget ~app:*", true), ("+set ~*", false),
            ("+get ~*", true), ("+getex ~*", true), ("+@admin", true), ("resetpass >secret +get ~*", false),
        ];
        foreach (var (rules, isExposed) in steps)
        {
            var command = $"ACL SETUSER default resetkeys -@all +acl|setuser {rules}";
            await redis.AskAsync(command.TrimEnd().Split(' '));
            clock.Advance(MirrorLimits.ExposureInterval);
            Assert.True(isExposed == await exposure.IsExposedAsync(TestContext.Current.CancellationToken), rules);
        }
    }

    private static async Task PutAsync(MachineKvorum kvorum, string key) => await kvorum.ProposeAsync(
        new Put(System.Text.Encoding.UTF8.GetBytes(key), "1"u8.ToArray()), TimeSpan.Zero, CancellationToken.None);

    /// <summary>A mirror that runs until it is disposed.</summary>
    private sealed class Running : IDisposable
    {
        private readonly CancellationTokenSource _stop = new();
        private readonly RedisMirror _mirror;
        private readonly Task _run;

        public Running(RedisServer redis, MachineKvorum kvorum, string? url = null, Func<bool?>? needsLogin = null)
        {
            _mirror = new RedisMirror(
                MirrorTarget.Parse(url ?? redis.Url), kvorum, TimeSpan.FromMinutes(10),
                static () => CancellationToken.None, needsLogin ?? (static () => false), redis.DataPath,
                NullLogger.Instance, TimeProvider.System);
            _run = Task.Run(() => _mirror.RunAsync(_stop.Token));
        }

        public async Task<MirrorStatus> UntilAsync(Func<MirrorStatus, bool> isSo)
        {
            var asked = TimeProvider.System.GetTimestamp();
            while (!isSo(_mirror.Publisher.Current))
            {
                var isInTime = TimeProvider.System.GetElapsedTime(asked) < 2 * TestNode.Patience;
                Assert.True(isInTime, $"It is {_mirror.Publisher.Current}.");
                await Task.Delay(10, TestContext.Current.CancellationToken);
            }

            return _mirror.Publisher.Current;
        }

        public void Dispose()
        {
            _stop.Cancel();
            _run.Wait();
            _stop.Dispose();
        }
    }
}
