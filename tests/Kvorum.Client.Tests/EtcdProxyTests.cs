namespace Kvorum.Client.Tests;

/// <summary>Renewals through etcd's grpc-proxy, which responds only while the request stream is open.</summary>
[Collection(nameof(BusyPoolTests))]
[Trait("Campaign", "sample")]
public sealed class EtcdProxyTests
{
    private static readonly TimeSpan Ttl = TimeSpan.FromSeconds(6);

    [Fact]
    public Task Leases_are_renewed_on_request_on_a_timer_and_with_a_busy_pool() => Cluster.RunAsync(1, async cluster =>
    {
        await cluster.SettledAsync();
        using var directory = new TemporaryDirectory();
        var address = $"127.0.0.1:{FreePorts.Block(1)}";
        using var proxy = KvorumProcess.Start(
            EtcdProcess.Require(),
            [
                "grpc-proxy", "start", "--endpoints", cluster.Nodes[0].ClientUrl, "--listen-addr", address,
                "--advertise-client-url", address, "--data-dir", directory.Path,
            ],
            new Dictionary<string, string> { ["ETCD_UNSUPPORTED_ARCH"] = "arm64" });
        using var direct = ClusterFixture.Connect(cluster);
        var options = new KvorumClientOptions { Endpoints = [new($"http://{address}")], Timeout = Wait.Usual };
        using var client = new KvorumClient(options);
        var hour = TimeSpan.FromHours(1);
        var id = await direct.GrantFixedLeaseAsync(hour);

        Assert.Equal(hour, await client.RenewLeaseAsync(id));
        await direct.RevokeLeaseAsync(id);
        Assert.Null(await client.RenewLeaseAsync(id));

        var clock = new TestClock { HoldsTimers = true };
        using var timed = new KvorumClient(options with { Time = clock });
        await using var lease = await timed.GrantLeaseAsync(hour);
        clock.Advance(hour / 3);
        Assert.False(lease.TryRecordRenewal(clock.GetTimestamp(), ttlSeconds: 2400)); // The proxy's failed renewal.
        Assert.Equal(2400, lease.Left.TotalSeconds);
        (await clock.NextTimerAsync(hour / 3))();
        await Wait.UntilAsync("the renewal", Wait.Usual, () => lease.Left == hour);

        var leases = await Task.WhenAll(Enumerable.Range(0, 20).Select(_ => client.GrantLeaseAsync(Ttl)));
        using var lost = CancellationTokenSource.CreateLinkedTokenSource([.. leases.Select(one => one.Lost)]);
        BusyPoolTests.WhileThePoolIsBlocked(() => Assert.False(lost.Token.WaitHandle.WaitOne(1.4 * Ttl)));
        Assert.Equal(21, (await direct.ListLeasesAsync()).Count);
    });
}
