namespace Kvorum.SystemTests;

[Collection(nameof(KillTests))] // etcdctl misses its own rate if other tests take its CPU time.
public sealed class CheckPerfTests
{
    /// <summary>
    /// That it runs and keeps its pace; how slow the slowest of 9,000 requests may be is no matter for a shared
    /// machine.
    /// </summary>
    [Fact]
    [Trait("Campaign", "long")]
    public async Task Etcdctl_check_perf_passes_its_throughput_check()
    {
        EtcdCtl.Require();
        await Cluster.RunAsync(3, async cluster =>
        {
            await cluster.LeaderAsync();
            using var check = EtcdCtl.Start(cluster, "check", "perf", "--load=s");
            await check.WaitForExitAsync(4 * Wait.Usual);
            Assert.Contains("PASS: Throughput is", check.Output, StringComparison.Ordinal);
        });
    }
}
