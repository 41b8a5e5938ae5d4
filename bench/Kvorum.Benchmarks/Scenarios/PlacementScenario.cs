using System.Collections.Concurrent;
using System.Diagnostics;
using System.Text.Json.Nodes;

namespace Kvorum.Benchmarks;

/// <summary>
/// <c>placement [disk,links,process,equal] [seconds of the equal case] [port]</c>: whether leadership leaves a slow
/// node, and stays when all nodes are slow.
/// </summary>
/// <remarks>
/// Each case starts three nodes, and four clients write through a follower. Exits with 1 if a write fails, if the 99th
/// percentile of any two seconds after the first ten exceeds twice its normal value, or if leadership moves in the
/// equal case.
/// </remarks>
internal sealed class PlacementScenario(string name, StoreNode[] nodes)
{
    private const int WarmUpSeconds = 20, NormalSeconds = 10, FaultSeconds = 20;

    private static readonly Dictionary<string, string> Titles = new()
    {
        ["disk"] = "leader's disk",
        ["links"] = "leader's links",
        ["process"] = "leader's process",
        ["equal"] = "all disks and links",
    };

    private readonly Stopwatch _clock = Stopwatch.StartNew();
    private readonly ConcurrentQueue<(double At, double Milliseconds, bool IsDone)> _writes = new();

    public static async Task<int> RunAsync(Arguments arguments)
    {
        var known = string.Join(',', Titles.Keys);
        var cases = arguments.Text(0, known).Split(',');
        if (!cases.All(Titles.ContainsKey))
        {
            throw new UsageException($"Expected cases among {known}, found {arguments.Values[0]}.");
        }

        int? firstPort = arguments.Count(2, 0, min: 0) is > 0 and var port ? port : null;
        Console.WriteLine(
            "| 50 ms slower | p99 before | first 3 s | after 10 s | recovered in | elections | failed writes |");
        Console.WriteLine("| --- | ---: | ---: | ---: | ---: | ---: | ---: |");
        var isGood = true;
        foreach (var name in cases)
        {
            using var workspace = new Workspace("placement");
            var nodes = workspace.StartCluster(Programs.Published, 3, "--lab true", firstPort);
            var seconds = name == "equal" ? arguments.Count(1, 600) : FaultSeconds;
            isGood &= await new PlacementScenario(name, nodes).MeasureAsync(seconds);
        }

        return isGood ? 0 : 1;
    }

    private async Task<bool> MeasureAsync(int seconds)
    {
        Array.ForEach(nodes, node => WaitForLeader(node));
        var (leader, term) = WaitForLeader(nodes[0]);
        var follower = nodes[(leader + 1) % 3];
        using var end = new CancellationTokenSource();
        List<Task> work = [.. Enumerable.Range(0, 4).Select(_ => WriteAsync(follower, end.Token))];
        await Task.Delay(TimeSpan.FromSeconds(WarmUpSeconds + NormalSeconds));
        var start = _clock.Elapsed.TotalSeconds;
        work.Add(Task.Factory.StartNew(
            () => Inject(nodes[leader], end.Token), end.Token, TaskCreationOptions.LongRunning, TaskScheduler.Default));
        await Task.Delay(TimeSpan.FromSeconds(seconds));
        await end.CancelAsync();
        await Task.WhenAll(work);

        var normal = P99(-NormalSeconds, 0);
        var elections = WaitForLeader(follower).Term - term;
        var failed = _writes.Count(write => !write.IsDone);

        // The start of the earliest two-second window from which on every window passes.
        int? recovery = null;
        for (var at = seconds - 2; at >= 0 && P99(at, at + 2) <= 2 * normal; at--)
        {
            recovery = at;
        }

        Console.WriteLine(
            $"| {Titles[name]} | {normal:N1} ms | {P99(0, 3):N1} ms | {P99(10, seconds):N1} ms "
            + $"| {(recovery is null ? "-" : $"{recovery} s")} | {elections} | {failed} of {_writes.Count:N0} |");
        return failed == 0 && (name == "equal" ? elections == 0 : recovery <= 10);

        double P99(int from, int to) => _writes.Where(write => write.At >= start + from && write.At < start + to)
            .Select(write => write.Milliseconds).Percentile(99);
    }

    private void Inject(StoreNode leader, CancellationToken end)
    {
        var all = string.Join(',', nodes.Select(node => $"\"{node.Name}\""));
        var (slow, faults) = (name == "equal" ? all : $"\"{leader.Name}\"", $"{nodes[0].Url}/lab/faults");
        if (name is "disk" or "equal")
        {
            Http.Post(faults, $$"""{"kind":"slow-disk","nodes":[{{slow}}],"amount":50}""");
        }

        if (name is "links" or "equal")
        {
            Http.Post(faults, $$"""{"kind":"delay","from":[{{slow}}],"to":[{{all}}],"amount":50}""");
        }

        if (name is "process")
        {
            // As a container's CPU limit does: stopped for half of every 100 ms.
            for (var isPaused = true; !end.WaitHandle.WaitOne(50); isPaused = !isPaused)
            {
                leader.Process.SetPaused(isPaused);
            }

            leader.Process.SetPaused(false);
        }
    }

    private async Task WriteAsync(StoreNode node, CancellationToken end)
    {
        while (!end.IsCancellationRequested)
        {
            var at = _clock.Elapsed;
            using var body = new StringContent("""{"key":"eA==","value":"eA=="}""");
            using var response = await Http.Client.PostAsync(
                new Uri($"{node.Url}/v3/kv/put"), body, CancellationToken.None);
            _writes.Enqueue((at.TotalSeconds, (_clock.Elapsed - at).TotalMilliseconds, response.IsSuccessStatusCode));
            await Task.Delay(10, CancellationToken.None);
        }
    }

    private static (int Index, long Term) WaitForLeader(StoreNode node)
    {
        var status = Http.Poll(() =>
            JsonNode.Parse(Http.Get($"{node.Url}/v1/leader")) is { } page && page["leader"] is not null ? page : null);
        return ($"{status["leader"]}"[1] - '0', (long?)status["term"] ?? 0);
    }
}
