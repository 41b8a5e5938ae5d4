using System.Buffers;
using System.Diagnostics;
using System.Net;
using Kvorum.Client;
using Kvorum.Protocol.Grpc;
using V3 = Kvorum.Protocol.Etcd;

namespace Kvorum.Benchmarks;

/// <summary><c>leases [leases] [seconds to live]</c>: whether one stream can keep many leases alive.</summary>
/// <remarks>
/// Renews every lease three times per time to live, through a follower of three nodes. Each phase lasts two times to
/// live: undisturbed, with syncs 10 ms slower, and with those and the leader killed during a round of renewals. Then
/// the renewals stop and the leases must expire. Exits with 1 if a lease was lost or outlived twice its time.
/// </remarks>
internal sealed class LeasesScenario(StoreNode[] nodes, KvorumClient client, long[] ids, TimeSpan ttl)
{
    public static async Task<int> RunAsync(Arguments arguments)
    {
        var (ids, ttl) = (new long[arguments.Count(0, 25_000)], arguments.Seconds(1, 30));
        using var workspace = new Workspace("leases");
        var nodes = workspace.StartCluster(Programs.Built, 3, "--lab true");
        using var client = new KvorumClient(StoreNode.Endpoints(nodes));
        var scenario = new LeasesScenario(nodes, client, ids, ttl);
        await client.ListLeasesAsync(new CallOptions { Timeout = TimeSpan.FromMinutes(1) });
        await Parallel.ForAsync(0, ids.Length, new ParallelOptions { MaxDegreeOfParallelism = 256 },
            async (i, cancel) => ids[i] = await client.GrantFixedLeaseAsync(ttl, cancellationToken: cancel));

        Console.WriteLine($"| {ids.Length:N0} leases of {ttl.TotalSeconds} s | lost | median round | slowest round |");
        Console.WriteLine("| --- | ---: | ---: | ---: |");
        await scenario.PhaseAsync("undisturbed", killsLeader: false);
        await Task.WhenAll(nodes.Select(node => Task.Run(
            () => Programs.Run(Programs.Built, $"lab slow-disk {node.Name} 10ms --endpoints {node.Url}"))));
        await scenario.PhaseAsync("10 ms syncs", killsLeader: false);
        var lost = await scenario.PhaseAsync("10 ms syncs, leader killed", killsLeader: true);

        var idle = Stopwatch.StartNew();
        int left;
        while ((left = (await client.ListLeasesAsync()).Count) > 0 && idle.Elapsed < 2 * ttl)
        {
            await Task.Delay(500);
        }

        Console.WriteLine($"\n{left:N0} leases are left {idle.Elapsed.TotalSeconds:F1} s after the last renewal.");
        return lost + left == 0 ? 0 : 1;
    }

    private async Task<int> PhaseAsync(string name, bool killsLeader)
    {
        var leader = Http.IndexOfLeader(nodes.Select(node => node.Url));
        var rounds = new List<long>();
        using var timer = new PeriodicTimer(ttl / 3);
        do
        {
            var round = Stopwatch.StartNew();
            await RenewAllAsync(
                nodes[(leader + 1) % nodes.Length], killsLeader && rounds.Count == 1 ? nodes[leader].Process : null);
            rounds.Add(round.ElapsedMilliseconds);
        }
        while (rounds.Count < 7 && await timer.WaitForNextTickAsync());

        rounds.Sort();
        var lost = ids.Length - (await client.ListLeasesAsync()).Count;
        Console.WriteLine($"| {name} | {lost:N0} | {rounds[rounds.Count / 2]:N0} ms | {rounds[^1]:N0} ms |");
        return lost;
    }

    /// <summary>One round on one stream. The victim is killed at the first response.</summary>
    private async Task RenewAllAsync(StoreNode node, Process? victim)
    {
        using var request = new HttpRequestMessage(HttpMethod.Post, $"{node.Url}/etcdserverpb.Lease/LeaseKeepAlive")
        {
            Version = HttpVersion.Version20,
            VersionPolicy = HttpVersionPolicy.RequestVersionExact,
            Content = new Renewals(ids) { Headers = { ContentType = new(GrpcText.ContentType) } },
        };
        using var response = await Http.Client.SendAsync(request, HttpCompletionOption.ResponseHeadersRead);
        victim?.Kill();
        await response.Content.CopyToAsync(Stream.Null);
        if (!response.TrailingHeaders.TryGetValues("grpc-status", out var status) || status.First() != "0")
        {
            Console.Error.WriteLine($"A round of renewals failed: {response.Headers}{response.TrailingHeaders}");
        }
    }
}

/// <summary>Unlike the framework's own content types, this one is sent while the responses are read.</summary>
internal sealed class Renewals(long[] ids) : HttpContent
{
    protected override Task SerializeToStreamAsync(Stream stream, TransportContext? context)
    {
        var frames = new ArrayBufferWriter<byte>();
        Array.ForEach(ids, id => GrpcFraming.Write(frames, new V3.LeaseKeepAliveRequest { ID = id }));
        return stream.WriteAsync(frames.WrittenMemory).AsTask();
    }

    protected override bool TryComputeLength(out long length)
    {
        length = 0;
        return false;
    }
}
