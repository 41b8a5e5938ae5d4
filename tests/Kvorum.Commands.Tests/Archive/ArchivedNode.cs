using System.Text;
using Kvorum.Client;
using Kvorum.Commands.Archive;
using Kvorum.Kv;
using Kvorum.Server.Backup.Archive;
using Kvorum.Server.Backup.Replay;
using Kvorum.Server.Documents;
using Kvorum.Server.Hosting;
using Kvorum.Server.Settings;
using Microsoft.Extensions.Logging.Abstractions;

namespace Kvorum.Commands.Tests.Archive;

/// <summary>A real node in this process, whose archive is a directory that a test can swap, break or hang.</summary>
internal sealed class ArchivedNode : IArchiveStore, IAsyncDisposable
{
    private readonly int _port = FreePorts.Block(2);
    private volatile string _mount = "archive";
    private volatile Action? _beforePut;
    private KvorumServer? _server;

    public ArchivedNode() => Client = new KvorumClient(
        new KvorumClientOptions { Endpoints = [new Uri($"http://127.0.0.1:{_port}")], Timeout = Wait.Usual });

    public static CancellationToken Cancel => TestContext.Current.CancellationToken;

    public TemporaryDirectory Folder { get; } = new();

    public KvorumClient Client { get; }

    public KvorumServer Server => _server ?? throw new InvalidOperationException("The node is not running.");

    public ArchiveStatus Status => Server.Sources.Feature<ArchiveFeature>()!.Status; // It has an archive.

    public string Root => Folder.At(_mount);

    public Action? BeforePut { set => _beforePut = value; }

    public Action? BeforeDelete { get; set; }

    private DirectoryStore Store => new(Root);

    public void Mount(string name) => _mount = name;

    public ServerOptions Options(Func<ArchivingOptions, ArchivingOptions> change) => Options().With(change);

    public ServerOptions Options() => new ServerOptions
    {
        Name = "n1",
        DataPath = Folder.At("n1"),
        ListenClientUrls = [new Uri($"http://127.0.0.1:{_port}")],
        AdvertiseClientUrls = [new Uri($"http://127.0.0.1:{_port}")],
        ListenPeerUrls = [new Uri($"http://127.0.0.1:{_port + 1}")],
        InitialCluster = [new("n1", new Uri($"http://127.0.0.1:{_port + 1}"))],
        Node = ServerOptions.Defaults.Node with { WalSegmentBytes = 1 << 20 },
        FirstNodeWait = TimeSpan.Zero,
    }.With(new ArchivingOptions { Location = "s3://hooked", OpenBucket = _ => this });

    public async Task StartAsync(ServerOptions? options = null, bool waits = true)
    {
        _server = await KvorumServer.StartAsync(options ?? Options(), NullLoggerFactory.Instance, Cancel);
        await (waits ? ArchivedAsync(1) : Task.CompletedTask);
    }

    public async Task StopAsync()
    {
        await (_server?.DisposeAsync() ?? ValueTask.CompletedTask);
        _server = null;
    }

    public Task ArchivedAsync(long revision) =>
        Wait.UntilAsync($"revision {revision} in the archive", Wait.Usual, () => Status.Revision >= revision);

    /// <summary>Includes entries that raise no revision. A stop waits only briefly for them.</summary>
    public Task LogArchivedAsync()
    {
        var last = ((Node.KvorumNode)Server.Context.Gate.RunningNode).Marks.Last.Index;
        return Wait.UntilAsync(
            $"entry {last} in the archive", Wait.Usual, () => Survey()[0].Timeline.LogFrom(last, Cancel).Any());
    }

    /// <summary>Each write gets a file of its own.</summary>
    public async Task<long> PutAsync(string key, string value)
    {
        var revision = await Client.PutAsync(key, value, cancellationToken: Cancel);
        await ArchivedAsync(revision);
        return revision;
    }

    public ArchiveSource Source(string? keyPath = null, string? timeline = null) =>
        ArchiveSource.Open(Root, keyPath, timeline);

    public IReadOnlyList<Survey> Survey() => Source().Survey(Cancel);

    public string PathOf(long revision) =>
        Directory.GetFiles(Root, $"*-r{revision}.log", SearchOption.AllDirectories)
            .Order(StringComparer.Ordinal).First();

    /// <summary>The value of "key" at a moment.</summary>
    public string? Restore(PointInTime moment, string? keyPath = null, string? timeline = null) =>
        Restore(Source(keyPath, timeline), moment);

    public static string? Restore(ArchiveSource source, PointInTime moment)
    {
        using var engine = MemoryEngine.Create();
        var replay = new ArchiveReplay(source, engine, Cancel);
        replay.Restore(moment);
        using var view = replay.State.OpenView();
        return view.TryGet("key"u8, view.Revision, out var row) ? Encoding.UTF8.GetString(row.Value) : null;
    }

    public string[] Verify()
    {
        using var engine = MemoryEngine.Create();
        var (replay, surveys) = (new ArchiveReplay(Source(), engine, Cancel), Survey());
        return
        [
            .. surveys.SelectMany(ArchiveSource.ProblemsOf),
            .. surveys.SelectMany(replay.Verify),
        ];
    }

    public async ValueTask DisposeAsync()
    {
        Client.Dispose();
        await StopAsync();
        Folder.Dispose();
    }

    IReadOnlyList<string> IArchiveStore.ListFolders(string folder, CancellationToken cancel) =>
        Store.ListFolders(folder, cancel);

    IReadOnlyList<(string Name, long Bytes)> IArchiveStore.ListFiles(string folder, CancellationToken cancel) =>
        Store.ListFiles(folder, cancel);

    bool IArchiveStore.Exists(string name, CancellationToken cancel) => Store.Exists(name, cancel);

    Stream IArchiveStore.Open(string name, CancellationToken cancel) => Store.Open(name, cancel);

    void IArchiveStore.Put(string name, Stream content, CancellationToken cancel)
    {
        _beforePut?.Invoke();
        cancel.ThrowIfCancellationRequested();
        Store.Put(name, content, cancel);
    }

    void IArchiveStore.Delete(string name, CancellationToken cancel)
    {
        BeforeDelete?.Invoke();
        Store.Delete(name, cancel);
    }

    void IArchiveStore.RemoveUnfinished(string folder, DateTimeOffset before, CancellationToken cancel) =>
        Store.RemoveUnfinished(folder, before, cancel);

    void IDisposable.Dispose()
    {
    }
}
