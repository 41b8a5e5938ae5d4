using System.Net;
using System.Text;
using System.Text.Json;
using Kvorum.SystemTests.Checking;

namespace Kvorum.SystemTests;

/// <summary>What 'kvorum doctor' and 'kvorum check consistency' say of real clusters.</summary>
[Trait("Campaign", "sample")]
[Trait("Leadership", "stable")]
public sealed class DoctorCommandTests
{
    /// <summary>On a busy machine a disk may well be slow: that is for the doctor to say, and no matter here.</summary>
    private const string SlowDisk = "slow-disk";

    [Fact]
    public Task The_doctor_names_the_dead_and_what_to_do() => Cluster.RunAsync(3, async cluster =>
    {
        var leader = await cluster.LeaderAsync();
        string[] doctor = ["doctor", "--output", "json", "--endpoints", leader.ClientUrl];
        var (_, findings) = await DiagnoseAsync(doctor);
        Assert.Empty(findings);

        var first = await cluster.FollowerAsync();
        first.Kill();
        (var code, findings) = await DiagnoseAsync(doctor);
        Assert.Equal(1, code);
        Assert.Equal([("node-down", first.Name)], findings);

        var second = cluster.Running.First(node => node != leader);
        second.Kill();
        (code, findings) = await DiagnoseAsync(doctor);
        Assert.Equal(1, code);
        string[] gone = [.. new[] { first.Name, second.Name }.Order(StringComparer.Ordinal)];
        Assert.Equal([("no-quorum", string.Join(' ', gone))], findings);
        using var text = await KvorumProcess.RunAsync(["doctor", "--endpoints", leader.ClientUrl]);
        Assert.StartsWith("BROKEN: No quorum: 1 of 3 voters available", text.Output, StringComparison.Ordinal);
        Assert.Contains("What to do: Restart 1 of n", text.Output, StringComparison.Ordinal);

        leader.Kill();
        Assert.Equal(4, (await DiagnoseAsync(doctor)).Code);
    });

    [Fact]
    public Task Status_and_the_doctor_name_a_paused_node() => Cluster.RunAsync(3, async cluster =>
    {
        var (leader, paused) = (await cluster.LeaderAsync(), await cluster.FollowerAsync());
        paused.Pause();
        var doctor = DiagnoseAsync(["doctor", "--output", "json", "--endpoints", leader.ClientUrl]);
        using var status = await KvorumProcess.RunAsync(["status", "--endpoints", leader.ClientUrl]);

        Assert.Matches($"{paused.Name}: no response within [45]", status.Errors);
        Assert.Equal([("not-reached", paused.Name)], (await doctor).Findings);
    });

    [Fact]
    public async Task The_doctor_finds_a_full_disk()
    {
        using var directory = new TemporaryDirectory();
        using var disk = SmallDisk.TryMount(directory.At("small"), bytes: 32 << 20, out var reason);
        Assert.SkipWhen(disk is null, reason);
        await Cluster.RunAsync(1, async cluster =>
        {
            var node = await cluster.LeaderAsync();
            string[] doctor = ["doctor", "--output", "json", "--endpoints", node.ClientUrl];
            Assert.Empty((await DiagnoseAsync(doctor)).Findings);
            disk.Fill();
            Assert.Equal([("disk-full", "n1")], (await DiagnoseAsync(doctor)).Findings);
        }, name => Path.Combine(disk.Path, name));
    }

    [Fact]
    public Task Replicas_are_equal_when_nothing_is_written_and_while_much_is() => Cluster.RunAsync(3, async cluster =>
    {
        await cluster.LeaderAsync();
        string[] check = ["check", "consistency", "--output", "json", "--endpoints", cluster.Nodes[0].ClientUrl];
        await cluster.Nodes[0].PutAsync("a", "1");
        await cluster.ConvergeAsync(); // The command waits only two seconds for a common index.
        var (code, result) = await CheckAsync(check);
        Assert.Equal(0, code);
        Assert.True(result.GetProperty("state").GetProperty("equal").GetBoolean());
        Assert.Equal(3, result.GetProperty("state").GetProperty("hashes").EnumerateObject().Count());

        var load = Load.Start(cluster);
        await load.MoreAsync(100);
        (code, result) = await CheckAsync(check);
        await load.StopAsync();
        Assert.Equal(0, code);
        Assert.Equal(3, result.GetProperty("keys").GetProperty("hashes").EnumerateObject().Count());

        var leader = await cluster.LeaderAsync();
        cluster.Nodes.Skip(1).First(node => node != leader).Kill();
        (code, result) = await CheckAsync(check);
        Assert.Equal(4, code); // No difference, and not all were compared.
        Assert.Equal(JsonValueKind.Null, result.GetProperty("consistent").ValueKind);
    });

    [Fact]
    public Task A_dead_endpoint_of_no_member_leaves_the_check_conclusive() => Cluster.RunAsync(1, async cluster =>
    {
        var (node, former) = (await cluster.LeaderAsync(), $"http://127.0.0.1:{FreePorts.Block(1)}");
        using var check = await KvorumProcess.RunAsync(
            ["check", "consistency", "--endpoints", $"{former},{node.ClientUrl}"]);
        Assert.Equal(0, check.ExitCode);
        Assert.Contains($"{former} does not respond and is not a member", check.Errors, StringComparison.Ordinal);
    });

    [Fact]
    public Task A_replica_that_differs_is_named() => Cluster.RunAsync(3, async cluster =>
    {
        await cluster.LeaderAsync();
        await cluster.Nodes[0].PutAsync("a", "1");
        await cluster.ConvergeAsync();
        using var liar = new Liar(cluster.Nodes[2]);
        using var check = await KvorumProcess.RunAsync(
            ["check", "consistency", "--endpoints", $"{cluster.Nodes[0].ClientUrl},{liar.Url}"]);
        Assert.Equal(1, check.ExitCode);
        Assert.Contains("State: n3 differs from n1, n2, at log index", check.Output, StringComparison.Ordinal);
    });

    [Fact]
    public Task Status_finds_all_nodes_from_one() => Cluster.RunAsync(3, async cluster =>
    {
        await cluster.LeaderAsync();
        var one = cluster.Nodes[1];
        using var all = await KvorumProcess.RunAsync(["status", "--output", "simple", "--endpoints", one.ClientUrl]);
        Assert.Equal(0, all.ExitCode);
        Assert.Equal(["n2", "n1", "n3"], all.Output.Split('\n').Select(line => line.Split(", ")[1]));

        cluster.Nodes[2].Kill();
        using var two = await KvorumProcess.RunAsync(["status", "--output", "simple", "--endpoints", one.ClientUrl]);
        Assert.Equal(1, two.ExitCode);
        Assert.EndsWith(
            $"{cluster.Nodes[2].ClientUrl}, n3, -, -, -, -, -, -, -, -, unreachable", two.Output,
            StringComparison.Ordinal);
    });

    private static async Task<(int Code, List<(string Code, string Nodes)> Findings)> DiagnoseAsync(string[] arguments)
    {
        using var process = await KvorumProcess.RunAsync(arguments);
        using var document = JsonDocument.Parse(process.Output);
        var all = document.RootElement.GetProperty("findings").EnumerateArray()
            .Select(finding => (Code: finding.GetProperty("code").GetString() ?? "", Nodes: NamesIn(finding)))
            .ToList();
        Assert.Equal(all.Count == 0, process.ExitCode == 0);
        return (process.ExitCode, [.. all.Where(finding => finding.Code != SlowDisk)]);
    }

    private static string NamesIn(JsonElement finding) =>
        string.Join(' ', finding.GetProperty("nodes").EnumerateArray().Select(node => node.GetString()));

    private static async Task<(int Code, JsonElement Result)> CheckAsync(string[] arguments)
    {
        using var process = await KvorumProcess.RunAsync(arguments);
        Assert.True(process.Output.Length > 0, process.Errors);
        using var document = JsonDocument.Parse(process.Output);
        return (process.ExitCode, document.RootElement.Clone());
    }

    /// <summary>Stands before a node, hands everything on, and tells another state hash than it has.</summary>
    private sealed class Liar : IDisposable
    {
        private readonly HttpListener _listener = new();
        private readonly HttpClient _http = new();
        private readonly Task _work;

        public Liar(ClusterNode node)
        {
            Url = $"http://127.0.0.1:{FreePorts.Block(1)}";
            _listener.Prefixes.Add($"{Url}/");
            _listener.Start();
            _work = AnswerAsync(node);
        }

        public string Url { get; }

        public void Dispose()
        {
            _listener.Stop();
            _work.Wait(Wait.Usual);
            _http.Dispose();
        }

        private async Task AnswerAsync(ClusterNode node)
        {
            while (true)
            {
                HttpListenerContext request;
                try
                {
                    request = await _listener.GetContextAsync();
                }
                catch (Exception e) when (e is HttpListenerException or ObjectDisposedException)
                {
                    return;
                }

                using var forwarded = new HttpRequestMessage(
                    new HttpMethod(request.Request.HttpMethod), $"{node.ClientUrl}{request.Request.RawUrl}")
                {
                    Content = request.Request.HasEntityBody ? new StreamContent(request.Request.InputStream) : null,
                };
                forwarded.Content?.Headers.TryAddWithoutValidation("Content-Type", request.Request.ContentType);
                using var answer = await _http.SendAsync(forwarded);
                var body = await answer.Content.ReadAsStringAsync();
                var state = await Wait.ForAsync("the status", Wait.Usual, node.StateAsync);
                var lie = body.Replace(state.StateHash, "0123456789abcdef", StringComparison.Ordinal);
                request.Response.StatusCode = (int)answer.StatusCode;
                request.Response.Close(Encoding.UTF8.GetBytes(lie), willBlock: true);
            }
        }
    }
}
