using System.Net;
using Kvorum.Commands.Serve;
using Kvorum.Server.Cluster;
using Kvorum.Server.Documents;
using Kvorum.Server.Peers;

namespace Kvorum.SystemTests.Identity;

/// <summary>Takes the model's steps on three real processes.</summary>
internal sealed class RealMachines(ModelSetup setup) : IDisposable
{
    private static readonly string[] IdentityCodes =
        ["split-cluster", "foreign-peer", "foreign-directory", "must-join", "restore-waits"];

    /// <summary>A node reports a finding after three rounds, each of which may wait for a request's timeout.</summary>
    private static readonly TimeSpan Patience = 4 * Wait.Usual;

    private readonly TemporaryDirectory _root = new();
    private readonly HttpClient _http = new();
    private readonly int _port = FreePorts.Block(6);
    private readonly KvorumProcess?[] _processes = new KvorumProcess?[3];

    /// <summary>Takes a step, and waits until the machines look as the model predicts.</summary>
    public async Task<World> ApplyAsync(World before, ModelStep step)
    {
        var after = before.Slowly(step);
        int[] nodes = step.Act is Act.PowerOn or Act.PowerCut or Act.RetireDisks ? World.All : [step.Machine];
        foreach (var node in nodes)
        {
            await ActAsync(before, step.Act, node);
            if (step.IsAccident || step.Act is Act.Start or Act.PowerOn or Act.Join or Act.DropForceFlag)
            {
                Start(node, after.Machines[node], before.LeaderToJoin(node) ?? (node + 1) % 3);
            }
        }

        await ExpectAsync(after);
        return after;
    }

    public void Dispose()
    {
        Array.ForEach(_processes, process => process?.Dispose());
        _http.Dispose();
        _root.Dispose();
    }

    private async Task ActAsync(World before, Act act, int node)
    {
        var data = DataOf(node);
        if (act is Act.Join or (>= Act.Wipe and <= Act.RestoreAloneAndIgnore and not Act.Force) && Path.Exists(data))
        {
            Directory.Delete(data, recursive: true);
        }

        switch (act)
        {
            case Act.Stop or Act.PowerCut:
                _processes[node]?.Kill();
                break;
            case Act.Write:
                await RunAsync(node, "put", $"{before.NextWrite}", "v", $"--endpoints={Url(node)}", "--timeout=30s");
                break;
            case Act.SaveBackup:
                await RunAsync(node, "snapshot", "save", _root.At("backup.db"), $"--endpoints={Url(node)}");
                break;
            case Act.SaveImage:
                Mistakes.Machines.Copy(data, $"{data}.image");
                break;
            case Act.RetireDisks:
                Directory.Move(data, $"{data}.foreign");
                break;
            case Act.RollBack or Act.MountForeignDisk:
                Mistakes.Machines.Copy(act is Act.RollBack ? $"{data}.image" : $"{data}.foreign", data);
                break;
            case >= Act.RestoreAsMember and <= Act.RestoreAloneAndIgnore:
                var members = List(act is Act.RestoreAsMember ? World.All : [node]);
                await RunAsync(
                    node, ["snapshot", "restore", _root.At("backup.db"), "--bump-revision=99", members, .. Own(node)]);
                break;
        }
    }

    private void Start(int node, Machine machine, int joinThrough)
    {
        var cluster = machine.Listing is Listing.Join
            ? $"--join={Url(joinThrough)}"
            : List(machine.Listing is Listing.AllMembers ? World.All : [node]);
        string[] flags =
        [
            "serve", .. Own(node), cluster, "--wal-segment-bytes=8MiB", "--request-timeout=2s",
            $"--force-new-cluster={machine.Forces}", $"--ignore-running-cluster={machine.IgnoresRunningCluster}",
        ];
        _processes[node]?.Dispose();
        _processes[node] = KvorumProcess.Start(
            KvorumProcess.Binary, flags,
            new Dictionary<string, string> { [ServeSettings.StableLeadershipVariable] = "1" });
    }

    private async Task ExpectAsync(World world)
    {
        var expected = Outcome.Of(world);
        Outcome?[] found = [];
        try
        {
            await Wait.UntilAsync("the model's outcome", Patience, MatchesAsync, TimeSpan.FromMilliseconds(300));
        }
        catch (TimeoutException)
        {
            var details = World.All.Where(node => expected[node] != found[node]).Select(
                node => $"n{node}: expected {expected[node]}\nfound {found[node]}\n{_processes[node]?.Errors}\n");
            Assert.Fail($"{setup}: {string.Join(", ", world.Trace)}\n{string.Concat(details)}");
        }

        async Task<bool> MatchesAsync()
        {
            found = await Task.WhenAll(World.All.Select(node => ObserveAsync(node, world)));
            return found.SequenceEqual(expected);
        }
    }

    /// <returns>Null while the node starts, stops or takes part in a membership change.</returns>
    private async Task<Outcome?> ObserveAsync(int node, World world)
    {
        var isReplaced = File.Exists(Path.Combine(DataOf(node), IdentityMonitor.ReplacedFileName));
        var files = new Outcome(isReplaced, SplitRecord.Read(DataOf(node)).Length > 0);
        if (_processes[node] is not { HasExited: false })
        {
            return files;
        }

        try
        {
            var status = NodeReport.Parse(null, await _http.GetByteArrayAsync(new Uri(Url(node))));
            var writes = status.Leader is null ? null : await ReadAsync(node, world);
            var isChanging = status.MemberKinds?.Values.All(kind => kind == "voter") != true
                || status.CommitIndex < status.LastLogIndex || status.ClusterVersion < status.RequiredVersion;
            return writes is not null && isChanging ? null : files with
            {
                Runs = true,
                Writes = writes,
                MayVote = status.MayVote,
                Links = status.Connected.Count(peer => peer.Value && peer.Key != status.Name),
                Reports = status.SelfCheck?.Problems.Any(problem => IdentityCodes.Contains(problem.Code)) == true,
            };
        }
        catch (HttpRequestException)
        {
            return null;
        }
    }

    private async Task<string?> ReadAsync(int node, World world)
    {
        var writes = "";
        for (var key = 'a'; key <= world.NextWrite; key++)
        {
            using var response = await _http.GetAsync(new Uri($"{Url(node)}/v1/kv/{key}"));
            if (response.StatusCode is not (HttpStatusCode.OK or HttpStatusCode.NotFound))
            {
                return null;
            }

            writes += response.IsSuccessStatusCode ? key : "";
        }

        return writes;
    }

    private async Task RunAsync(int node, params string[] arguments)
    {
        using var command = KvorumProcess.Start(KvorumProcess.Binary, arguments, new Dictionary<string, string>());
        Assert.True(await command.WaitForExitAsync(Patience) == 0, command.Errors);
    }

    private string DataOf(int node) => _root.At($"n{node}");

    private string Url(int node) => $"http://127.0.0.1:{_port + node}";

    private string PeerUrl(int node) => $"http://127.0.0.1:{_port + 3 + node}";

    private string List(int[] nodes) =>
        $"--initial-cluster={string.Join(',', nodes.Select(node => $"n{node}={PeerUrl(node)}"))}";

    private string[] Own(int node) =>
    [
        $"--name=n{node}", $"--data-dir={DataOf(node)}", $"--listen-client-urls={Url(node)}",
        $"--listen-peer-urls={PeerUrl(node)}",
    ];
}
