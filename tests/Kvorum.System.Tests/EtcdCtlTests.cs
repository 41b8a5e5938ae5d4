namespace Kvorum.SystemTests;

/// <summary>etcd's own command line, at work when the leader is killed.</summary>
[Trait("Campaign", "sample")]
public sealed class EtcdCtlTests
{
    private const string Renewed = "keepalived with TTL(6)";

    [Fact]
    public async Task Reads_writes_and_watches_go_on_when_the_leader_is_killed()
    {
        EtcdCtl.Require();
        await Cluster.RunAsync(3, async cluster =>
        {
            var leader = await cluster.LeaderAsync();
            await EtcdCtl.RunAsync(cluster, "put", "k/1", "before");
            using var watch = EtcdCtl.Start(cluster, "watch", "k/", "--prefix", "--rev=1");
            await watch.WritesAsync("before");

            leader.Kill();
            await EtcdCtl.WritesAgainAsync(cluster);
            for (var i = 0; i < 6; i++)
            {
                Assert.Equal("OK", await EtcdCtl.RunAsync(cluster, "put", "k/2", $"after {i}"));
                Assert.Equal($"after {i}", await EtcdCtl.RunAsync(cluster, "get", "k/2", "--print-value-only"));
            }

            await watch.WritesAsync("after 5");
            var told = Enumerable.Range(0, 6).Select(i => $"PUT\nk/2\nafter {i}");
            Assert.Equal(string.Join('\n', told.Prepend("PUT\nk/1\nbefore")), watch.Output);
            Assert.Equal("1", await EtcdCtl.RunAsync(cluster, "del", "k/1"));
        });
    }

    [Fact]
    public async Task A_lease_is_kept_alive_and_an_election_goes_on_when_the_leader_is_killed()
    {
        EtcdCtl.Require();
        await Cluster.RunAsync(3, async cluster =>
        {
            var leader = await cluster.LeaderAsync();
            var lease = (await EtcdCtl.RunAsync(cluster, "lease", "grant", "6")).Split(' ')[1];
            await EtcdCtl.RunAsync(cluster, "put", "--lease", lease, "alive", "x");
            using var renewals = EtcdCtl.Start(cluster, "lease", "keep-alive", lease);
            await renewals.WritesAsync(Renewed);
            using var first = EtcdCtl.Start(cluster, "elect", "e", "first");
            await first.WritesAsync("first");
            using var second = EtcdCtl.Start(cluster, "elect", "e", "second");
            using var observer = EtcdCtl.Start(cluster, "elect", "-l", "e");
            await observer.WritesAsync("first");
            await TwoInQueueAsync(cluster, "e/"); // What is asked in the moment a leader dies may fail.

            leader.Kill();
            await renewals.WritesAsync(Renewed, renewals.Output.Split(Renewed).Length + 4); // Longer than it lives.
            Assert.Equal("x", await EtcdCtl.RunAsync(cluster, "get", "alive", "--print-value-only"));
            Assert.Equal("", second.Output);
            first.Signal(KvorumProcess.SigTerm);
            await second.WritesAsync("second");
            await observer.WritesAsync("second");
        });
    }

    [Fact]
    public async Task A_lock_is_held_and_handed_over_when_the_leader_is_killed()
    {
        EtcdCtl.Require();
        await Cluster.RunAsync(3, async cluster =>
        {
            var leader = await cluster.LeaderAsync();
            using var holder = EtcdCtl.Start(cluster, "lock", "m");
            await holder.WritesAsync("m/");
            using var waiter = EtcdCtl.Start(cluster, "lock", "m");
            await TwoInQueueAsync(cluster, "m/");

            leader.Kill();
            await EtcdCtl.WritesAgainAsync(cluster);
            Assert.Equal("", waiter.Output);
            holder.Signal(KvorumProcess.SigTerm);
            await waiter.WritesAsync("m/");
            await waiter.WritesAsync("\n"); // The key's empty value is a second line.
            Assert.Equal(waiter.Output, await EtcdCtl.RunAsync(cluster, "get", "m/", "--prefix", "--keys-only"));
        });
    }

    private static Task TwoInQueueAsync(Cluster cluster, string prefix) =>
        Wait.UntilAsync($"two keys under {prefix}", Wait.Usual, async () =>
            (await EtcdCtl.RunAsync(cluster, "get", prefix, "--prefix", "--keys-only")).Split(prefix).Length == 3);
}
