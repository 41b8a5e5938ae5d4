#:property RestorePackagesWithLockFile=false
#:property PublishAot=false

// How long large writes on thin peer links pause a follower's reads and lease renewals, by turns against etcd:
//
//   unshare -rnm dotnet run bench/thin-links.cs KVORUM ETCD [rounds, default 3] [Mbit/s, default 40]
//
// Each node gets a network namespace, and a token bucket (tc tbf) on the peer traffic that reaches it. Client traffic
// is not limited. Exits with 1 if Kvorum's longest pause or its number of elections is above etcd's.
using System.Diagnostics;
using System.Globalization;
using System.Text;
using System.Text.Json.Nodes;

const int Writers = 16;
const int ValueBytes = 1_000_000;

CultureInfo.CurrentCulture = CultureInfo.InvariantCulture;
var (rounds, rate) = (args.Length > 2 ? int.Parse(args[2], null) : 3, args.Length > 3 ? args[3] : "40");
var duration = TimeSpan.FromSeconds(20);
int[] numbers = [1, 2, 3];
using var http = new HttpClient(new SocketsHttpHandler { UseProxy = false }) { Timeout = TimeSpan.FromSeconds(10) };
if (System.Net.NetworkInformation.NetworkInterface.GetAllNetworkInterfaces().Any(
    device => device.OperationalStatus is System.Net.NetworkInformation.OperationalStatus.Up))
{
    Console.Error.WriteLine("It changes the network and mounts /run, so it runs only under 'unshare -rnm'.");
    return 2;
}

Shell("mount -t tmpfs none /run; ip link add peers type bridge; ip link set peers up");
Array.ForEach(numbers, n => Shell($"""
    ip netns add n{n}
    ip link add p{n} type veth peer name peer netns n{n}; ip link set p{n} master peers up
    ip link add c{n} type veth peer name client netns n{n}; ip link set c{n} up; ip addr add 10.1.{n}.2/24 dev c{n}
    ip -n n{n} addr add 10.0.0.{n}/24 dev peer; ip -n n{n} addr add 10.1.{n}.1/24 dev client
    for device in lo peer client; do ip -n n{n} link set $device up; done
    tc qdisc add dev p{n} root tbf rate {rate}mbit burst 64kb latency 50ms
    """));

Console.WriteLine("| | longest pause of reads | of renewals | elections | writes per second |\n|---|--:|--:|--:|--:|");
var results = new List<(string Name, double Reads, double Renewals, long Elections)>();
for (var turn = 0; turn < 2 * rounds; turn++)
{
    await MeasureAsync(turn % 2 == 0 ? "Kvorum" : "etcd", Path.GetFullPath(args[turn % 2]));
}

var worst = results.GroupBy(one => one.Name).Select(all => (
    Pause: all.Max(one => Math.Max(one.Reads, one.Renewals)), Elections: all.Sum(one => one.Elections))).ToList();
return worst[0].Pause <= worst[1].Pause && worst[0].Elections <= worst[1].Elections ? 0 : 1;

async Task MeasureAsync(string name, string program)
{
    // Not among the temporary files: these may be in memory, where a sync costs nothing.
    var directory = Directory.CreateDirectory($"kvorum-bench-links-{Environment.ProcessId}").FullName;
    var members = string.Join(',', numbers.Select(n => $"n{n}=http://10.0.0.{n}:2380"));
    var nodes = numbers.Select(n => Process.Start("sh", ["-c",
        $"exec ip netns exec n{n} {program} --name n{n} --data-dir {directory}/n{n} --initial-cluster {members} "
        + $"--listen-peer-urls http://10.0.0.{n}:2380 --initial-advertise-peer-urls http://10.0.0.{n}:2380 "
        + $"--listen-client-urls {Url(n)} --advertise-client-urls {Url(n)} >/dev/null 2>&1"])).ToList();
    try
    {
        JsonNode? lease = null;
        for (var wait = Stopwatch.StartNew(); lease is null && wait.Elapsed < duration; await Task.Delay(500))
        {
            lease = await PostAsync(1, "lease/grant", """{"TTL":600}""");
        }

        var before = await StatusAsync();
        var leader = numbers.First(n => $"{before[n - 1]?["leader"]}" == $"{before[n - 1]?["header"]?["member_id"]}");
        var follower = (leader % 3) + 1;
        var put = $$"""{"key":"dg==","value":"{{Convert.ToBase64String(new byte[ValueBytes])}}"}""";
        var (read, renew) = ("""{"key":"cg=="}""", $$"""{"ID":"{{lease?["ID"]}}"}""");
        await PostAsync(leader, "kv/put", put); // The first call of each kind is slow for other reasons.
        await Task.WhenAll(PostAsync(follower, "kv/range", read), PostAsync(follower, "lease/keepalive", renew));
        var clock = Stopwatch.StartNew();
        var writes = Task.WhenAll(Enumerable.Range(0, Writers).Select(_ => RepeatAsync(clock, leader, "kv/put", put)));
        var reads = RepeatAsync(clock, follower, "kv/range", read);
        var renewals = await RepeatAsync(clock, follower, "lease/keepalive", renew);
        var written = (await writes).Sum(writer => writer.Count) / duration.TotalSeconds;
        var elections = TermOf(await StatusAsync()) - TermOf(before);
        results.Add((name, (await reads).Pause, renewals.Pause, elections));
        Console.WriteLine(
            $"| {name} | {results[^1].Reads:F1} s | {renewals.Pause:F1} s | {elections} | {written:F1} |");
    }
    finally
    {
        nodes.ForEach(node => node.Kill());
        nodes.ForEach(node => node.WaitForExit());
        Directory.Delete(directory, recursive: true);
    }
}

// The successes within the duration, and the longest time without one, in seconds.
async Task<(int Count, double Pause)> RepeatAsync(Stopwatch clock, int node, string path, string body)
{
    var (count, last, pause) = (0, 0.0, 0.0);
    while (clock.Elapsed < duration)
    {
        var isDone = await PostAsync(node, path, body) is not null;
        pause = Math.Max(pause, clock.Elapsed.TotalSeconds - last);
        count += isDone && clock.Elapsed < duration ? 1 : 0;
        last = isDone ? clock.Elapsed.TotalSeconds : last;
        await Task.Delay(20);
    }

    return (count, pause);
}

async Task<JsonNode?> PostAsync(int node, string path, string body)
{
    try
    {
        using var content = new StringContent(body, Encoding.UTF8, "application/json");
        using var response = await http.PostAsync(new Uri($"{Url(node)}/v3/{path}"), content);
        var answer = response.IsSuccessStatusCode ? JsonNode.Parse(await response.Content.ReadAsStringAsync()) : null;
        return answer?["error"] is null ? answer : null;
    }
    catch (Exception e) when (e is HttpRequestException or TaskCanceledException or System.Text.Json.JsonException)
    {
        return null;
    }
}

Task<JsonNode?[]> StatusAsync() => Task.WhenAll(numbers.Select(n => PostAsync(n, "maintenance/status", "{}")));

static long TermOf(JsonNode?[] statuses) => statuses.Max(status => long.Parse($"{status?["raftTerm"] ?? 0}", null));

static string Url(int node) => $"http://10.1.{node}.1:2379";

static void Shell(string script)
{
    using var shell = Process.Start("sh", ["-ec", script]);
    shell.WaitForExit();
    if (shell.ExitCode != 0)
    {
        throw new InvalidOperationException("The network could not be set up. It needs ip and tc.");
    }
}
