using System.Collections.Concurrent;
using System.Diagnostics;
using System.Net;
using Kvorum.Client;
using Kvorum.TestSupport;

namespace Kvorum.Benchmarks;

/// <summary><c>auth [rounds] [seconds per measurement]</c>: what authentication costs on three nodes.</summary>
/// <remarks>
/// First, the rate of puts and linearizable reads with authentication off, and on for a user with 1,000 disjoint
/// ranges. Two clusters swap roles every round. Their load generators take turns of 100 ms, which cancels out drift.
/// Then the 99th percentile of other requests without logins, and during 100 concurrent logins at the leader. Each
/// login has its own user and a new password, so none is cached.
/// Exits with 1 if a median rate is below 95 % or the percentile more than doubles.
/// </remarks>
internal sealed class AuthScenario(Workspace workspace, int rounds, int seconds)
{
    private const int Permissions = 1_000, ClusterPorts = 50;
    private const string Password = "benchmark";

    private static readonly int[] Sides = [0, 1];
    private static readonly string[] Guests = [.. Enumerable.Range(0, 100).Select(n => $"guest{n}")];

    private readonly int _firstPort = FreePorts.Block(2 * ClusterPorts);

    public static async Task<int> RunAsync(Arguments arguments)
    {
        using var workspace = new Workspace("auth");
        return await new AuthScenario(workspace, arguments.Count(0, 4), arguments.Count(1, 8)).MeasureAsync();
    }

    private async Task<int> MeasureAsync()
    {
        using KvorumClient root = Connect("root", 0), otherRoot = Connect("root", 1), app = Connect("app", 0);
        KvorumClient[] roots = [root, otherRoot];
        var clusters = Array.ConvertAll(
            Sides, side => Start($"up --port {_firstPort + (ClusterPorts * side)} --data-dir c{side} --output json"));
        foreach (var (cluster, admin) in clusters.Zip(roots))
        {
            _ = await cluster.StandardOutput.ReadLineAsync() ?? throw new IOException("No cluster started.");
            await admin.Auth.AddUserAsync("root", Password);
            await admin.Auth.AddUserAsync("app", Password);
            await admin.Auth.AddRoleAsync("app");
            await admin.Auth.GrantRoleAsync("app", "app");

            // Each range holds ten of the keys; the gaps between ranges keep a node from merging them.
            await Parallel.ForAsync(0, Permissions, new ParallelOptions { MaxDegreeOfParallelism = 32 }, (i, cancel) =>
                new(admin.Auth.GrantPermissionAsync(
                    "app", PermissionType.ReadWrite, KeyRange.Between($"bench-{i:D9}0", $"bench-{i:D9}:"), cancel)));
        }

        await RatesAsync(roots, "fill", secured: 0);
        await RatesAsync(roots, "mixed", secured: 1); // Warm-up.

        Console.WriteLine("| measurement | without | with | median ratio | ratio by round |");
        Console.WriteLine("| --- | ---: | ---: | ---: | --- |");
        var reads = await CompareAsync("reads/s, authentication", round => RatesAsync(roots, "range", round % 2));
        var puts = await CompareAsync("puts/s, authentication", round => RatesAsync(roots, "put", round % 2));
        clusters[1].Kill(entireProcessTree: true);
        await root.Auth.EnableAsync();
        await PercentileAsync(root, app, hasLogins: false);
        var latency = await CompareAsync("p99 in µs, 100 logins", async _ =>
            (await PercentileAsync(root, app, hasLogins: false), await PercentileAsync(root, app, hasLogins: true)));
        return puts >= 0.95 && reads >= 0.95 && latency <= 2 ? 0 : 1;
    }

    private string[] UrlsOf(int side) =>
        [.. Enumerable.Range(0, 3).Select(n => $"http://127.0.0.1:{_firstPort + (ClusterPorts * side) + (10 * n)}")];

    private Process Start(string arguments) => workspace.Start(Programs.Built, arguments, readsOutput: true);

    private async Task<double> CompareAsync(string name, Func<int, Task<(double Without, double With)>> measure)
    {
        List<double> without = [], with = [];
        for (var round = 0; round < rounds; round++)
        {
            var pair = await measure(round);
            without.Add(pair.Without);
            with.Add(pair.With);
        }

        double[] ratios = [.. with.Zip(without, (a, b) => a / b)];
        Console.WriteLine($"| {name} | {without.Median():N0} | {with.Median():N0} | {ratios.Median():F2} | "
            + $"{string.Join(' ', ratios.Select(ratio => $"{ratio:F2}"))} |");
        return ratios.Median();
    }

    private KvorumClient Connect(string user, int side) => new(new KvorumClientOptions
    {
        Endpoints = [.. UrlsOf(side).Select(url => new Uri(url))],
        Timeout = TimeSpan.FromMinutes(1),
        User = user,
        Password = Password,
    });

    private async Task<(double Without, double With)> RatesAsync(KvorumClient[] roots, string operation, int secured)
    {
        await Task.WhenAll(roots[secured].Auth.EnableAsync(), roots[1 - secured].Auth.DisableAsync());
        var loads = Array.ConvertAll(Sides, side => Start(
            $"bench --endpoints {string.Join(',', UrlsOf(side))} --via leader --op {operation} --filled --clients 256 "
            + $"--keys {10 * Permissions} --seconds {seconds} --output json --user app:{Password}"));
        await Task.Delay(500); // Both start their clocks before the first turn.
        for (var turn = 0; loads.Any(load => !load.HasExited); turn++)
        {
            foreach (var side in Sides.Where(side => !loads[side].HasExited))
            {
                loads[side].SetPaused(side != turn % 2);
            }

            await Task.Delay(100);
        }

        var rates = Array.ConvertAll(loads, load => 2 * LoadReport.Parse(load.StandardOutput.ReadToEnd()).Rate);
        return (rates[1 - secured], rates[secured]);
    }

    /// <summary>Eight callers without pauses, one put in five.</summary>
    private async Task<double> PercentileAsync(KvorumClient root, KvorumClient app, bool hasLogins)
    {
        var password = Guid.NewGuid().ToString("N");
        var known = await root.Auth.ListUsersAsync();
        await Parallel.ForEachAsync(hasLogins ? Guests : [], (guest, cancel) => new(known.Contains(guest)
            ? root.Auth.ChangePasswordAsync(guest, password + guest, cancel)
            : root.Auth.AddUserAsync(guest, password + guest, cancel)));

        var period = hasLogins ? LogInAllAsync(password) : Task.Delay(TimeSpan.FromSeconds(seconds / 2.0));
        var latencies = new ConcurrentBag<double>();
        await Task.WhenAll(Enumerable.Range(0, 8).Select(async caller =>
        {
            for (var i = caller; !period.IsCompleted; i++)
            {
                var (key, began) = ($"bench-{i % (10 * Permissions):D10}", Stopwatch.GetTimestamp());
                await (i % 5 == 0 ? app.PutAsync(key, key) : (Task)app.GetAsync(key));
                latencies.Add(Stopwatch.GetElapsedTime(began).TotalMicroseconds);
            }
        }).Append(period));
        return latencies.Percentile(99);
    }

    private async Task LogInAllAsync(string password)
    {
        var leader = UrlsOf(0)[Http.IndexOfLeader(UrlsOf(0))];
        var (clock, retries) = (Stopwatch.StartNew(), 0);
        await Task.WhenAll(Guests.Select(async name =>
        {
            while (true)
            {
                using var response = await Http.Client.PostAsJsonAsync(
                    new Uri($"{leader}/v1/auth/login"), new { name, password = password + name });
                if (response.StatusCode < HttpStatusCode.TooManyRequests || clock.Elapsed > Http.Client.Timeout)
                {
                    response.EnsureSuccessStatusCode();
                    return;
                }

                Interlocked.Increment(ref retries);
                await Task.Delay(response.Headers.RetryAfter?.Delta ?? TimeSpan.FromSeconds(1));
            }
        }));
        Console.Error.WriteLine(
            $"{Guests.Length} logins took {clock.Elapsed.TotalSeconds:F1} s and {retries} retries.");
    }
}
