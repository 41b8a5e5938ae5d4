using System.Globalization;
using System.Net.Sockets;
using System.Text.Json;
using Kvorum.RocksDb;

namespace Kvorum.SystemTests;

/// <summary>The first minute: 'kvorum up' from start to Ctrl-C.</summary>
[Trait("Campaign", "sample")]
public sealed class UpTests : IDisposable
{
    private static readonly Dictionary<string, string> SmallSegments = new() { ["KVORUM_WAL_SEGMENT_BYTES"] = "4MiB" };

    private readonly TemporaryDirectory _directory = new();
    private readonly HttpClient _http = new(new SocketsHttpHandler { UseProxy = false });

    [Fact]
    public async Task Up_runs_three_nodes_until_Ctrl_C_and_continues_with_the_data_later()
    {
        var port = FreePorts.Block(30);
        using (var up = Up(port, "--nodes", "3", "--verbose"))
        {
            await Wait.UntilAsync("the table", Wait.Usual, () => IsReady(up));
            Assert.Contains($"http://127.0.0.1:{port + 20}", up.Output, StringComparison.Ordinal);
            Assert.Contains("leader", up.Output, StringComparison.Ordinal);
            var lines = up.Output.Split('\n');
            Assert.Equal(4, lines.Count(line => line.Contains(" serve --name n", StringComparison.Ordinal)));
            Assert.Single(lines, line => line.EndsWith($" --join http://127.0.0.1:{port}", StringComparison.Ordinal));

            // The printed example, as a person would send it.
            using var body = new StringContent("""{"type":"PUT","value":["cat","dog"]}""", null, "application/json");
            using var put = await _http.PostAsync(new Uri($"http://127.0.0.1:{port}/keys/pets"), body);
            Assert.Equal(204, (int)put.StatusCode);
            Assert.Equal("""["cat","dog"]""", await _http.GetStringAsync(new Uri($"http://127.0.0.1:{port + 10}/keys/pets")));

            up.Signal(KvorumProcess.CtrlC);
            Assert.Equal(0, await up.WaitForExitAsync(Wait.Usual));
        }

        Assert.Null(await PidAtAsync(port));
        using var again = Up(port);
        await Wait.UntilAsync("the table", Wait.Usual, () => IsReady(again));
        await Wait.UntilAsync("the third node", Wait.Usual, async () => await PidAtAsync(port + 20) is not null);
        Assert.Equal("""["cat","dog"]""", await _http.GetStringAsync(new Uri($"http://127.0.0.1:{port + 20}/keys/pets")));
        again.Signal(KvorumProcess.SigTerm);
        Assert.Equal(0, await again.WaitForExitAsync(Wait.Usual));
    }

    [Fact]
    public async Task A_killed_node_is_reported_and_starts_again_with_the_printed_line()
    {
        var port = FreePorts.Block(30);
        using var up = Up(port, "--output", "json", "--history-bytes", "64MiB");
        await Wait.UntilAsync("the document", Wait.Usual, () => HasDocument(up));
        using var document = JsonDocument.Parse(up.Output);
        var leader = document.RootElement.GetProperty("nodes").EnumerateArray()
            .Single(node => node.GetProperty("role").GetString() == "leader");
        var pid = leader.GetProperty("pid").GetInt32();
        Assert.Contains("KVORUM_LOCAL_NODES=3", (await File.ReadAllTextAsync($"/proc/{pid}/environ")).Split('\0'));
        Assert.Contains(
            "--history-bytes 67108864", leader.GetProperty("serve_line").GetString(), StringComparison.Ordinal);

        using (var process = System.Diagnostics.Process.GetProcessById(pid))
        {
            process.Kill();
        }

        var line = leader.GetProperty("serve_line").GetString() ?? "";
        await Wait.UntilAsync("word of the killed node", Wait.Usual, () =>
            up.Errors.Contains($"(pid {pid}) exited: killed by signal 9", StringComparison.Ordinal)
            && up.Errors.Contains(line, StringComparison.Ordinal));

        using var byHand = KvorumProcess.Start("/bin/sh", ["-c", $"exec {line}"], SmallSegments);
        var url = new Uri(leader.GetProperty("client_url").GetString() ?? "");
        await Wait.UntilAsync("the node started by hand", Wait.Usual, async () => await PidAtAsync(url.Port) == byHand.Pid);
        await Wait.UntilAsync("word of it", Wait.Usual, () => up.Errors.Contains("was started by hand"));
        up.Signal(KvorumProcess.SigTerm);
        Assert.Equal(0, await up.WaitForExitAsync(Wait.Usual));

        using var again = Up(port);
        await Wait.UntilAsync("the table", Wait.Usual, () => again.HasExited || IsReady(again));
        Assert.Matches($"(?s) {byHand.Pid} .* except {leader.GetProperty("name")} ", again.Output + again.Errors);
        again.Signal(KvorumProcess.SigTerm);
        Assert.Equal(0, await again.WaitForExitAsync(Wait.Usual));
        Assert.False(byHand.HasExited);
    }

    [Fact]
    public async Task Up_goes_on_with_the_members_there_are()
    {
        var port = FreePorts.Block(50);
        using (var up = Up(port, "--output", "json"))
        {
            await Wait.UntilAsync("the document", Wait.Usual, () => HasDocument(up));
            using var document = JsonDocument.Parse(up.Output);
            var join = document.RootElement.GetProperty("join_line").GetString();
            Assert.Contains(" --local-nodes 4 ", join, StringComparison.Ordinal);
            using var fourth = KvorumProcess.Start("/bin/sh", ["-c", $"exec {join}"], SmallSegments);
            await Wait.UntilAsync("the fourth node", Wait.Usual, async () => await PidAtAsync(port + 30) == fourth.Pid);
            await Wait.UntilAsync("its promotion, without which n3 cannot be lost", Wait.Usual, async () =>
            {
                using var voter = await _http.GetAsync(new Uri($"http://127.0.0.1:{port + 30}/readyz/non_learner"));
                return voter.IsSuccessStatusCode;
            });
            using var remove = await KvorumProcess.RunAsync(
                ["member", "remove", "n2", "--endpoints", $"http://127.0.0.1:{port}"]);
            Assert.True(remove.ExitCode == 0, remove.Errors);
            fourth.Signal(KvorumProcess.SigTerm);
            await fourth.WaitForExitAsync(Wait.Usual);
            up.Signal(KvorumProcess.SigTerm);
            Assert.Equal(0, await up.WaitForExitAsync(Wait.Usual));
        }

        // One that lost its directory finds its cluster again, although that has other members by now.
        Directory.Delete(Path.Combine(_directory.At("cluster"), "n3"), recursive: true);
        using var again = Up(port);
        await Wait.UntilAsync("the table", Wait.Usual, () => IsReady(again));
        await Wait.UntilAsync("the third node", Wait.Usual, async () => await PidAtAsync(port + 20) is not null);
        await Wait.UntilAsync("the node that lost all", Wait.Usual, async () =>
        {
            using var ready = await _http.GetAsync(new Uri($"http://127.0.0.1:{port + 20}/readyz"));
            return ready.IsSuccessStatusCode;
        });
        await Wait.UntilAsync("word of the removed node", Wait.Usual, () =>
            again.Errors.Contains("It was removed from the cluster", StringComparison.Ordinal));
        await Wait.UntilAsync("the fourth node", Wait.Usual, async () => await PidAtAsync(port + 30) is not null);
        Assert.Null(await PidAtAsync(port + 10));
        again.Signal(KvorumProcess.SigTerm);
        Assert.Equal(0, await again.WaitForExitAsync(Wait.Usual));
    }

    [Fact]
    public async Task A_node_that_lost_its_directory_begins_anew_with_the_engine_of_the_others()
    {
        Assert.SkipWhen(RocksLibrary.Missing is not null, RocksLibrary.Missing ?? "");
        var port = FreePorts.Block(30);
        string[] arguments = ["--engine", "rocksdb", "--verbose"];
        for (var start = 0; start < 2; start++)
        {
            using var up = Up(port, arguments);
            await Wait.UntilAsync("the table", Wait.Usual, () => IsReady(up));
            Assert.True(Directory.Exists(_directory.At("cluster/n2/engine")));
            Assert.Contains(" --local-nodes 1 ", up.Output, StringComparison.Ordinal); // Only a new one needs memory.
            up.Signal(KvorumProcess.SigTerm);
            Assert.Equal(0, await up.WaitForExitAsync(Wait.Usual));
            Directory.Delete(_directory.At("cluster/n2"), recursive: true);
            arguments = ["--verbose"];
        }
    }

    [Fact]
    public async Task A_log_without_room_ends_neither_up_nor_its_nodes()
    {
        var port = FreePorts.Block(30);
        Directory.CreateDirectory(_directory.At("cluster"));
        File.CreateSymbolicLink(_directory.At("cluster/n1.log"), "/dev/full");
        using var up = Up(port);
        await Wait.UntilAsync("the table", Wait.Usual, () => up.HasExited || IsReady(up));
        Assert.True(IsReady(up), up.Errors);
        up.Signal(KvorumProcess.SigTerm);
        Assert.Equal(0, await up.WaitForExitAsync(Wait.Usual));
    }

    [Fact]
    public async Task The_nodes_end_when_up_is_killed()
    {
        var port = FreePorts.Block(30);
        using var up = Up(port);
        await Wait.UntilAsync("the table", Wait.Usual, () => IsReady(up));
        var pids = await Task.WhenAll(new[] { port, port + 10, port + 20 }.Select(PidAtAsync));

        up.Kill();

        // A node closes its port before it has finished writing to its directory.
        foreach (var pid in pids.Select(pid => Assert.NotNull(pid)))
        {
            await Wait.UntilAsync($"the node with pid {pid} to end", Wait.Usual, () => KvorumProcess.HasEnded(pid));
        }
    }

    [Fact]
    public async Task In_a_lab_the_last_node_comes_back_and_a_paused_one_stops_gracefully()
    {
        var port = FreePorts.Block(10);
        using var up = Up(port, "--nodes", "1", "--lab");
        await Wait.UntilAsync("the table", Wait.Usual, () => up.HasExited || IsReady(up));
        string[] at = ["--endpoints", $"http://127.0.0.1:{port}"];
        var pid = await PidAtAsync(port);
        using var kill = await KvorumProcess.RunAsync(["lab", "kill", "n1", .. at]);
        await Wait.UntilAsync(
            "another process", Wait.Usual, async () => await PidAtAsync(port) is { } now && now != pid);
        await Wait.UntilAsync(
            "word of it", Wait.Usual, () => up.Errors.Contains("restarting all nodes", StringComparison.Ordinal));

        using var pause = KvorumProcess.Start(["lab", "pause", "n1", .. at]);
        await Wait.UntilAsync(
            "the pause", Wait.Usual, () => up.Errors.Contains("was paused", StringComparison.Ordinal));
        up.Signal(KvorumProcess.SigTerm);
        Assert.Equal(0, await up.WaitForExitAsync(Wait.Usual));
        Assert.DoesNotContain("Killing nodes that did not stop", up.Errors, StringComparison.Ordinal);
    }

    [Fact]
    public async Task A_busy_port_and_another_shape_are_refused_clearly()
    {
        var port = FreePorts.Block(30);
        using var up = Up(port);
        await Wait.UntilAsync("the table", Wait.Usual, () => IsReady(up));
        var owner = await PidAtAsync(port + 10);

        using var second = KvorumProcess.Start("up", "--data-dir", _directory.At("second"), "--port", $"{port}");
        Assert.Equal(1, await second.WaitForExitAsync(Wait.Usual));
        var expected = string.Create(CultureInfo.InvariantCulture, $"port {port + 10} is in use by pid {owner} (kvorum)");
        Assert.Contains(expected, second.Errors, StringComparison.Ordinal);

        using var unreadable = Up(port, "--nodes", "x");
        Assert.Equal(2, await unreadable.WaitForExitAsync(Wait.Usual));
        Assert.Contains("--nodes: expected a whole number from 1 to 9", unreadable.Errors, StringComparison.Ordinal);

        using var other = Up(port, "--nodes", "5");
        Assert.Equal(2, await other.WaitForExitAsync(Wait.Usual));
        Assert.Contains("--nodes: expected 3", other.Errors, StringComparison.Ordinal);
    }

    [Fact]
    public async Task A_first_start_that_found_a_busy_port_leaves_the_choice_of_ports_open()
    {
        var port = FreePorts.Block(60);
        using (var taken = new System.Net.Sockets.TcpListener(System.Net.IPAddress.Loopback, port + 11))
        {
            taken.Start();
            using var refused = Up(port);
            Assert.Equal(1, await refused.WaitForExitAsync(Wait.Usual));
            Assert.Contains($"port {port + 11} is in use", refused.Errors, StringComparison.Ordinal);
            using var nested = KvorumProcess.Start("up", "--data-dir", _directory.At("new/up"), "--port", $"{port}");
            Assert.Equal(1, await nested.WaitForExitAsync(Wait.Usual));
            Assert.False(Directory.Exists(_directory.At("new")));
        }

        using var up = Up(port + 30);
        await Wait.UntilAsync("the table", Wait.Usual, () => up.HasExited || IsReady(up));
        Assert.True(IsReady(up), up.Errors);
        up.Signal(KvorumProcess.SigTerm);
        Assert.Equal(0, await up.WaitForExitAsync(Wait.Usual));
    }

    public void Dispose()
    {
        _http.Dispose();
        _directory.Dispose();
    }

    private static bool IsReady(KvorumProcess up) => up.Output.Contains("Ctrl-C stops", StringComparison.Ordinal);

    private static bool HasDocument(KvorumProcess up) => up.Output.EndsWith("\n}", StringComparison.Ordinal);

    private KvorumProcess Up(int port, params string[] arguments)
    {
        string[] all = ["up", "--data-dir", _directory.At("cluster"), "--port", $"{port}", .. arguments];
        return KvorumProcess.Start(KvorumProcess.Binary, all, SmallSegments);
    }

    /// <summary>Who answers on a port; null for nobody.</summary>
    private async Task<int?> PidAtAsync(int port)
    {
        try
        {
            return NodeState.Parse(await _http.GetStringAsync(new Uri($"http://127.0.0.1:{port}/"))).Pid;
        }
        catch (Exception e) when (e is HttpRequestException or SocketException)
        {
            return null;
        }
    }
}
