using System.Collections.Concurrent;
using Kvorum.Client;

namespace Kvorum.SystemTests;

/// <summary>Many clients with a watch and a lease each, on a node with the heap limit of a container.</summary>
[Trait("Campaign", "sample")]
[Collection(nameof(KillTests))] // Kestrel closes a connection whose frames it reads five seconds late.
public sealed class IdleClientTests
{
    private const int MiB = 1 << 20;
    private const string Lent = "kvorum_memory_lent_bytes";
    private const string Closed = "kvorum_memory_refusals_total{use=\"connections\"}";

    /// <summary>More than a connection and its streams cost, and more than its four puts take in buffers.</summary>
    private const int WriterBytesMax = 64 * 1024;

    private static CancellationToken Cancel => TestContext.Current.CancellationToken;

    /// <summary>KVORUM_LONG=1 asks for the full size.</summary>
    private static (int ContainerMiB, int Clients) Size =>
        Campaign.IsLong ? (1_024, 10_000) : (256, 1_500);

    [Theory]
    [InlineData("stop reading")]
    [InlineData("write at once")]
    [InlineData("the state grows")]
    public async Task The_node_serves_them_all_and_survives_when(string trouble)
    {
        var heapBytes = (long)Size.ContainerMiB * MiB * 3 / 4;
        using var cluster = Cluster.Start(
            1, new() { ["DOTNET_GCHeapHardLimit"] = $"0x{heapBytes:x}" }, IdleClient.NoPings);
        var node = await cluster.LeaderAsync();
        using var admin = new KvorumClient(
            new KvorumClientOptions { Endpoints = [new Uri(node.ClientUrl)], Timeout = Wait.Usual });
        List<IdleClient> clients = [];
        try
        {
            // The node has aged: it has little live data, and as much history as fits.
            for (var i = 0; i < heapBytes / 2 / MiB; i++)
            {
                await admin.PutAsync("aged", new string('v', MiB), cancellationToken: Cancel);
            }

            foreach (var batch in Enumerable.Range(0, Size.Clients).Chunk(50))
            {
                clients.AddRange(await Task.WhenAll(batch.Select(async _ => await IdleClient.ConnectAsync(
                    new Uri(node.ClientUrl), await admin.GrantFixedLeaseAsync(TimeSpan.FromHours(1), Cancel),
                    tls: null, Cancel))));
            }

            await admin.PutAsync(IdleClient.Key, "changed", cancellationToken: Cancel);
            await Task.WhenAll(clients.Select(client => client.ReadEventAsync(Cancel))).WaitAsync(Wait.Usual, Cancel);
            await Task.WhenAll(clients.Select(client => client.RenewAsync(Cancel))).WaitAsync(Wait.Usual, Cancel);
            Assert.Equal(0, await MetricAsync(node, Closed));

            await (trouble switch
            {
                "stop reading" => StopReadingAsync(node, admin),
                "write at once" => WriteAtOnceAsync(node, clients),
                _ => GrowStateAsync(node, admin, heapBytes),
            });

            await admin.PutAsync("last", "written", cancellationToken: Cancel);
            clients.ForEach(client => client.Dispose());
            await Wait.UntilAsync("their memory to return", Wait.Usual, async () => await MetricAsync(node, Lent) == 0);
            Assert.DoesNotContain("OutOfMemory", node.Log, StringComparison.Ordinal);
        }
        catch (Exception e)
        {
            throw new ClusterStoryException(e, cluster.Logs());
        }
        finally
        {
            clients.ForEach(client => client.Dispose());
        }
    }

    [Fact]
    public async Task A_full_node_survives_when_four_times_its_clients_connect_and_write_at_once()
    {
        using var cluster = Cluster.Start(1, new() { ["DOTNET_GCHeapHardLimit"] = "0xC000000" }, IdleClient.NoPings);
        var node = await cluster.LeaderAsync();
        var url = new Uri(node.ClientUrl);
        using var admin = new KvorumClient(new KvorumClientOptions { Endpoints = [url], Timeout = Wait.Usual });
        for (var i = 0; i < 88; i++)
        {
            await admin.PutAsync($"large/{i}", new string('v', MiB), cancellationToken: Cancel);
        }

        var lease = await admin.GrantFixedLeaseAsync(TimeSpan.FromHours(1), cancellationToken: Cancel);
        ConcurrentBag<IdleClient> clients = [];
        try
        {
            var burst = Task.WhenAll(Enumerable.Range(0, 2_800).Select(async _ =>
            {
                var client = await IdleClient.ConnectAsync(url, lease, tls: null, Cancel);
                clients.Add(client);
                await client.SendPutsAsync(count: 16, valueBytes: 100, Cancel);
                await client.RenewAsync(Cancel);
            }));
            await Task.WhenAny(burst).WaitAsync(4 * Wait.Usual, Cancel); // Most clients fail, because they are refused.
        }
        finally
        {
            clients.ToList().ForEach(client => client.Dispose());
        }

        Assert.False(node.Log.Contains("OutOfMemory", StringComparison.Ordinal), node.Log);
        await admin.PutAsync("last", "written", cancellationToken: Cancel);
        Assert.NotEmpty(clients);
        Assert.Contains("(resource 'connections')", node.Log, StringComparison.Ordinal);
    }

    /// <summary>Events too small for a reservation fill the kernel's buffers, and then the node's.</summary>
    private static async Task StopReadingAsync(ClusterNode node, KvorumClient admin)
    {
        for (var i = 0; i < 150; i++)
        {
            await admin.PutAsync(IdleClient.Key, new string('v', 1_500), cancellationToken: Cancel);
        }

        await Wait.UntilAsync("clients to be closed", Wait.Usual, async () => await MetricAsync(node, Closed) > 0);
    }

    private static async Task WriteAtOnceAsync(ClusterNode node, List<IdleClient> clients)
    {
        // A renewal that is answered, or a closed connection, shows that the node has read the puts.
        var writing = clients.Select(async client =>
        {
            await client.SendPutsAsync(count: 4, valueBytes: 8_000, Cancel);
            await client.RenewAsync(Cancel);
        }).ToArray();
        await Task.WhenAny(Task.WhenAll(writing)).WaitAsync(4 * Wait.Usual, Cancel);

        // Buffers up to half of the budget close no connection.
        var servedMin = await MetricAsync(node, "kvorum_memory_budget_bytes") / 2 / WriterBytesMax;
        Assert.InRange(writing.Count(task => task.IsCompletedSuccessfully), servedMin, clients.Count);

        // An overloaded node may also end a stream and keep its connection.
        var closed = writing.Count(task => task.Exception?.InnerException is { } error
            && !error.Message.StartsWith("The node ended stream", StringComparison.Ordinal));
        Assert.InRange(closed, 0, await MetricAsync(node, Closed));
    }

    private static async Task GrowStateAsync(ClusterNode node, KvorumClient admin, long heapBytes)
    {
        var value = new string('v', MiB);
        for (var i = 0; i < heapBytes / 32 * 15 / MiB; i++)
        {
            await admin.PutAsync($"large/{i}", value, cancellationToken: Cancel);
        }

        // The pool's reserve is an eighth of the budget.
        var budget = await MetricAsync(node, "kvorum_memory_budget_bytes");
        await Wait.UntilAsync("the clients to fit", Wait.Usual, async () => budget + await MetricAsync(node, Lent)
            <= await MetricAsync(node, "kvorum_memory_pool_limit_bytes{pool=\"connections\"}") + (budget / 8));
        Assert.NotEqual(0, await MetricAsync(node, Closed));
    }

    private static async Task<long> MetricAsync(ClusterNode node, string name)
    {
        var page = await Wait.ForAsync("the metrics", Wait.Usual, async () =>
            await node.SendAsync(HttpMethod.Get, "/metrics") is (200, var body) ? body : null);
        return long.Parse(page.Split($"\n{name} ")[1].Split('\n')[0], null);
    }
}
