using System.Collections.Concurrent;
using System.Diagnostics;
using System.Net;
using System.Text.Json.Nodes;

namespace Kvorum.Benchmarks;

/// <summary><c>tenants [rounds] [seconds to fill] [resources] [niceness]</c>: one user floods another.</summary>
/// <remarks>
/// For each resource, two new nodes have the heap limit of a 256 MiB container, and a <see cref="TenantFlood"/> loads
/// one of them. Another user calls them by turns, and the flood is paused during the quiet node's turns.
/// Exits with 1 if a request of that user fails, or if its 99th percentile more than doubles.
/// </remarks>
internal sealed class TenantsScenario(Process flood, TenantCaller[] callers)
{
    private const int Quiet = 0, Flooded = 1, Callers = 4, Cycle = 50;
    private const string Prefix = "calm/";

    private static readonly TimeSpan Settling = TimeSpan.FromMilliseconds(200), Turn = TimeSpan.FromSeconds(1);
    private static readonly byte[] Value = new byte[256];

    private readonly ConcurrentQueue<string> _failures = [];

    public static async Task<int> RunAsync(Arguments arguments)
    {
        var resources = arguments.Text(2, string.Join(',', TenantFlood.All.Keys)).Split(',');
        if (resources.Except(TenantFlood.All.Keys).FirstOrDefault() is { } unknown)
        {
            throw new UsageException($"Expected any of {string.Join(',', TenantFlood.All.Keys)}, found '{unknown}'.");
        }

        Console.WriteLine("| flood | its attempts accepted | refused | other user's requests | failed "
            + "| p99 in µs, quiet | flooded | ratio |");
        Console.WriteLine("| --- | ---: | ---: | ---: | ---: | ---: | ---: | ---: |");
        var isFair = true;
        foreach (var resource in resources)
        {
            isFair &= await MeasureAsync(resource, arguments);
        }

        return isFair ? 0 : 1;
    }

    private static async Task<bool> MeasureAsync(string resource, Arguments arguments)
    {
        using var workspace = new Workspace("tenants");
        workspace.Variables["DOTNET_GCHeapHardLimit"] = "0xC000000";
        StoreNode[] nodes = [StartNode(workspace, resource), StartNode(workspace, resource)];
        workspace.Variables.Clear();
        using TenantCaller quiet = Connect(nodes[Quiet]), flooded = Connect(nodes[Flooded]);

        // The generator's own CPU time is not the node's unfairness, so by default it has the lowest priority.
        var scenario = new TenantsScenario(
            workspace.Start(
                "nice",
                $"-n {arguments.Count(3, 19)} dotnet \"{typeof(TenantFlood).Assembly.Location}\" tenant-flood "
                    + $"{resource} {new Uri(nodes[Flooded].Url).Port} {nodes[Flooded].LogIn("noisy")}",
                readsOutput: true),
            [quiet, flooded]);
        return await scenario.CompareAsync(resource, arguments.Count(0, 6), arguments.Seconds(1, 12));

        static TenantCaller Connect(StoreNode node) => new(node.Url, node.LogIn("calm"), HttpVersion.Version11);
    }

    private static StoreNode StartNode(Workspace workspace, string resource)
    {
        var node = workspace.StartCluster(Programs.Built, 1, "--bcrypt-cost 4")[0];
        node.WaitUntilHealthy();
        node.AddUser("calm", Prefix);
        node.AddUser("noisy", TenantFlood.Prefix);
        if (resource is "history" or "values" or "memory")
        {
            node.SetQuota($"prefixes?prefix={TenantFlood.Prefix}", """{"bytes":8388608}""");
        }

        var count = resource is "apply" ? TenantFlood.RangeKeys
            : resource is "tombstones" ? TenantFlood.DeletedKeys
            : 0;
        foreach (var keys in Enumerable.Range(0, count).Chunk(125))
        {
            var puts = keys.Select(key =>
                $$$"""{"request_put":{"key":"{{{TenantSetup.Base64($"{TenantFlood.Prefix}range/{key}")}}}"}}""");
            Http.Post($"{node.Url}/v3/kv/txn", $$"""{"success":[{{string.Join(',', puts)}}]}""");
        }

        if (resource is "tombstones")
        {
            Http.Post($"{node.Url}/v3/kv/deleterange", TenantFlood.WholeRange);
        }

        Http.Post($"{node.Url}/v3/lease/grant", $$"""{"ID":{{TenantFlood.Lease}},"TTL":3600}""");
        node.EnableAuth();
        return node;
    }

    /// <summary>Over HTTP/1.1 the end of a watch closes its connection, so the next request opens one.</summary>
    private static async Task CallAsync(TenantCaller caller, string key, int step)
    {
        if (step == Cycle - 1)
        {
            (await caller.WatchAsync($"{Prefix}watched", 1)).Stream.Dispose();
        }
        else if (step == Cycle / 2)
        {
            var lease = JsonNode.Parse(await caller.PostAsync("lease/grant", """{"TTL":60}"""))?["ID"];
            await caller.PostAsync("lease/revoke", $$"""{"ID":"{{lease}}"}""");
        }
        else
        {
            await (step % 2 == 0 ? caller.PutAsync(key, Value, isRetryable: true) : caller.GetAsync(key));
        }
    }

    private async Task<bool> CompareAsync(string resource, int rounds, TimeSpan fillTime)
    {
        var clock = Stopwatch.StartNew();
        while ((await CountAsync()).Refused == 0 && clock.Elapsed < fillTime)
        {
            await Task.Delay(200);
        }

        List<double>[] latencies = [[], []];
        for (var turn = 0; turn < 2 * (rounds + 1); turn++)
        {
            var measured = await TurnAsync(turn % 2);
            latencies[turn % 2].AddRange(turn < 2 ? [] : measured); // The first round warms up.
        }

        var (accepted, refused) = await CountAsync();
        var (quiet, flooded) = (latencies[Quiet].Percentile(99), latencies[Flooded].Percentile(99));
        Console.WriteLine($"| {resource} | {accepted:N0} | {refused:N0} | {latencies[Flooded].Count:N0} "
            + $"| {_failures.Count:N0} | {quiet:N0} | {flooded:N0} | {flooded / quiet:F2} |");
        _failures.Distinct().Take(3).ToList().ForEach(Console.Error.WriteLine);
        return accepted == 0
            ? throw new InvalidOperationException($"The node accepted nothing of the flood of {resource}.")
            : _failures.IsEmpty && flooded <= 2 * quiet;
    }

    private async Task<(long Accepted, long Refused)> CountAsync()
    {
        await flood.StandardInput.WriteLineAsync();
        return (await flood.StandardOutput.ReadLineAsync())?.Split(' ') is [var accepted, var refused]
            ? (long.Parse(accepted, null), long.Parse(refused, null))
            : throw new IOException("The flood has ended.");
    }

    /// <returns>Microseconds of the requests that began after the settling time. Failures count throughout.</returns>
    private async Task<double[]> TurnAsync(int side)
    {
        flood.SetPaused(side == Quiet);
        var (clock, latencies) = (Stopwatch.StartNew(), new ConcurrentBag<double>());
        await Task.WhenAll(Enumerable.Range(0, Callers).Select(async caller =>
        {
            for (var step = 0; clock.Elapsed is var began && began < Settling + Turn; step++)
            {
                try
                {
                    await CallAsync(callers[side], $"{Prefix}{caller}", step % Cycle);
                }
                catch (Exception e) when (e is HttpRequestException or IOException)
                {
                    _failures.Enqueue(e.Message);
                }

                if (began >= Settling)
                {
                    latencies.Add((clock.Elapsed - began).TotalMicroseconds);
                }

                await Task.Delay(2);
            }
        }));
        return [.. latencies];
    }
}
