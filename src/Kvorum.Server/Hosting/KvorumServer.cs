using Kvorum.Kv;
using Kvorum.Node;
using Kvorum.Server.Dashboard;
using Kvorum.Server.Lab;
using Kvorum.Server.Mirror;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Http;
using Microsoft.Extensions.Logging;

namespace Kvorum.Server;

/// <summary>A node with its listeners: peers, and clients where they have a port of their own.</summary>
public sealed class KvorumServer : IAsyncDisposable
{
    private readonly NodeHost _host;
    private readonly OpenPages _pages;
    private readonly ServerContext _context;
    private readonly WebApplication? _clients;
    private readonly MembershipWatch _watch;
    private readonly ServerTls _tls;
    private readonly ILogger _logger;
    private readonly CancellationTokenSource _watchStop = new();
    private readonly Lock _stopLock = new();
    private Task _watching = Task.CompletedTask;
    private Task? _stopping;

    private KvorumServer(
        NodeHost host, ServerContext context, WebApplication? clients, MembershipWatch watch, ServerTls tls,
        ILogger logger)
    {
        _host = host;
        _pages = new OpenPages(context);
        _context = context;
        _clients = clients;
        _watch = watch;
        _tls = tls;
        _logger = logger;
    }

    /// <summary>The node; after a lab stopped it and opened it again, the one there is now.</summary>
    public KvorumNode Node => _host.Node;

    /// <summary>Where clients are served: the listen URLs, with the ports chosen where they said 0.</summary>
    public IReadOnlyList<Uri> ClientUrls => _clients is null ? [] : Listeners.UrlsOf(_clients);

    /// <summary>The same for peers.</summary>
    internal IReadOnlyList<Uri> PeerUrls => _host.PeerUrls;

    internal FaultLab? Lab => _host.Lab;

    /// <summary>What routes need that serve clients elsewhere.</summary>
    internal ServerContext Context => _context;

    /// <summary>
    /// Ends when the node stopped by itself, with the exception that says why; not when a lab made it stop.
    /// </summary>
    public Task Stopped => _host.Lab?.Node.Stopped ?? Node.Stopped;

    /// <summary>
    /// Ends when this node was removed from its cluster, with a message that says so and what to do; the server still
    /// runs then, and its caller should stop it.
    /// </summary>
    public Task<string> Removed => _watch.Removed;

    /// <summary>Opens the node and its ports; returns when both listen.</summary>
    /// <remarks>
    /// Checks first whether the ports are free, then asks to be admitted where a new directory joins a cluster (which
    /// may take a minute), then opens the data directory, then the ports.
    /// </remarks>
    /// <exception cref="ArgumentException">
    /// An option, or a file it names, is wrong; the message names it and what was expected.
    /// </exception>
    /// <exception cref="IOException">
    /// A port is busy, the data directory cannot be used, or the cluster does not take this node in; the message says
    /// which and why.
    /// </exception>
    public static Task<KvorumServer> StartAsync(
        ServerOptions options, ILoggerFactory loggers, CancellationToken cancel) =>
        StartAsync(options, loggers, TimeProvider.System, cancel);

    /// <summary>The same with the clock of the program around the node.</summary>
    internal static async Task<KvorumServer> StartAsync(
        ServerOptions options, ILoggerFactory loggers, TimeProvider time, CancellationToken cancel)
    {
        options = OptionCheck.Resolve(options);
        RestoreTarget.RefuseIncomplete(options.DataPath);
        DataPathCheck.BeforeStart(options, loggers.CreateLogger<KvorumServer>());
        Listeners.RequireFree("listen-client-urls", options.ListenClientUrls);
        Listeners.RequireFree("listen-peer-urls", options.ListenPeerUrls);

        var tls = new ServerTls(options, loggers.CreateLogger<KvorumServer>(), time);
        try
        {
            return await StartAsync(options, tls, loggers, time, cancel).ConfigureAwait(false);
        }
        catch
        {
            tls.Dispose();
            throw;
        }
    }

    /// <summary>Stops taking requests, hands leadership over, closes everything.</summary>
    public Task StopAsync()
    {
        lock (_stopLock)
        {
            return _stopping ??= StopOnceAsync();
        }
    }

    public async ValueTask DisposeAsync() => await StopAsync().ConfigureAwait(false);

    /// <summary>
    /// Says to clients that this node stops soon, and ends their streams; all else goes on. Changes nothing once the
    /// node stops.
    /// </summary>
    internal void BeginDraining()
    {
        lock (_stopLock)
        {
            if (_stopping is null)
            {
                _context.BeginDraining();
            }
        }
    }

    internal static NodeOptions NodeOptionsOf(ServerOptions options, MemberNote note)
    {
        var tick = ServerLimits.TickInterval;
        return new NodeOptions
        {
            Name = options.Name,
            Node = note.Node,
            ClusterId = note.ClusterId,
            Voters = note.IsJoined ? [] : [.. note.Members.Select(member => member.Node)],
            InitialMembers =
            [
                .. note.Members.Select(member => new MemberAddress(
                    member.Node, member.Name, member.PeerUrl?.AbsoluteUri.TrimEnd('/') ?? "", [])),
            ],
            IsJoining = note.IsJoined,
            DataPath = options.DataPath,
            TickInterval = tick,
            HeartbeatTicks = (int)(options.HeartbeatInterval / tick),
            ElectionTicks = (int)(options.ElectionTimeout / tick),
            MemoryBytesMax = GC.GetGCMemoryInfo().TotalAvailableMemoryBytes,
            SnapshotLogBytes = options.SnapshotLogBytes,
            TrailingEntries = options.TrailingEntries,
            WalSegmentBytes = options.WalSegmentBytes,
            SnapshotBytesPerSecond = options.SnapshotBytesPerSecond,
            SlowSyncMax = options.SlowSyncMax,
            OpenEngine = options.Engine is { } engine
                ? () => engine.Open(new EngineOwner(options.DataPath, note.ClusterId, note.Node))
                : MemoryEngine.Create,
            EngineBytesMax = options.EngineBytesMax
                ?? (options.Engine is null ? ServerLimits.EngineBytesDefault : long.MaxValue),
            RoundTripInterval = ServerLimits.RoundTripInterval,
            HistoryAge = options.HistoryAge,
            HistoryRevisions = options.HistoryRevisions,
        };
    }

    internal RequestDelegate BuildRoutes(IServiceProvider services) =>
        RouteTable.Build(services, _context, _pages, Lab);

    private static async Task<KvorumServer> StartAsync(
        ServerOptions options, ServerTls tls, ILoggerFactory loggers, TimeProvider time, CancellationToken cancel)
    {
        var logger = loggers.CreateLogger<KvorumServer>();
        var note = await new Admission(options, tls, logger, time).DecideAsync(cancel).ConfigureAwait(false);
        var recording = new Recording(options.Name, time);
        var lab = options.Lab is null ? null : new FaultLab(options, recording, logger, time);
        var host = new NodeHost(options, note, tls, loggers, time) { Recording = recording, Lab = lab };
        try
        {
            await host.OpenAsync(cancel).ConfigureAwait(false);
        }
        catch
        {
            lab?.Dispose();
            throw;
        }

        var context = new ServerContext(
            lab?.Kvorum ?? (IKvorum)host.Node, host.Node.Metrics, options, note.Members,
            node => host.Transport.ClientUrlOf(node), time, () => host.Transport.FramesDropped)
        {
            Recording = recording,
            NewMemberClient = () => JoinQuestion.NewClient(tls),
            BytesSent = () => host.Transport.BytesSent,
        };
        lab?.Begin(context, host);
        var mirror = RedisMirror.Of(context, loggers);
        context.Mirror = mirror?.Board;
        var watch = new MembershipWatch(
            context.Kvorum, options, () => host.Transport.ThoseWhoDisownThisNode(), logger, time);
        var clients = options.ListenClientUrls.Count == 0
            ? null
            : Listeners.BuildClients(options.ListenClientUrls, tls.Clients, context.Connections, loggers);
        var server = new KvorumServer(host, context, clients, watch, tls, logger);
        try
        {
            await host.ListenAsync(cancel).ConfigureAwait(false);
            if (clients is not null)
            {
                clients.Run(server.BuildRoutes(clients.Services));
                await Listeners.StartAsync(clients, "listen-client-urls", options.ListenClientUrls, cancel)
                    .ConfigureAwait(false);
            }

            server._watching = Task.WhenAll(
                watch.RunAsync(server._watchStop.Token), new Figures(context).RunAsync(server._watchStop.Token),
                new PeerUrlUpdate(context, logger).RunAsync(server._watchStop.Token),
                mirror?.RunAsync(server._watchStop.Token) ?? Task.CompletedTask);
            server._logger.Serving(
                options.Name, clients is null ? "the ports of its program" : UrlsText(Listeners.UrlsOf(clients)),
                UrlsText(host.PeerUrls));
            return server;
        }
        catch
        {
            await server.DisposeAsync().ConfigureAwait(false);
            throw;
        }
    }

    private static string UrlsText(IReadOnlyList<Uri> urls) =>
        string.Join(", ", urls.Select(url => url.AbsoluteUri.TrimEnd('/')));

    private async Task StopOnceAsync()
    {
        _logger.Draining(_context.Options.Name);
        _context.BeginDraining();
        await _watchStop.CancelAsync().ConfigureAwait(false);
        await _watching.ConfigureAwait(false);
        if (_clients is not null)
        {
            await _clients.StopAsync().ConfigureAwait(false);
        }

        try
        {
            if (_host.Lab is not { } lab || await lab.Node.LeaveAsync().ConfigureAwait(false))
            {
                await _host.CloseAsync(ServerLimits.HandOverTimeout).ConfigureAwait(false);
            }
        }
        finally
        {
            await CloseAsync().ConfigureAwait(false); // Also when the disk failed at the last moment.
        }
    }

    private async Task CloseAsync()
    {
        if (_clients is not null)
        {
            await _clients.DisposeAsync().ConfigureAwait(false);
        }

        _host.Lab?.Dispose();
        _tls.Dispose();
        _watchStop.Dispose();
        _context.Dispose();
    }
}
