using System.Globalization;
using System.Net;
using System.Net.Sockets;
using System.Text.Json;
using Kvorum.RocksDb;

namespace Kvorum.SystemTests;

/// <summary>The guide's first minute with Redis: 'kvorum up --mirror-each', and what is there after kill -9.</summary>
[Trait("Campaign", "sample")]
public sealed class MirrorTests : IDisposable
{
    private readonly TemporaryDirectory _directory = new();
    private readonly HttpClient _http = new(new SocketsHttpHandler { UseProxy = false });

    [Fact]
    public async Task What_curl_wrote_on_one_node_is_in_the_redis_of_the_others_also_after_kill_9_of_all()
    {
        RequireRedis();
        var port = FreePorts.Block(30);
        string[] ports;
        string[] engine = RocksLibrary.Missing is null ? ["--engine", "rocksdb"] : [];
        using (var up = Up(port, ["--mirror-each", .. engine]))
        {
            ports = await MirrorPortsAsync(up);
            await GreetAsync(port, "hello");
            await AllSayAsync(ports, "hello");

            await AskAsync(ports[1], "SET", "greeting", "changed by somebody");
            string[] check = ["check", "consistency", "--mirrors", "--endpoints", $"http://127.0.0.1:{port}"];
            using var found = await KvorumProcess.RunAsync(check);
            Assert.Equal(1, found.ExitCode);
            Assert.Contains("Mirror of n2: differing keys repaired: 1", found.Output, StringComparison.Ordinal);
            using var repaired = await KvorumProcess.RunAsync(check);
            Assert.True(repaired.ExitCode == 0, repaired.Output + repaired.Errors);
            await KillAllAsync(up, ports);
        }

        string[] all = [.. new[] { 0, 1, 10, 11, 20, 21 }.Select(offset => $"{port + offset}"), .. ports];
        await Wait.UntilAsync("the end of all", Wait.Usual, () => !all.Any(IsListening));
        using var again = Up(port); // With mirrors, as before.
        await AllSayAsync(await MirrorPortsAsync(again), "hello");
        again.Signal(KvorumProcess.SigTerm);
        Assert.Equal(0, await again.WaitForExitAsync(Wait.Usual));
    }

    [Fact]
    public async Task A_redis_server_that_ends_is_told_with_the_line_that_starts_it_again()
    {
        RequireRedis();
        const string Line = "Start it again with:";
        var port = FreePorts.Block(10);
        using var up = Up(port, "--mirror-each", "--nodes", "1");
        var ports = await MirrorPortsAsync(up);
        await AskAsync(ports[0], "SHUTDOWN");
        await Wait.UntilAsync("word of it", Wait.Usual, () =>
            up.Errors.Contains(Line, StringComparison.Ordinal)
            && up.Errors.TrimEnd().EndsWith("--logfile redis.log", StringComparison.Ordinal));
        Assert.Contains($"The Redis server at redis://127.0.0.1:{ports[0]} exited: exit code 0.", up.Errors);

        var again = up.Errors[(up.Errors.IndexOf(Line, StringComparison.Ordinal) + Line.Length)..];
        using var server = KvorumProcess.Start("sh", ["-c", again], new Dictionary<string, string>());
        await GreetAsync(port, "hello again");
        await AllSayAsync(ports, "hello again");

        up.Signal(KvorumProcess.SigTerm);
        Assert.Equal(0, await up.WaitForExitAsync(Wait.Usual));
        Assert.Equal("hello again", await AskAsync(ports[0], "GET", "greeting")); // Started by hand, it stays.
        await AskAsync(ports[0], "SHUTDOWN");
        await server.WaitForExitAsync(Wait.Usual);
    }

    [Fact]
    public async Task Files_that_only_have_the_names_of_its_programs_do_not_stop_a_mirror()
    {
        RequireRedis();
        const string Script = """cd "$1" && touch flock redis-server && shift && PATH="$PWD:$PATH" exec "$0" "$@" """;
        var port = FreePorts.Block(10);
        using var up = KvorumProcess.Start(
            "sh",
            [
                "-c", Script, KvorumProcess.Binary, _directory.Path, "up", "--data-dir", "cluster", "--port", $"{port}",
                "--output", "json", "--mirror-each", "--nodes", "1",
            ],
            new Dictionary<string, string> { ["KVORUM_WAL_SEGMENT_BYTES"] = "4MiB" });

        var ports = await MirrorPortsAsync(up);
        await GreetAsync(port, "hello");

        await AllSayAsync(ports, "hello");
        up.Signal(KvorumProcess.SigTerm);
        Assert.Equal(0, await up.WaitForExitAsync(Wait.Usual));
    }

    [Fact]
    public async Task The_redis_of_a_secure_cluster_needs_a_password_that_only_its_user_can_read()
    {
        RequireRedis();
        var port = FreePorts.Block(10);
        var data = _directory.At("cluster");
        Directory.CreateDirectory($"{data}/n1.redis"); // As an earlier release left it.
        using var up = Up(port, "--secure", "--mirror-each", "--nodes", "1");
        var redis = (await MirrorPortsAsync(up))[0];
        var password = (await File.ReadAllTextAsync($"{data}/redis-password")).Trim();

        using var put = await KvorumProcess.RunAsync(
        [
            "put", "card", "4111", $"--endpoints=https://127.0.0.1:{port}", $"--cacert={data}/tls/ca.crt",
            "--user=root", $"--password-file={data}/root-password",
        ]);
        await Wait.UntilAsync("the key", Wait.Usual, async () =>
            await AskAsync(redis, "--no-auth-warning", "--pass", password, "GET", "card") == "4111");

        Assert.StartsWith("NOAUTH", await AskAsync(redis, "GET", "card"), StringComparison.Ordinal);
        Assert.DoesNotContain(password, up.Output + up.Errors, StringComparison.Ordinal);
        Assert.Equal(
            "600\n700\n600",
            (await Tool.RunAsync("sh", data, "-c", "stat -c %a redis-password n1.redis n1.log")).Trim());
        up.Signal(KvorumProcess.SigTerm);
        Assert.Equal(0, await up.WaitForExitAsync(Wait.Usual));
    }

    public void Dispose()
    {
        _http.Dispose();
        _directory.Dispose();
    }

    private static void RequireRedis()
    {
        Tool.Require("redis-server", "Debian package redis-server");
        Tool.Require("redis-cli", "Debian package redis-tools");
    }

    private async Task GreetAsync(int port, string greeting)
    {
        using var content = new StringContent(greeting);
        using var put = await _http.PutAsync(new Uri($"http://127.0.0.1:{port}/v1/kv/greeting"), content);
        Assert.True(put.IsSuccessStatusCode);
    }

    private static async Task<string[]> MirrorPortsAsync(KvorumProcess up)
    {
        await Wait.UntilAsync("the document", Wait.Usual, () => up.Output.EndsWith("\n}", StringComparison.Ordinal));
        using var document = JsonDocument.Parse(up.Output);
        return
        [
            .. document.RootElement.GetProperty("nodes").EnumerateArray()
                .Select(node => new Uri(node.GetProperty("mirror").GetString() ?? "").Port.ToString("D", null)),
        ];
    }

    /// <summary>'up', its nodes and their Redis servers, in one moment.</summary>
    private static async Task KillAllAsync(KvorumProcess up, string[] ports)
    {
        using var document = JsonDocument.Parse(up.Output);
        var pids = document.RootElement.GetProperty("nodes").EnumerateArray()
            .Select(node => $"{node.GetProperty("pid").GetInt32()}")
            .ToList();
        foreach (var port in ports)
        {
            var server = await AskAsync(port, "INFO", "server");
            var line = server.Split('\n').Single(line => line.StartsWith("process_id:", StringComparison.Ordinal));
            pids.Add(line.Split(':')[1].Trim());
        }

        using var kill = KvorumProcess.Start("kill", ["-9", $"{up.Pid}", .. pids], new Dictionary<string, string>());
        Assert.Equal(0, await kill.WaitForExitAsync(Wait.Usual));
    }

    private static async Task AllSayAsync(string[] ports, string value)
    {
        foreach (var port in ports)
        {
            await Wait.UntilAsync(
                $"'{value}' on port {port}", Wait.Usual, async () => await AskAsync(port, "GET", "greeting") == value);
        }
    }

    private static async Task<string> AskAsync(string port, params string[] words)
    {
        using var client = KvorumProcess.Start("redis-cli", ["-p", port, .. words], new Dictionary<string, string>());
        await client.WaitForExitAsync(Wait.Usual);
        return client.Output;
    }

    private KvorumProcess Up(int port, params string[] arguments) => KvorumProcess.Start(
        KvorumProcess.Binary,
        [
            "up", "--data-dir", _directory.At("cluster"), "--port", $"{port}", "--output", "json", .. arguments,
        ],
        new Dictionary<string, string> { ["KVORUM_WAL_SEGMENT_BYTES"] = "4MiB" });

    private static bool IsListening(string port)
    {
        using var socket = new Socket(AddressFamily.InterNetwork, SocketType.Stream, ProtocolType.Tcp);
        try
        {
            socket.Connect(IPAddress.Loopback, int.Parse(port, CultureInfo.InvariantCulture));
            return true;
        }
        catch (SocketException)
        {
            return false;
        }
    }
}
