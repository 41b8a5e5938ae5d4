namespace Kvorum.ServiceDiscovery.Tests;

/// <summary>Three instances, each a process, under calls that are never retried.</summary>
[Trait("Campaign", "sample")]
public sealed class RestartTests : IDisposable
{
    private const int TtlSeconds = 3;

    private InstanceProcess[] _instances = [];

    [Fact]
    public Task No_call_fails_through_a_rolling_restart_a_killed_leader_and_a_lost_quorum() =>
        Cluster.RunAsync(3, async cluster =>
        {
            var endpoints = SharedNode.EndpointsOf(cluster.Nodes.Select(node => node.ClientUrl));
            using var client = new KvorumClient(endpoints);
            await cluster.SettledAsync();
            StartInstances(_ => [$"Cluster={endpoints}", $"Entry:Ttl=00:00:0{TtlSeconds}"]);
            await using var traffic = await Traffic.StartAsync(endpoints, _instances);
            await RestartEachAsync(traffic);

            await cluster.KillLeaderAndWriteAsync("after", "the leader");
            await traffic.ReachesAsync(_instances);

            var leases = (await client.EntriesAsync("orders")).Select(entry => entry.LeaseId).ToArray();
            var second = await cluster.LeaderAsync();
            second.Kill();
            await Task.Delay(TimeSpan.FromSeconds(3 * TtlSeconds)); // The length of the outage.
            await traffic.ReachesAsync(_instances);
            second.Start();
            await cluster.LeaderAsync();
            await Wait.UntilAsync("three entries with new leases", Wait.Usual, async () =>
                (await client.EntriesAsync("orders")).Select(entry => entry.LeaseId).Except(leases).Count() == 3);
            await traffic.ReachesAsync(_instances);

            _instances[0].Process.Kill();
            await traffic.Gateway.ResolvesAsync("http://orders", _instances[1].Url, _instances[2].Url);
            await traffic.Gateway.ProxiesAsync(_instances[1].Url, _instances[2].Url);
        });

    [Fact]
    public async Task No_call_fails_through_a_rolling_restart_of_instances_that_embed_the_nodes()
    {
        ClusterLimitAttribute.Enter();
        using var folder = new TemporaryDirectory();
        var port = FreePorts.Block(6);
        var numbers = Enumerable.Range(0, 3).ToArray();
        StartInstances(n =>
        [
            $"IsNodeFirst={n % 2 == 0}", $"Node:Name=n{n}", $"Node:DataPath={folder.At($"n{n}")}",
            $"Node:ClientUrls:0={Entries.Url(port + n)}",
            .. numbers.Select(member => $"Node:Members:n{member}={Entries.Url(port + 3 + member)}"),
        ]);
        var urls = numbers.Select(n => Entries.Url(port + n)).ToArray();
        try
        {
            await Settled.WaitAsync(urls);
            await using var traffic = await Traffic.StartAsync(SharedNode.EndpointsOf(urls), _instances);

            await RestartEachAsync(traffic);
        }
        finally
        {
            Array.ForEach(_instances, instance => instance.Process.Kill()); // Before their folder is deleted.
        }
    }

    public void Dispose() => Array.ForEach(_instances, instance => instance.Dispose());

    private void StartInstances(Func<int, string[]> settings) =>
        _instances = [.. Enumerable.Range(0, 3).Select(n => new InstanceProcess(settings(n)).Start())];

    private async Task RestartEachAsync(Traffic traffic)
    {
        foreach (var instance in _instances)
        {
            await instance.StopAsync();
            instance.Start();
            await traffic.ReachesAsync(_instances);
        }
    }
}
