using System.Security.Cryptography;
using System.Text.Json.Nodes;

namespace Kvorum.SystemTests.Settings;

/// <summary>What etcd's own tools write and print, given to a node that is started in etcd's place.</summary>
[Trait("Campaign", "sample")]
public sealed class EtcdRunbookTests : IDisposable
{
    private readonly TemporaryDirectory _directory = new();
    private readonly List<KvorumProcess> _nodes = [];
    private readonly int _port = FreePorts.Block(6);

    private string Data => DataOf(0);

    [Theory]
    [InlineData("3.4", "memory", 2)]
    [InlineData("3.5", "rocksdb", 1_000_000_002)]
    public async Task A_restore_is_served_until_it_is_repeated(string version, string engine, long revision)
    {
        await SaveAsync();
        string[] bump = revision > 2 ? ["--bump-revision=1000000000", "--mark-compacted"] : [];
        string[] flags = [$"--engine={engine}", $"--initial-cluster=n0={PeerUrl(0)}"];
        await RestoreAsync(version, Data, bump);
        var before = Fingerprint();
        await File.WriteAllTextAsync(Path.Combine(Data, "notes.txt"), "");

        // What a kill during the conversion leaves.
        await File.WriteAllTextAsync(Path.Combine(Data, "etcd-restore"), "");
        await File.WriteAllTextAsync(Path.Combine(Data, "restore.incomplete"), "");
        await File.WriteAllTextAsync(Path.Combine(Data, "identity"), "half");
        await StartAsync(0, flags);
        Assert.Equal((revision, "1"), await GetAsync(0));
        await CtlAsync(0, "put", "a", "2");

        // A restart and a copy, which changes every file's time, keep the later write.
        await StopAsync();
        await RunAsync("cp", "-r", Data, $"{Data}.copy");
        Directory.Delete(Data, recursive: true);
        Directory.Move($"{Data}.copy", Data);
        await StartAsync(0, [.. flags, "--initial-cluster-token=another"]);
        Assert.Equal((revision + 1, "2"), await GetAsync(0));
        Assert.Equal(before, Fingerprint());
        await StopAsync();
        using var import = await KvorumProcess.RunAsync(["import", Data, $"--data-dir={DataOf(1)}"]);
        Assert.Contains("a data directory of Kvorum", import.Errors, StringComparison.Ordinal);

        await RestoreAsync(version, DataOf(2), bump);
        Directory.Delete(Path.Combine(Data, "member"), recursive: true);
        Directory.Move(Path.Combine(DataOf(2), "member"), Path.Combine(Data, "member"));
        await File.WriteAllTextAsync(Path.Combine(Data, "mirror"), ""); // It would let a mirror keep undone keys.
        await StartAsync(0, flags);
        Assert.Equal((revision, "1"), await GetAsync(0));
        var former = Assert.Single(Directory.GetDirectories(Data, "replaced-*"));
        Assert.All(["identity", "mirror"], name => Assert.True(File.Exists(Path.Combine(former, name)), name));
    }

    [Theory]
    [InlineData(0)]
    [InlineData(1_000)]
    public async Task Three_members_take_their_cluster_and_users_from_the_restore(long bump)
    {
        string[] raise = bump > 0 ? [$"--bump-revision={bump}", "--mark-compacted"] : [];
        const string Root = "--user=root:secret";
        await SaveAsync(["user", "add", "root:secret"], ["user", "grant-role", "root", "root"], ["auth", "enable"]);
        var members = string.Join(',', Enumerable.Range(0, 3).Select(node => $"n{node}={PeerUrl(node)}"));
        for (var node = 0; node < 3; node++)
        {
            await RestoreAsync(
                node == 0 && bump == 0 ? "3.4" : "3.5", DataOf(node),
                [
                    $"--name=n{node}", $"--initial-cluster={members}", "--initial-cluster-token=restored",
                    $"--initial-advertise-peer-urls={PeerUrl(node)}", $"--wal-dir={DataOf(node)}.wal", .. raise,
                ]);
        }

        await Task.WhenAll(Enumerable.Range(0, 3).Select(node => StartAsync(
            node, $"--wal-dir={DataOf(node)}.wal", $"--initial-cluster-token=stale{node}",
            "--initial-cluster-state=existing")));

        Assert.Equal((bump + 2, "1"), await GetAsync(2, Root));
        await CtlAsync(0, "put", "a", "2", Root);
        Assert.Equal((bump + 3, "2"), await GetAsync(1, Root));
        var listed = JsonNode.Parse(await CtlAsync(1, "member", "list", "-w=json", Root));
        Assert.Equal(3, listed?["members"]?.AsArray().Count);
        Assert.Contains("user name is empty", (await Assert.ThrowsAnyAsync<Exception>(() => GetAsync(0))).Message);
    }

    [Fact]
    public async Task A_restore_that_etcd_has_served_is_refused_but_its_snapshot_keeps_the_bump()
    {
        await SaveAsync();
        await RestoreAsync("3.5", Data, ["--bump-revision=1000000000", "--mark-compacted"]);
        using (KvorumProcess.Start(
            Tool.OfEtcd35("etcd"), [.. Flags(0), $"--advertise-client-urls={ClientUrl(0)}"], NoVariables()))
        {
            await CtlAsync(0, "put", "a", "2", "--dial-timeout=30s", "--command-timeout=30s");
            await CtlAsync(0, "snapshot", "save", _directory.At("bumped.db"));
        }

        using var refused = await KvorumProcess.RunAsync(Flags(0));
        Assert.Equal(1, refused.ExitCode);
        Assert.Contains("may lack committed writes", refused.Errors, StringComparison.Ordinal);
        Assert.Equal(["member"], Directory.GetFileSystemEntries(Data).Select(Path.GetFileName));

        await RunAsync(KvorumProcess.Binary, ["import", _directory.At("bumped.db"), .. Flags(1)]);
        await StartAsync(1);
        Assert.Equal((1_000_000_003, "2"), await GetAsync(1));
    }

    /// <summary>The quotes stay, as with 'docker run --env-file'.</summary>
    [Fact]
    public async Task The_lines_of_member_add_are_the_environment_of_the_new_member()
    {
        EtcdCtl.Require();
        await StartAsync(0, "--initial-cluster-token=own");
        await CtlAsync(0, "put", "a", "1");
        var printed = await CtlAsync(0, "member", "add", "n1", $"--peer-urls={PeerUrl(1)}");
        var variables = printed.Split('\n').Where(line => line.StartsWith("ETCD_", StringComparison.Ordinal))
            .Select(line => line.Split('=', 2)).ToDictionary(line => line[0], line => line[1]);

        _nodes.Add(KvorumProcess.Start(KvorumProcess.Binary, Flags(1)[1..], variables));

        await ReadyAsync(1, _nodes[^1]);
        Assert.Equal((2, "1"), await GetAsync(1));
    }

    public void Dispose()
    {
        _nodes.ForEach(node => node.Dispose());
        _directory.Dispose();
    }

    private static Dictionary<string, string> NoVariables() => new() { ["ETCDCTL_API"] = "3" };

    private static async Task RunAsync(string program, params string[] arguments)
    {
        using var process = KvorumProcess.Start(program, arguments, NoVariables());
        Assert.True(await process.WaitForExitAsync(Wait.Usual) == 0, process.Errors);
    }

    private string DataOf(int node) => _directory.At($"n{node}");

    private string ClientUrl(int node) => $"http://127.0.0.1:{_port + (2 * node)}";

    private string PeerUrl(int node) => $"http://127.0.0.1:{_port + (2 * node) + 1}";

    private string[] Flags(int node) =>
    [
        $"--name=n{node}", $"--data-dir={DataOf(node)}", $"--listen-client-urls={ClientUrl(node)}",
        $"--listen-peer-urls={PeerUrl(node)}",
    ];

    private Task<string> CtlAsync(int node, params string[] arguments) =>
        EtcdCtl.RunAsync([ClientUrl(node)], arguments);

    private async Task<(long Revision, string Value)> GetAsync(int node, params string[] flags)
    {
        var found = JsonNode.Parse(await CtlAsync(node, ["get", "a", "-w=json", .. flags]));
        var value = Convert.FromBase64String((string?)found?["kvs"]?[0]?["value"] ?? "");
        return ((long?)found?["header"]?["revision"] ?? 0, System.Text.Encoding.UTF8.GetString(value));
    }

    /// <summary>A snapshot of a real etcd with a = 1, after these commands.</summary>
    private async Task SaveAsync(params string[][] commands)
    {
        EtcdCtl.Require();
        using var etcd = await EtcdProcess.StartAsync("--bcrypt-cost=4");
        foreach (var command in commands.Prepend(["put", "a", "1"]))
        {
            await EtcdCtl.RunAsync([etcd.ClientUrl], command);
        }

        string[] login = commands.Length > 0 ? ["--user=root:secret"] : [];
        await EtcdCtl.RunAsync([etcd.ClientUrl], ["snapshot", "save", _directory.At("saved.db"), .. login]);
    }

    private Task RestoreAsync(string version, string data, string[] flags) => RunAsync(
        version == "3.4" ? "etcdctl" : Tool.OfEtcd35("etcdutl"),
        ["snapshot", "restore", _directory.At("saved.db"), $"--data-dir={data}", .. flags]);

    private Task StartAsync(int node, params string[] flags)
    {
        _nodes.Add(KvorumProcess.Start([.. Flags(node), .. flags]));
        return ReadyAsync(node, _nodes[^1]);
    }

    private async Task ReadyAsync(int node, KvorumProcess process)
    {
        using var http = new HttpClient();
        var url = new Uri($"{ClientUrl(node)}/readyz");
        var failure = await Record.ExceptionAsync(() => Wait.UntilAsync($"n{node}", Wait.Usual, async () =>
            process.HasExited || await Record.ExceptionAsync(() => http.GetStringAsync(url)) is null));
        Assert.True(failure is null && !process.HasExited, $"{failure?.Message}\n{process.Errors}");
    }

    private async Task StopAsync()
    {
        _nodes[^1].Signal(KvorumProcess.SigTerm);
        Assert.Equal(0, await _nodes[^1].WaitForExitAsync(Wait.Usual));
    }

    private string[] Fingerprint() =>
    [
        .. Directory.GetFiles(Path.Combine(Data, "member"), "*", SearchOption.AllDirectories).Order()
            .Select(file => $"{file} {Convert.ToHexString(SHA256.HashData(File.ReadAllBytes(file)))}"),
    ];
}
