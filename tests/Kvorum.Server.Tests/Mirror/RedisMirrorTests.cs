using Kvorum.Kv;
using Kvorum.Server.Mirror;
using Kvorum.Server.Tests.Peers;
using Kvorum.Server.Tests.Rest;
using Microsoft.Extensions.Logging.Abstractions;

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
            "unused", NullLogger.Instance, TimeProvider.System);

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

    /// <summary>A mirror that runs until it is disposed.</summary>
    private sealed class Running : IDisposable
    {
        private readonly CancellationTokenSource _stop = new();
        private readonly RedisMirror _mirror;
        private readonly Task _run;

        public Running(RedisServer redis, MachineKvorum kvorum)
        {
            _mirror = new RedisMirror(
                MirrorTarget.Parse(redis.Url), kvorum, TimeSpan.FromMinutes(10), static () => CancellationToken.None,
                redis.DataPath, NullLogger.Instance, TimeProvider.System);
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
