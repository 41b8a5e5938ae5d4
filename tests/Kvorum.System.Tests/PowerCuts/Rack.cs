using Kvorum.Client;
using Kvorum.Storage;

namespace Kvorum.SystemTests.PowerCuts;

/// <summary>Nodes and disks that lose power together, once. strace counts the syncs of one process.</summary>
/// <param name="cutAt">The power fails at about this sync of that process, or else as soon as its work is done.</param>
internal sealed class Rack(string fileSystem, string engine, int cutAt) : IAsyncDisposable
{
    private static readonly TimeSpan Patience = 4 * Wait.Usual;

    /// <summary>A hundred writes then fill segments, take snapshots and flush RocksDB.</summary>
    private static readonly string[] SmallFiles =
        ["--wal-segment-bytes", "1MiB", "--snapshot-count=30", "--trailing-entries=5"];

    private readonly TemporaryDirectory _safe = new();
    private readonly List<LoopDisk> _disks = [];
    private Cluster? _cluster;
    private int _acknowledged;

    public string Engine => engine;

    public Cluster Cluster => _cluster ?? throw new InvalidOperationException("The rack has no nodes.");

    public ClusterNode N1 => Cluster.Nodes[0];

    /// <summary>What strace does to each sync. The delay lets the test cut between two of them.</summary>
    public string Injection { get; init; } = "delay_enter=20ms";

    /// <summary>How many syncs had begun at the cut.</summary>
    public int Syncs { get; private set; }

    public int Acknowledged => Volatile.Read(ref _acknowledged);

    public string Logs => _cluster?.Logs() ?? "";

    private string[] Tracer =>
    [
        Tool.Require("strace", "Debian package strace"), "-Dfqq", "--seccomp-bpf", "-o", Safe("trace"),
        "-e", "trace=fsync,fdatasync", "-e", $"inject=fsync,fdatasync:{Injection}",
    ];

    public static string[] Program(params string[] arguments) => [KvorumProcess.Binary, .. arguments];

    public static Task UntilAsync(string what, Func<bool> holds) => Wait.UntilAsync(what, Patience, holds);

    public static KvorumProcess Start(string[] command) =>
        KvorumProcess.Start(command[0], command[1..], new Dictionary<string, string>());

    public static async Task RunAsync(string[] command)
    {
        using var process = Start(command);
        Assert.True(await process.WaitForExitAsync(Patience) == 0, $"{string.Join(' ', command)}: {process.Errors}");
    }

    /// <summary>A path that the cut does not affect.</summary>
    public string Safe(string name) => _safe.At(name);

    /// <summary>A path on a disk of its own, where no other sync can hide a missing one.</summary>
    public async Task<string> OnNewDiskAsync(string name)
    {
        _disks.Add(new LoopDisk(fileSystem));
        await _disks[^1].FormatAsync();
        return Path.Combine(_disks[^1].Root, name);
    }

    /// <summary>Replaces the nodes with new ones on empty disks, and does not start them.</summary>
    public async Task InstallAsync(int nodes, params string[] flags)
    {
        var paths = new Queue<string>();
        while (paths.Count < nodes)
        {
            paths.Enqueue(await OnNewDiskAsync("data"));
        }

        _cluster?.Dispose();
        _cluster = new Cluster(nodes, _ => paths.Dequeue(), [.. SmallFiles, $"--engine={engine}", .. flags]);
    }

    /// <summary>Starts a cluster with a snapshot and some later writes.</summary>
    public async Task FillAsync(int nodes, params string[] flags)
    {
        await InstallAsync(nodes, flags);
        Cluster.Nodes.ToList().ForEach(node => node.Start());
        await WriteAsync(N1, 40);
    }

    /// <summary>Writes the next keys in order, and repeats each until it is acknowledged.</summary>
    public async Task WriteAsync(ClusterNode node, int count)
    {
        for (var i = 0; i < count; i++)
        {
            await PutAsync(node, $"/v1/kv/{KeyOf(_acknowledged)}", ValueOf(_acknowledged));
            Interlocked.Increment(ref _acknowledged);
        }
    }

    /// <summary>Starts a node, and cuts the power during or after some work with it.</summary>
    /// <param name="work">It must end when the node does.</param>
    /// <returns>Whether the work was done before the cut.</returns>
    public Task<bool> CutNodeAsync(ClusterNode node, Func<Task> work)
    {
        node.Launcher = Tracer;
        node.Start();
        node.Launcher = [];
        return CutAsync(node.Process, work());
    }

    /// <returns>Whether the command had succeeded before the cut.</returns>
    public async Task<bool> CutCommandAsync(string[] command)
    {
        using var process = Start([.. Tracer, .. command]);
        return await CutAsync(process, SucceedAsync());

        async Task SucceedAsync() => Assert.True(await process.WaitForExitAsync(Patience) == 0, process.Errors);
    }

    /// <summary>Starts these nodes, or all. Each must have every acknowledged write, and take another.</summary>
    public async Task VerifyAsync(params ClusterNode[] nodes)
    {
        nodes = nodes.Length > 0 ? nodes : [.. Cluster.Nodes];
        nodes.Where(node => !node.IsRunning).ToList().ForEach(node => node.Start());
        foreach (var node in nodes)
        {
            await PutAsync(node, "/v1/kv/after", "the cut");
            using var client = new KvorumClient(
                new KvorumClientOptions { Endpoints = [new(node.ClientUrl)], Timeout = Patience });
            var found = (await client.ListAsync(KeyRange.All)).Items.ToDictionary(one => $"{one.Key}", one => one.Text);
            var lost = Enumerable.Range(0, _acknowledged).Count(i => found.GetValueOrDefault(KeyOf(i)) != ValueOf(i));
            Assert.True(lost == 0, $"{node.Name} lost {lost} of {_acknowledged} acknowledged writes.");
            await Wait.UntilAsync($"the vote of {node.Name}", Patience, async () =>
                (await node.SendAsync(HttpMethod.Get, "/")).Body.Contains("\"may_vote\":true"));
        }

        await Cluster.ConvergeAsync(Patience);
    }

    public async ValueTask DisposeAsync()
    {
        _cluster?.Dispose();
        foreach (var disk in _disks)
        {
            await disk.DisposeAsync();
        }

        _safe.Dispose();
    }

    private static string KeyOf(int write) => $"key{write}";

    private static string ValueOf(int write) => new Random(write).GetHexString(25_000);

    private static Task PutAsync(ClusterNode node, string path, string body) =>
        Wait.UntilAsync($"a write of {path} on {node.Name}", Patience, async () =>
        {
            Assert.True(node.IsRunning, $"{node.Name} has exited.");
            return (await node.SendAsync(HttpMethod.Put, path, body)).Status == 204;
        });

    private int CountSyncs() =>
        File.Exists(Safe("trace")) ? File.ReadAllText(Safe("trace")).AsSpan().Count("sync(") : 0;

    private async Task<bool> CutAsync(KvorumProcess traced, Task work)
    {
        await UntilAsync("the moment of the cut", () => work.IsCompleted || CountSyncs() >= cutAt);

        // Count only what was reported before the cut, because a sync may succeed on a disk that is being stopped.
        var isDone = work.IsCompleted;
        var acknowledged = Acknowledged;
        var processes = Cluster.Running.Select(node => node.Process).Append(traced).Where(one => !one.HasExited)
            .Distinct().ToList();
        var children = processes.ConvertAll(process => Descendants.OfStopped(process.Pid));
        Syncs = CountSyncs();
        foreach (var disk in !isDone && cutAt % 2 == 0 ? _disks : [])
        {
            // Another program's sync commits the journal, so files can keep their names but lose their content.
            using var other = File.OpenHandle($"{disk.Root}/other", FileMode.Create, FileAccess.Write);
            FileDisk.Sync(other, "other");
        }

        _disks.ForEach(disk => disk.Cut());
        children.ForEach(some => some.Kill());
        processes.ForEach(process => process.Kill());
        await (isDone ? work : Task.WhenAny(work));
        _acknowledged = acknowledged;
        await Task.WhenAll(_disks.Select(disk => disk.RebootAsync()));
        return isDone;
    }
}
