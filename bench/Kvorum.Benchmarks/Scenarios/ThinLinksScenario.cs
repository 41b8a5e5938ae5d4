using System.Diagnostics;
using System.Net.NetworkInformation;
using System.Text;
using System.Text.Json;
using System.Text.Json.Nodes;

namespace Kvorum.Benchmarks;

/// <summary>
/// <c>thin-links KVORUM ETCD [rounds] [Mbit/s]</c>: how long large writes on thin peer links pause a follower's reads
/// and lease renewals, by turns against etcd.
/// </summary>
/// <remarks>
/// Each node gets a network namespace, and a token bucket (tc tbf) on the peer traffic that reaches it. Client traffic
/// is not limited. Exits with 1 if Kvorum's longest pause or its number of elections is above etcd's.
/// </remarks>
internal static class ThinLinksScenario
{
    private const int Writers = 16, ValueBytes = 1_000_000;

    private static readonly TimeSpan Duration = TimeSpan.FromSeconds(20);
    private static readonly int[] Numbers = [1, 2, 3];

    public static async Task<int> RunAsync(Arguments arguments)
    {
        var (kvorum, etcd, rate) = (arguments.Program(0), arguments.Program(1), arguments.Number(3, 40));
        if (NetworkInterface.GetAllNetworkInterfaces().Any(device => device.OperationalStatus is OperationalStatus.Up))
        {
            throw new UsageException("It changes the network and mounts /run, so it runs only under 'unshare -rnm'.");
        }

        Http.Client.Timeout = TimeSpan.FromSeconds(10);
        Shell("mount -t tmpfs none /run; ip link add peers type bridge; ip link set peers up");
        Array.ForEach(Numbers, n => Shell($"""
            ip netns add n{n}
            ip link add p{n} type veth peer name peer netns n{n}; ip link set p{n} master peers up
            ip link add c{n} type veth peer name client netns n{n}
            ip link set c{n} up; ip addr add 10.1.{n}.2/24 dev c{n}
            ip -n n{n} addr add 10.0.0.{n}/24 dev peer; ip -n n{n} addr add 10.1.{n}.1/24 dev client
            for device in lo peer client; do ip -n n{n} link set $device up; done
            tc qdisc add dev p{n} root tbf rate {rate}mbit burst 64kb latency 50ms
            """));

        Console.WriteLine("| | longest pause of reads | of renewals | elections | writes per second |");
        Console.WriteLine("|---|--:|--:|--:|--:|");
        List<(double Pause, long Elections)> ours = [], theirs = [];
        while (ours.Count < arguments.Count(2, 3))
        {
            ours.Add(await MeasureAsync("Kvorum", kvorum));
            theirs.Add(await MeasureAsync("etcd", etcd));
        }

        return ours.Max(turn => turn.Pause) <= theirs.Max(turn => turn.Pause)
            && ours.Sum(turn => turn.Elections) <= theirs.Sum(turn => turn.Elections) ? 0 : 1;
    }

    private static async Task<(double Pause, long Elections)> MeasureAsync(string name, string program)
    {
        using var workspace = new Workspace("links");
        var nodes = Array.ConvertAll(
            Numbers, n => new StoreNode(workspace, program, $"n{n}", Url(n), $"http://10.0.0.{n}:2380"));
        Array.ForEach(nodes, node => workspace.Start("sh", "-c \"exec \\\"$@\\\" >/dev/null 2>&1\" sh "
            + $"ip netns exec {node.Name} \"{program}\" {node.Flags} {StoreNode.InitialCluster(nodes)}"));
        JsonNode? lease = null;
        for (var wait = Stopwatch.StartNew(); lease is null && wait.Elapsed < Duration; await Task.Delay(500))
        {
            lease = await PostAsync(1, "lease/grant", """{"TTL":600}""");
        }

        var before = await StatusAsync();
        var leader = Numbers.First(n => $"{before[n - 1]?["leader"]}" == $"{before[n - 1]?["header"]?["member_id"]}");
        var follower = (leader % 3) + 1;
        var put = $$"""{"key":"dg==","value":"{{Convert.ToBase64String(new byte[ValueBytes])}}"}""";
        var (read, renew) = ("""{"key":"cg=="}""", $$"""{"ID":"{{lease?["ID"]}}"}""");
        await PostAsync(leader, "kv/put", put); // The first call of each kind is slow for other reasons.
        await Task.WhenAll(PostAsync(follower, "kv/range", read), PostAsync(follower, "lease/keepalive", renew));
        var clock = Stopwatch.StartNew();
        var writes = Task.WhenAll(Enumerable.Range(0, Writers).Select(_ => RepeatAsync(clock, leader, "kv/put", put)));
        var reads = RepeatAsync(clock, follower, "kv/range", read);
        var renewals = await RepeatAsync(clock, follower, "lease/keepalive", renew);
        var written = (await writes).Sum(writer => writer.Count) / Duration.TotalSeconds;
        var elections = TermOf(await StatusAsync()) - TermOf(before);
        var pause = (await reads).Pause;
        Console.WriteLine($"| {name} | {pause:F1} s | {renewals.Pause:F1} s | {elections} | {written:F1} |");
        return (Math.Max(pause, renewals.Pause), elections);
    }

    /// <summary>The successes within the duration, and the longest time without one, in seconds.</summary>
    private static async Task<(int Count, double Pause)> RepeatAsync(
        Stopwatch clock, int node, string path, string body)
    {
        var (count, last, pause) = (0, 0.0, 0.0);
        while (clock.Elapsed < Duration)
        {
            var isDone = await PostAsync(node, path, body) is not null;
            pause = Math.Max(pause, clock.Elapsed.TotalSeconds - last);
            count += isDone && clock.Elapsed < Duration ? 1 : 0;
            last = isDone ? clock.Elapsed.TotalSeconds : last;
            await Task.Delay(20);
        }

        return (count, pause);
    }

    private static async Task<JsonNode?> PostAsync(int node, string path, string body)
    {
        try
        {
            using var content = new StringContent(body, Encoding.UTF8, "application/json");
            using var response = await Http.Client.PostAsync(new Uri($"{Url(node)}/v3/{path}"), content);
            var answer = JsonNode.Parse(await response.EnsureSuccessStatusCode().Content.ReadAsStringAsync());
            return answer?["error"] is null ? answer : null;
        }
        catch (Exception e) when (e is HttpRequestException or TaskCanceledException or JsonException)
        {
            return null;
        }
    }

    private static Task<JsonNode?[]> StatusAsync() =>
        Task.WhenAll(Numbers.Select(n => PostAsync(n, "maintenance/status", "{}")));

    private static long TermOf(JsonNode?[] statuses) =>
        statuses.Max(status => long.Parse($"{status?["raftTerm"] ?? 0}", null));

    private static string Url(int node) => $"http://10.1.{node}.1:2379";

    private static void Shell(string script) => Programs.Run("sh", $"-ec \"{script}\"");
}
