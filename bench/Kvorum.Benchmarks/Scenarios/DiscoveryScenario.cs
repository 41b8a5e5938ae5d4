using System.Diagnostics;
using System.Diagnostics.Metrics;
using Kvorum.Client;
using Kvorum.TestSupport;
using Microsoft.AspNetCore.Builder;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Diagnostics.HealthChecks;

namespace Kvorum.Benchmarks;

/// <summary>
/// <c>discovery [changes] [stores]</c>: the delays, failed calls and costs of service discovery on three nodes. The
/// services and callers run in this process, with default options.
/// </summary>
internal sealed class DiscoveryScenario(StoreNode[] nodes, KvorumClient client, Action<string, double> report)
{
    private const int Services = 1_000;
    private const int Calls = 10_000;

    private static readonly TimeSpan Ttl = new ServiceRegistrationOptions().Ttl;

    private readonly string _endpoints = StoreNode.Endpoints(nodes);

    public static async Task<int> RunAsync(Arguments arguments)
    {
        var changes = arguments.Count(0, 200);
        var table = new ComparisonTable();
        foreach (var store in arguments.Names(1, [Programs.Etcd, "Kvorum"]))
        {
            using var workspace = new Workspace("discovery");
            var nodes = workspace.StartCluster(store == Programs.Etcd ? store : Programs.Built, 3);
            Failover.WaitForLeader(nodes);
            await using var client = new KvorumClient(StoreNode.Endpoints(nodes));
            var scenario = new DiscoveryScenario(nodes, client, (row, value) => table.Add(row, "", store, value));
            await scenario.MeasureDelaysAsync(changes);
            await scenario.MeasureRepairsAsync();
            await scenario.MeasureCostsAsync();
            await scenario.CountFailuresAsync();
        }

        Console.WriteLine(table);
        return 0;
    }

    private static string EntryOf(string authority) =>
        $$"""{"Op":0,"Addr":"{{authority}}","Metadata":null,"Urls":["http://{{authority}}"]}""";

    private async Task MeasureDelaysAsync(int changes)
    {
        await client.PutAsync("services/timed/standing", EntryOf("127.0.0.1:1"));
        foreach (var count in (int[])[1, 100])
        {
            var callers = Enumerable.Range(0, count).Select(_ => DiscoveryApp.Caller(_endpoints, ["timed"])).ToArray();
            await TimeChangesAsync(
                count == 1 ? "one caller" : $"the last of {count} callers", changes,
                instances => Task.WhenAll(callers.Select(caller => caller.ShowsAsync("timed", instances))));
            await Task.WhenAll(callers.Select(caller => caller.DisposeAsync().AsTask()));
        }

        await using var gateway = await DiscoveryApp.StartGatewayAsync(_endpoints, "timed");
        await TimeChangesAsync("YARP", changes, gateway.ProxiesAsync);
    }

    /// <summary>
    /// Times registrations and withdrawals in turn, from the start of the write, after 20 for warming up.
    /// </summary>
    private async Task TimeChangesAsync(string observer, int changes, Func<int, Task> shows)
    {
        const int Warming = 20;
        List<double> times = [];
        await shows(1);
        while (times.Count < Warming + changes)
        {
            var lease = new PutOptions { LeaseId = await client.GrantFixedLeaseAsync(Ttl) };
            times.Add(await TimeAsync(() => client.PutAsync("services/timed/new", EntryOf("127.0.0.1:2"), lease), 2));
            times.Add(await TimeAsync(() => client.RevokeLeaseAsync(lease.LeaseId.GetValueOrDefault()), 1));
        }

        report($"a change reaches {observer}: median, ms", times.Skip(Warming).Median());
        report($"a change reaches {observer}: 99th percentile, ms", times.Skip(Warming).Percentile(99));

        async Task<double> TimeAsync(Func<Task> write, int instances)
        {
            var clock = Stopwatch.StartNew();
            var writing = write();
            await shows(instances);
            var elapsed = clock.Elapsed.TotalMilliseconds;
            await writing;
            return elapsed;
        }
    }

    /// <summary>
    /// Each repair is timed three times in a row, so that the slowest includes the pause between attempts.
    /// </summary>
    private async Task MeasureRepairsAsync()
    {
        var status = HealthStatus.Healthy;
        using var link = new FrozenLink(nodes.Select(node => node.Url));
        await client.PutAsync("services/repaired/standing", EntryOf("127.0.0.1:1"));
        await using var caller = DiscoveryApp.Caller(_endpoints, ["repaired"]);
        await using var service = await DiscoveryApp.StartAsync($"{link.Url}", services => services
            .AddKvorumRegistration("repaired").AddHealthChecks().AddCheck("own", () => new(status), ["ready"]));
        var key = $"services/repaired/{new Uri(service.Urls.Single()).Authority}";
        await caller.ShowsAsync("repaired", 2);

        await TimeAsync("a deleted key", () => client.DeleteAsync(key));
        await TimeAsync("a revoked lease", async () =>
            await client.RevokeLeaseAsync((await client.GetAsync(key))?.LeaseId ?? 0));
        await TimeAsync("a check that passes again", async () =>
        {
            status = HealthStatus.Unhealthy;
            await caller.ShowsAsync("repaired", 1);
            status = HealthStatus.Healthy;
        });

        // The lease is new, so this is the longest time. The cluster cannot tell a cut link from a crash.
        var clock = Stopwatch.StartNew();
        link.Cut();
        await caller.ShowsAsync("repaired", 1);
        report("a crashed instance is gone after, s", clock.Elapsed.TotalSeconds);

        async Task TimeAsync(string fault, Func<Task> remove)
        {
            var slowest = 0.0;
            for (var round = 0; round < 3; round++)
            {
                await remove();
                var removed = Stopwatch.StartNew();
                while (await client.GetAsync(key) is null)
                {
                    await Task.Delay(10);
                }

                slowest = Math.Max(slowest, removed.Elapsed.TotalSeconds);
                await caller.ShowsAsync("repaired", 2);
            }

            report($"listed again after {fault}, s", slowest);
        }
    }

    private async Task MeasureCostsAsync()
    {
        await using var server = await DiscoveryApp.StartAsync(_endpoints, _ => { });
        var names = Enumerable.Range(0, Services).Select(n => $"service-{n}").ToArray();
        await Parallel.ForEachAsync(names, async (name, cancel) => await client.CommitAsync(
            new Transaction().Then(
                [.. Enumerable.Range(1, 3).Select(n => $"10.0.0.{n}:8080")
                    .Select(address => Step.Put($"services/{name}/{address}", EntryOf(address)))]),
            cancellationToken: cancel));
        await client.PutAsync("services/called/a", EntryOf(new Uri(server.Urls.Single()).Authority));

        var before = GC.GetTotalMemory(forceFullCollection: true);
        await using var caller = DiscoveryApp.Caller(_endpoints, [.. names, "called"]);
        await caller.ShowsAsync("called", 1);
        report($"a caller that lists {Services:N0} services of three instances: heap, MiB", Added());
        await Task.WhenAll(names.Select(name => caller.ShowsAsync(name, 3)));
        report("the same after resolving them all, MiB", Added());

        var requests = 0;
        using var meters = new MeterListener();
        meters.InstrumentPublished = (instrument, _) =>
        {
            if (instrument is { Meter.Name: "Kvorum.Client", Name: "db.client.operation.duration" })
            {
                meters.EnableMeasurementEvents(instrument);
            }
        };
        meters.SetMeasurementEventCallback<double>((_, _, _, _) => Interlocked.Increment(ref requests));
        meters.Start();
        var http = caller.GetRequiredService<HttpClient>();
        for (var call = 0; call < Calls; call++)
        {
            await http.GetStringAsync("http://called/");
        }

        await client.GetAsync("control"); // Shows that the listener counts requests.
        report(
            $"requests to the cluster during {Calls:N0} calls",
            requests > 0 ? requests - 1 : throw new InvalidOperationException("No request was counted."));

        double Added() => (GC.GetTotalMemory(forceFullCollection: true) - before) / (double)(1 << 20);
    }

    private async Task CountFailuresAsync()
    {
        Task<WebApplication> StartAsync() =>
            DiscoveryApp.StartAsync(_endpoints, services => services.AddKvorumRegistration("orders"));
        var instances = await Task.WhenAll(StartAsync(), StartAsync(), StartAsync());
        await using var caller = DiscoveryApp.Caller(_endpoints, ["orders"]);
        await caller.ShowsAsync("orders", 3);

        await CallDuringAsync(caller, "a rolling restart of three instances", async () =>
        {
            for (var n = 0; n < instances.Length; n++)
            {
                await instances[n].StopAsync();
                await instances[n].DisposeAsync();
                instances[n] = await StartAsync();
                await caller.ShowsAsync("orders", 3);
            }
        });
        var leader = Failover.WaitForLeader(nodes);
        await CallDuringAsync(caller, "a killed leader", () =>
        {
            leader.Kill();
            return Task.Delay(2 * Ttl);
        });
        await CallDuringAsync(caller, "no quorum for three TTLs", async () =>
        {
            var second = nodes.First(node => node != leader);
            second.Kill();
            await Task.Delay(3 * Ttl);
            second.Start(StoreNode.InitialCluster(nodes));
            await Task.Delay(3 * Ttl); // The leases from before the outage end in this time.
        });
        report("instances listed afterwards", await client.CountAsync(KeyRange.Prefix("services/orders/")));
        await Task.WhenAll(instances.Select(instance => instance.DisposeAsync().AsTask()));
    }

    /// <summary>Calls the service from four workers, without pauses or retries.</summary>
    private async Task CallDuringAsync(IServiceProvider caller, string fault, Func<Task> story)
    {
        var http = caller.GetRequiredService<HttpClient>();
        var calls = 0;
        var failures = 0;
        var running = Task.Run(story);
        await Task.WhenAll(Enumerable.Range(0, 4).Select(async _ =>
        {
            while (!running.IsCompleted)
            {
                Task call = http.GetStringAsync("http://orders/");
                await call.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
                Interlocked.Increment(ref calls);
                Interlocked.Add(ref failures, call.IsCompletedSuccessfully ? 0 : 1);
            }
        }));
        await running;
        report($"{fault}: calls", calls);
        report($"{fault}: failed calls", failures);
    }
}
