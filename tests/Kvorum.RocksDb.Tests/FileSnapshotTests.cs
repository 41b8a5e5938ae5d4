using Kvorum.Kv;
using Kvorum.Node;
using Kvorum.Node.Tests;
using Kvorum.Storage;

namespace Kvorum.RocksDb.Tests;

/// <summary>Whole nodes: when a member that fell behind gets files, and when it gets rows.</summary>
public sealed class FileSnapshotTests : IAsyncDisposable
{
    private const string Installed = "Replaced the engine's files";
    private const string Refused = "Cannot take the leader's files";
    private const string NotSent = "Cannot send the engine's files";
    private const ulong Laggard = 3;

    private readonly LineLogger _log = new();
    private readonly TestCluster _cluster;
    private readonly SortedDictionary<ulong, IEngine> _engines = [];
    private Func<ulong, string, IEngine> _open = (node, path) => OpenRocks(node, path);
    private long _bytesPerSecond = FileSender.BytesPerSecondMin;
    private int _rounds;

    public FileSnapshotTests()
    {
        Assert.SkipWhen(RocksLibrary.Missing is not null, RocksLibrary.Missing ?? "");
        _cluster = new TestCluster(3, options => options with
        {
            OpenEngine = () => _engines[options.Node] = _open(options.Node, Path.Combine(options.DataPath, "engine")),
            TrailingEntries = 0,
            SnapshotChunkBytesMax = 1_000,
            SnapshotChunksInflightMax = 4,
            SnapshotBytesPerSecond = _bytesPerSecond,
        })
        { Loggers = _log };
    }

    private static CancellationToken Cancel => TestContext.Current.CancellationToken;

    public async ValueTask DisposeAsync()
    {
        await _cluster.DisposeAsync();
        _log.Dispose();
    }

    [Fact]
    public async Task A_member_takes_files_under_a_watcher_and_then_leads_and_sends_rows_to_the_memory_engine()
    {
        await StartAsync();
        using var watcher = _cluster[Laggard].Watch(new WatchOptions("0/"u8.ToArray(), "00"u8.ToArray(), 0), _ => { });
        await FallBehindAsync();
        await CatchUpAsync(Installed);
        List<KeyEvent> events = [];
        await TestCluster.UntilAsync("the missed events", () => watcher.Take(events).IsCurrent && events.Count >= 20);
        Assert.Equal(20, events.Count);

        // Only the member that took files has the last write, so it leads. The other one comes back empty.
        await _cluster.StopAsync(1);
        await TestCluster.PutAsync(await _cluster.LeaderAsync(), "last", "write");
        await _cluster.ConvergedAsync();
        await _cluster.StopAsync(2);
        _cluster.Start(1);
        Assert.Equal(Laggard, (await _cluster.LeaderAsync()).Status.Node);
        await _cluster.ConvergedAsync(); // The next snapshot cuts the log, so node 1 would get files.
        Directory.Delete(_cluster.PathOf(2), recursive: true);
        _open = (_, _) => MemoryEngine.Create();
        _cluster.Start(2);
        await _cluster.ConvergedAsync();

        Assert.Equal(HashOf(Laggard), HashOf(2));
        Assert.Equal([Installed], Outcomes());
    }

    [Theory]
    [InlineData("the memory engine", null)]
    [InlineData("an engine without files", null)]
    [InlineData("a slow link", null)]
    [InlineData("a failed checkpoint", NotSent)]
    [InlineData("no room for the stream", Refused)]
    [InlineData("no room for the files", Refused)]
    [InlineData("a damaged table", Refused)]
    public async Task A_member_gets_rows_after_at_most_one_attempt(string obstacle, string? outcome)
    {
        _bytesPerSecond -= obstacle == "a slow link" ? 1 : 0;
        _open = (node, path) => (node, obstacle) switch
        {
            (Laggard, "the memory engine") => MemoryEngine.Create(),
            (Laggard, "an engine without files") => RocksEngine.Open(path, TestDirectory.Options),
            (Laggard, "no room for the files") => OpenRocks(node, path, new HookedDisk(_ => HookedDisk.FailIf(true))),
            (Laggard, "a damaged table") => OpenRocks(node, path, new HookedDisk(step => Damage(step, path))),
            _ => OpenRocks(node, path),
        };
        var writes = 0;
        _cluster.Disks[Laggard] = new HookedDisk(step => HookedDisk.FailIf(
            obstacle == "no room for the stream" && Is(step, "write", "received.tmp") && ++writes == 3));
        await StartAsync();
        await FallBehindAsync();
        foreach (var node in obstacle == "a failed checkpoint" ? [1UL, 2UL] : Array.Empty<ulong>())
        {
            await File.WriteAllTextAsync(Path.Combine(_cluster.PathOf(node), "engine", "outgoing"), "", Cancel);
        }

        await CatchUpAsync(outcome is null ? [] : [outcome]);

        static void Damage(string step, string path)
        {
            if (Is(step, "write", FileArchive.Current))
            {
                var table = Directory.GetFiles(Path.Combine(path, "incoming"), "*.sst")[0];
                File.WriteAllBytes(table, [.. new byte[64], .. File.ReadAllBytes(table)[64..]]);
            }
        }
    }

    [Fact]
    public async Task A_member_with_a_long_read_gets_rows_and_the_next_time_files()
    {
        await StartAsync();
        await FallBehindAsync();
        using (var view = _engines[Laggard].OpenView())
        {
            await CatchUpAsync(Refused);
            Assert.Equal(0, view.Count(KeyRange.From([]), view.Revision));
        }

        await FallBehindAsync();
        await CatchUpAsync(Refused, Installed);
    }

    [Fact]
    public async Task A_member_refuses_local_reads_only_while_it_switches_to_the_files()
    {
        var query = new RangeQuery("0/"u8.ToArray(), "00"u8.ToArray());
        Exception? refusal = null;
        var disk = new HookedDisk(step =>
        {
            if (Is(step, "rename", CorruptionMarker.Name))
            {
                refusal = Record.Exception(() => _cluster[Laggard].ReadLocally(query));
            }
        });
        _open = (node, path) => OpenRocks(node, path, node == Laggard ? disk : null);
        await StartAsync();
        await FallBehindAsync();
        await CatchUpAsync(Installed);

        Assert.IsType<OverloadedException>(refusal);
        Assert.Equal(20, _cluster[Laggard].ReadLocally(query).Count);
    }

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public async Task A_member_that_stops_in_a_transfer_resumes_it_or_gets_rows_for_its_other_engine(bool keepsEngine)
    {
        var (writes, starts) = (0, 0);
        _cluster.Disks[Laggard] = new HookedDisk(step =>
        {
            starts += Is(step, "write", "received.meta") ? 1 : 0;
            if (Is(step, "write", "received.tmp") && ++writes == 3)
            {
                throw new IOException("A crash.");
            }
        });
        await StartAsync();
        await FallBehindAsync();
        await CrashAsync();
        if (!keepsEngine)
        {
            _open = (_, _) => MemoryEngine.Create();
        }

        _cluster.Start(Laggard);
        await _cluster.ConvergedAsync();

        Assert.Equal(HashOf(1), HashOf(Laggard));
        Assert.Equal(keepsEngine ? [Installed] : [Refused], Outcomes());
        Assert.Equal(keepsEngine ? 1 : 2, starts);
    }

    [Fact]
    public async Task A_member_that_stops_between_the_switch_and_the_reset_of_its_log_starts_with_the_new_state()
    {
        _cluster.Disks[Laggard] = new HookedDisk(step => HookedDisk.FailIf(Is(step, "rename", "received.tmp")));
        await StartAsync();
        await FallBehindAsync();
        await CrashAsync();

        _cluster.Start(Laggard);
        Assert.Equal(20, _engines[Laggard].KeyCount);
        await TestCluster.PutAsync(_cluster[1], "later", "write");
        await _cluster.ConvergedAsync();

        Assert.Equal(HashOf(1), HashOf(Laggard));
        Assert.Empty(Outcomes());
    }

    private static ReplaceableEngine OpenRocks(ulong node, string path, IDisk? disk = null) =>
        new(disk ?? new FileDisk(), path, TestDirectory.Options, new EngineIdentity(77, node));

    private static bool Is(string step, string verb, string file) =>
        step.StartsWith(verb, StringComparison.Ordinal) && step.EndsWith(file, StringComparison.Ordinal);

    private async Task StartAsync()
    {
        Array.ForEach([1UL, 2UL, Laggard], _cluster.Start);
        await TestCluster.UntilAsync("the cluster version", () =>
            _cluster.Nodes.All(node => node.Status.ClusterVersion == ClusterVersion.Latest));
        await _cluster.Nodes.SettledAsync();
    }

    /// <summary>The others write, and cut their logs.</summary>
    private async Task FallBehindAsync()
    {
        KvorumNode[] others = [_cluster[1], _cluster[2]];
        _cluster.Network.Isolate(Laggard);
        await others.SettledAsync();
        var random = new Random(_rounds);
        for (var i = 0; i < 20; i++)
        {
            await TestCluster.PutAsync(others[0], $"{_rounds}/{i}", random.GetHexString(i % 2 == 0 ? 2_000 : 10));
        }

        _rounds++;
        await others.SettledAsync();
        await Wait.UntilAsync("logs that begin after the laggard's end", Wait.Usual, async () =>
        {
            await Task.WhenAll(others.Select(node => node.TakeSnapshotAsync(Cancel)));
            return others.All(node => node.Status.LogStartIndex > _cluster[Laggard].Status.LastLogIndex);
        });
    }

    private async Task CatchUpAsync(params string[] outcomes)
    {
        _cluster.Network.Heal();
        await _cluster.ConvergedAsync();
        Assert.Equal(HashOf(1), HashOf(Laggard));
        Assert.Equal(outcomes, Outcomes());
        Assert.Empty(Directory.GetDirectories(_cluster.PathOf(Laggard), "incoming", SearchOption.AllDirectories));
    }

    private async Task CrashAsync()
    {
        _cluster.Network.Heal();
        await TestCluster.UntilAsync("the crash", () => _cluster[Laggard].Status.Role is NodeRole.Stopped);
        await _cluster.StopAsync(Laggard);
    }

    private string[] Outcomes() =>
    [
        .. _log.Lines.SelectMany(line =>
            ((string[])[Installed, Refused, NotSent]).Where(text => line.StartsWith(text, StringComparison.Ordinal))),
    ];

    private uint HashOf(ulong node)
    {
        using var view = _engines[node].OpenView();
        return new HashQuery(0).Execute(view, Cancel).Hash;
    }
}
