using Kvorum.Node;
using Kvorum.Server.Backup.Archive;
using Kvorum.Server.Backup.Scheduled;
using Kvorum.Server.Hosting;
using Kvorum.Server.Settings;
using Kvorum.Server.Tests.Hosting;
using Kvorum.Storage;
using static Kvorum.Server.Tests.Archive.ArchivingNode;

namespace Kvorum.Server.Tests.Archive;

/// <summary>An archive, its clock, and the nodes that use it.</summary>
internal sealed class ArchiveRig : IAsyncDisposable
{
    private readonly List<ArchivingNode> _nodes = [];

    public TemporaryDirectory Folder { get; } = new();

    public TestClock Clock { get; } = new() { HoldsTimers = true };

    public TestCluster Production { get; } = new(1);

    public TestCluster Staging { get; } = new(1);

    public string Root => Folder.At("archive");

    public string[] Timelines => [.. Timeline.All(new DirectoryStore(Root), Cancel).Select(one => one.Name)];

    public static ArchiveKey Key(byte seed) => new([.. Enumerable.Repeat(seed, 32)]);

    public static ServerOptions OptionsOf(TestCluster cluster) =>
        cluster.Options(1).WithNode(node => node with { WalSegmentBytes = 1 << 20 });

    public static void Copy(string from, string to)
    {
        foreach (var file in Directory.GetFiles(from, "*", SearchOption.AllDirectories))
        {
            var copy = new FileInfo(Path.Combine(to, Path.GetRelativePath(from, file)));
            copy.Directory?.Create();
            File.Copy(file, copy.FullName);
        }
    }

    /// <summary>As after a restart of the server: nothing is remembered but its data directory.</summary>
    public ArchivingNode Attach(KvorumServer server, string? root = null, ArchiveKey? key = null)
    {
        _nodes.Add(new ArchivingNode(server, root ?? Root, Clock, key));
        return _nodes[^1];
    }

    /// <summary>Starts a cluster of one; with <paramref name="writes"/>, it archives a write.</summary>
    public async Task<ArchivingNode> StartAsync(TestCluster cluster, bool writes = true)
    {
        var server = await cluster.StartAsync(OptionsOf(cluster));
        await Wait.UntilAsync("a leader", Wait.Usual, () => server.Node.Status.Role is NodeRole.Leader);
        var node = Attach(server);
        await (writes ? node.PutAsync() : Task.CompletedTask);
        return node;
    }

    /// <returns>The path of a backup of the node.</returns>
    public async Task<string> BackUpAsync(ArchivingNode node)
    {
        var settings = new BackupSettings(Folder.At("backups"), TimeSpan.FromDays(1), 1);
        await new BackupSchedule(node.Server.Context, settings, new FileDisk(), Clock, node.Log).StepAsync(Cancel);
        return Assert.Single(Directory.GetFiles(settings.Directory));
    }

    public void Pass(TimeSpan time, params ArchivingNode[] running)
    {
        Clock.Advance(time);
        Clock.DateShift += time;
        Array.ForEach(running, node => node.Step());
    }

    public void Look(int times, params ArchivingNode[] running)
    {
        for (var i = 0; i < times; i++)
        {
            Pass(ArchiveMonitor.CheckInterval, running);
        }
    }

    /// <summary>What 'kvorum backup full' does. One look of the running nodes must be enough.</summary>
    public ArchiveFile Request(ArchivingNode asked, params ArchivingNode[] running)
    {
        var waits = 0;
        return BackupRequest.Send([asked.Timeline], LookOnce, Cancel);

        void LookOnce()
        {
            Assert.Equal(1, ++waits);
            Look(1, running);
        }
    }

    /// <summary>Longer than the retention.</summary>
    public void Expire(params ArchivingNode[] running) => Pass(TimeSpan.FromDays(8), running);

    public async ValueTask DisposeAsync()
    {
        await Production.DisposeAsync();
        await Staging.DisposeAsync();
        _nodes.ForEach(node => node.Dispose());
        Folder.Dispose();
    }
}
