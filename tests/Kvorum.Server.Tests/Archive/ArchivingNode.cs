using Kvorum.Kv;
using Kvorum.Node;
using Kvorum.Server.Backup.Archive;
using Kvorum.Server.Documents;
using Kvorum.Server.Health;
using Kvorum.Server.Hosting;
using Kvorum.Server.Tests.Peers;

namespace Kvorum.Server.Tests.Archive;

/// <summary>The archive work of a real node, which a test steps by hand on its own clock.</summary>
internal sealed class ArchivingNode : IArchiveStore
{
    private readonly ArchiveTarget _target;
    private readonly FullBackups _backups;
    private readonly ArchiveMonitor _watch;

    public ArchivingNode(
        KvorumServer server, string root, TimeProvider time, ArchiveKey? key = null, TimeSpan? interval = null)
    {
        (Server, Root) = (server, root);
        var settings = new ArchiveSettings("/archive", key, TimeSpan.FromDays(7), TimeSpan.FromDays(1))
        { Interval = interval ?? ArchiveSettings.DefaultInterval };
        _target = new ArchiveTarget(
            server.Context.Options, settings, this, () => (KvorumNode)server.Context.Gate.RunningNode, time, Log)
        { Members = server.Context.Members };
        (Shipper, _backups, _watch) = (new LogShipper(_target), new FullBackups(_target), new ArchiveMonitor(_target));
    }

    public static CancellationToken Cancel => TestContext.Current.CancellationToken;

    public KvorumServer Server { get; }

    public LogShipper Shipper { get; }

    public RecordingLoggers Log { get; } = new();

    /// <summary>What is mounted at the archive's location.</summary>
    public string Root { get; set; }

    public bool MayDelete { get; set; } = true;

    public bool MayWrite { get; set; } = true;

    public Action? BeforePut { get; set; }

    public int Requests { get; private set; }

    public ArchiveStatus Status => _target.Progress.Status();

    public Timeline Timeline => _target.Progress.Current.Timeline ?? throw new InvalidOperationException("No leader.");

    public IEnumerable<Finding> Findings =>
        ArchiveFindings.Of(Checkup.Of(new NodeReport { Name = "n", Archive = Status }));

    public string[] Codes => [.. Findings.Select(finding => finding.Code)];

    public IEnumerable<string> Warnings =>
        Log.Messages.Where(message => message.StartsWith("Warning", StringComparison.Ordinal));

    private DirectoryStore Store
    {
        get
        {
            Requests++;
            return new DirectoryStore(Root);
        }
    }

    public static async Task BeginMigrationAsync(KvorumServer server)
    {
        await Wait.UntilAsync(
            "the cluster version", Wait.Usual, () => server.Node.Status.ClusterVersion >= ClusterVersion.Migration);
        await server.Node.ProposeAsync(
            new SetMigration(new Migration(7, MigrationPhase.Copying, 0)), TestNode.Patience, Cancel);
    }

    public void Step()
    {
        // A step that waits on the test's clock would otherwise hang the whole run.
        using var guard = CancellationTokenSource.CreateLinkedTokenSource(Cancel);
        guard.CancelAfter(4 * Wait.Usual);
        Shipper.Step(guard.Token);
        _backups.Step(guard.Token);
        _watch.Step(guard.Token);
    }

    public void Stop()
    {
        using var guard = CancellationTokenSource.CreateLinkedTokenSource(Cancel);
        guard.CancelAfter(4 * Wait.Usual);
        Shipper.Stop(guard.Token);
    }

    public async Task PutAsync()
    {
        await WriteAsync(bytes: 1);
        Step();
    }

    /// <summary>Leaves the write for a later step.</summary>
    public async Task WriteAsync(int bytes)
    {
        await Server.Node.ProposeAsync(new Put("key"u8.ToArray(), new byte[bytes]), TestNode.Patience, Cancel);
        _target.CatchUp(Cancel);
    }

    public IReadOnlyList<string> ListFolders(string folder, CancellationToken cancel) =>
        Store.ListFolders(folder, cancel);

    public IReadOnlyList<(string Name, long Bytes)> ListFiles(string folder, CancellationToken cancel) =>
        Store.ListFiles(folder, cancel);

    public bool Exists(string name, CancellationToken cancel) => Store.Exists(name, cancel);

    public Stream Open(string name, CancellationToken cancel) => Store.Open(name, cancel);

    public void Put(string name, Stream content, CancellationToken cancel)
    {
        BeforePut?.Invoke();
        (MayWrite ? Store : throw new IOException("Read-only file system")).Put(name, content, cancel);
    }

    public void Delete(string name, CancellationToken cancel) =>
        (MayDelete ? Store : throw new DeleteRefusedException("Access denied")).Delete(name, cancel);

    public void RemoveUnfinished(string folder, DateTimeOffset before, CancellationToken cancel) =>
        (MayDelete ? Store : throw new DeleteRefusedException("Access denied"))
            .RemoveUnfinished(folder, before, cancel);

    public void Dispose() => Log.Dispose();
}
