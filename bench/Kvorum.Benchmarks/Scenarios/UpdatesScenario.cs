using System.Diagnostics;
using Kvorum.Client;

namespace Kvorum.Benchmarks;

/// <summary>
/// <c>updates PROGRAM [seconds per row]</c>: callers of <c>AddOrUpdateAsync</c> increment one key on three nodes in a
/// loop. Each client has its own connections and dictionary, as a separate process would.
/// </summary>
internal static class UpdatesScenario
{
    public static async Task<int> RunAsync(Arguments arguments)
    {
        var (program, duration) = (arguments.Program(0), arguments.Seconds(1, 5));
        using var workspace = new Workspace("updates");
        var endpoints = StoreNode.Endpoints(workspace.StartCluster(program, 3));
        Console.WriteLine("| clients | callers each | updates/s | attempts per update | most attempts | gave up |");
        Console.WriteLine("| ---: | ---: | ---: | ---: | ---: | ---: |");
        foreach (var clients in (int[])[1, 3])
        {
            foreach (var callers in (int[])[1, 10, 100])
            {
                var runs = await Task.WhenAll(Enumerable.Range(0, clients)
                    .Select(_ => RunClientAsync(endpoints, $"{clients}x{callers}", callers, duration)));
                var calls = runs.SelectMany(run => run.Calls).ToArray();
                double written = calls.Count(call => call.IsWritten);
                Console.WriteLine(
                    $"| {clients} | {callers} | {written / runs.Max(run => run.Elapsed).TotalSeconds:N0} "
                    + $"| {calls.Sum(call => call.Attempts) / written:N2} | {calls.Max(call => call.Attempts)} "
                    + $"| {calls.Length - written} |");
            }
        }

        return 0;
    }

    private static async Task<(Call[] Calls, TimeSpan Elapsed)> RunClientAsync(
        string endpoints, string key, int callers, TimeSpan duration)
    {
        await using var client = new KvorumClient(
            KvorumClientOptions.Parse(endpoints) with { Timeout = TimeSpan.FromMinutes(1) });
        await using var totals = await DistributedDictionary<long>.OpenAsync(client, "totals");
        await totals.GetOrAddAsync(key, 0);
        var clock = Stopwatch.StartNew();
        var calls = await Task.WhenAll(Enumerable.Range(0, callers).Select(async _ =>
        {
            List<Call> own = [];
            while (clock.Elapsed < duration)
            {
                own.Add(await IncrementAsync(totals, key));
            }

            return own;
        }));
        return ([.. calls.SelectMany(own => own)], clock.Elapsed);
    }

    private static async Task<Call> IncrementAsync(DistributedDictionary<long> totals, string key)
    {
        var attempts = 0;
        try
        {
            await totals.AddOrUpdateAsync(key, 1, total =>
            {
                attempts++;
                return total + 1;
            });
            return new Call(attempts, IsWritten: true);
        }
        catch (KvorumContentionException)
        {
            return new Call(attempts, IsWritten: false);
        }
    }

    private readonly record struct Call(int Attempts, bool IsWritten);
}
