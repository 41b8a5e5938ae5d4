using Kvorum.Node;
using Kvorum.Server.Auth;
using Kvorum.Server.Backup.Archive;
using Kvorum.Server.Backup.Restore;
using Kvorum.Server.Backup.Scheduled;
using Kvorum.Server.Cluster;
using Kvorum.Server.Documents;
using Kvorum.Server.Features;
using Kvorum.Server.Health;
using Kvorum.Server.Hosting.Dashboard;
using Kvorum.Server.Hosting.Startup;
using Kvorum.Server.Jobs;
using Kvorum.Server.Load;
using Kvorum.Server.Opening;
using Kvorum.Server.Peers;
using Kvorum.Server.Requests;
using Kvorum.Server.Security;
using Kvorum.Server.Settings;
using Kvorum.Server.Status;
using Microsoft.AspNetCore.Builder;
using Microsoft.Extensions.Logging;

namespace Kvorum.Server.Hosting;

// This file assembles a server, standalone or embedded. The parts start in this order: options, TLS, the data
// directory, the node, the request gate, the listeners, the background jobs.
internal sealed partial class KvorumServer
{
    /// <summary>Starts a node, and completes when it listens on its ports.</summary>
    /// <remarks>
    /// It checks that the ports are free, joins the cluster if requested for a new directory (which can take a minute),
    /// opens the data directory and then listens.
    /// </remarks>
    /// <exception cref="ArgumentException">
    /// An option or a file that it names is invalid; the message says which and what was expected.
    /// </exception>
    /// <exception cref="IOException">
    /// A port is busy, the data directory is unusable, or the cluster refuses this node; the message gives the cause.
    /// </exception>
    public static Task<KvorumServer> StartAsync(
        ServerOptions options, ILoggerFactory loggers, CancellationToken cancel) =>
        StartAsync(options, loggers, TimeProvider.System, cancel);

    /// <summary>Starts a node that uses the given time provider, such as the embedding application's.</summary>
    internal static Task<KvorumServer> StartAsync(
        ServerOptions options, ILoggerFactory loggers, TimeProvider time, CancellationToken cancel) =>
        StartAsync(options, new JobRunner(loggers.CreateLogger(LogCategory.Server), time), loggers, time, cancel);

    internal static async Task<KvorumServer> StartAsync(
        ServerOptions options, JobRunner jobs, ILoggerFactory loggers, TimeProvider time, CancellationToken cancel)
    {
        var logger = loggers.CreateLogger(LogCategory.Server);
        options = await Task.Run(() => NodeStart.Prepare(OptionCheck.Resolve(options), logger, cancel), cancel)
            .ConfigureAwait(false);
        options = SegmentSize.Fit(options);
        var (bytes, operations) = RequestLimits.Of(options);
        if (bytes < options.RequestBytesMax || operations < options.TxnOperationsMax)
        {
            logger.RequestLimitsReduced(bytes, operations);
        }

        var quota = NodeOptions.LargestQuotaIn(GC.GetGCMemoryInfo().TotalAvailableMemoryBytes);
        if (options is { Engine: null, EngineBytesMax: < long.MaxValue } && quota < options.EngineBytesMax)
        {
            logger.QuotaReduced(quota);
        }

        _ = JwtTokens.Parse(options.Auth.Token, time);
        Listeners.RequireFree("listen-client-urls", options.ListenClientUrls);
        Listeners.RequireFree("listen-client-http-urls", options.ClientPort.HttpUrls);
        Listeners.RequireFree("listen-metrics-urls", options.ClientPort.MetricsUrls);
        Listeners.RequireFree("listen-peer-urls", options.ListenPeerUrls);

        using var held = new StartLock(options.DataPath);
        var state = NodeStart.LockAndRead(options, held);
        var tls = new ServerTls(options, logger, jobs.ClockFor(Job.CertificateReload));
        var start = new NodeStart(options, held, tls, logger, time);
        try
        {
            var audit = AuditLog.Open(options.Auth, jobs, logger, time);
            var metadata = await start.RunAsync(state, cancel).ConfigureAwait(false);
            var mayLackData = LostData.IsSuspected(options, metadata, isNew: !state.HasIdentity);
            var server = await StartAsync(options, metadata, mayLackData, held, audit, tls, jobs, loggers, time, cancel)
                .ConfigureAwait(false);
            server._walLock = start.WalLock;
            return server;
        }
        catch
        {
            start.WalLock?.Dispose();
            tls.Dispose();
            throw;
        }
    }

    private static async Task<KvorumServer> StartAsync(
        ServerOptions options, MemberMetadata metadata, bool mayLackData, StartLock held, AuditLog? audit,
        ServerTls tls, JobRunner jobs, ILoggerFactory loggers, TimeProvider time, CancellationToken cancel)
    {
        var logger = loggers.CreateLogger(LogCategory.Server);
        var recording = new Recording(options.Name, time);
        var lab = options.Feature<ILabFactory>()?.Create(options, recording, jobs, logger, time);
        var exchange = new IdentityExchange(options, metadata);
        var host = new NodeHost(
            options, () => OpenNode(options, metadata, held, tls, exchange, recording, lab, jobs, loggers, time))
        {
            Lab = lab,
        };
        await host.OpenFirstAsync(cancel).ConfigureAwait(false);
        exchange.HasDialledAll = () => host.Transport.HasDialledAll;
        exchange.Status = () => host.Node.Status;
        _ = host.Node.WaitForAsync(exchange.Observe);
        var context = NewContext(options, metadata, host, tls, recording, audit, jobs, loggers, time);
        lab?.Begin(context, host);
        IFeature?[] added =
            [.. options.Features.OfType<IFeatureFactory>().Select(factory => factory.Create(context, loggers)), lab];
        var archiver = Archiver.Of(context, () => host.Node, logger);
        IFeature?[] builtIn =
            [BackupFeature.Of(context, logger), archiver is null ? null : new ArchiveFeature(archiver)];
        var watch = new MembershipMonitor(
            context.Gate.ForServer(), options, () => host.Transport.ThoseWhoDisownThisNode(), tls.Peers, logger, time);
        watch.Addresses.Follow(host.Node);
        jobs.Start(Job.RemovalWatch, stop => watch.Removal.FollowAsync(exchange.Removal.Task, context.Gate, stop));
        var identity = new IdentityMonitor(context, metadata, exchange, tls.Peers, watch.Removal.End);
        identity.Start(jobs);
        var loss = mayLackData ? new LostData(context, archiver?.Store) : null;
        var sources = NewSources(options, host, tls, added, builtIn, identity, loss);
        var selfCheck = new SelfCheck(context, sources, [tls.Clients, tls.Peers], logger);
        var clients = options.ListenClientUrls.Count == 0
            ? null
            : Listeners.BuildClients(
                options.ListenClientUrls, tls.Clients, context.Connections, loggers, options.ClientPort);
        var server = new KvorumServer(host, context, sources, selfCheck, clients, watch, tls, loggers);
        try
        {
            NodeStart.Complete(options, metadata, host.Node.Status.Members.Count, logger);
            host.MemberRoutes = new PeerPortRoutes(context, server.Routes, loggers).HandleAsync;
            host.AdmitsPeer = context.Connections.AdmitsPeer;
            selfCheck.Replicas.Divergence.Recall();
            await host.ListenAsync(cancel).ConfigureAwait(false);
            await Task.WhenAll(identity.WaitForCallsAsync(cancel), loss?.StartAsync(cancel) ?? Task.CompletedTask)
                .ConfigureAwait(false);
            if (clients is not null)
            {
                clients.Run(server.BuildRoutes(clients.Services));
                await Listeners.StartAsync(clients, "listen-client-urls", options.ListenClientUrls, cancel)
                    .ConfigureAwait(false);
            }

            server.StartJobs();
            server.LogUrls(options);
            return server;
        }
        catch
        {
            await server.DisposeAsync().ConfigureAwait(false);
            throw;
        }
    }

    private static ServerContext NewContext(
        ServerOptions options, MemberMetadata metadata, NodeHost host, ServerTls tls, Recording recording,
        AuditLog? audit, JobRunner jobs, ILoggerFactory loggers, TimeProvider time)
    {
        var gate = new RequestGate(
            host.Node, host.Node.Metrics, options, recording, audit, loggers.CreateLogger(LogCategory.Requests), time);
        var members = new MemberDirectory(gate, options, metadata.Members, node => host.Transport.ClientUrlsOf(node));
        return new ServerContext(options, gate, members, recording, NewMemberClient, jobs, time)
        {
            AdmitsClientsAsPeers = tls.AdmitsClientsAsPeers,
        };

        HttpClient NewMemberClient() => MemberClient.Create(new MemberToken(() => gate.Auth, time)
        {
            InnerHandler = new MemberCalls(members, tls, options.ClusterScope, node => host.Transport.PeerUrlOf(node)),
        });
    }

    private static StatusSources NewSources(
        ServerOptions options, NodeHost host, ServerTls tls, IFeature?[] added, IFeature?[] builtIn,
        IdentityMonitor identity, LostData? loss) =>
        new(() => DataDisk.FreeBytes(options.DataPath))
        {
            TlsChecks = tls.Checks,
            BytesSent = () => host.Transport.BytesSent,
            OutgoingFramesDropped = () => host.Transport.FramesDropped,
            PeerTraffic = () => host.Transport.Traffic,
            Added = [.. added.OfType<IFeature>()],
            BuiltIn = [.. builtIn.OfType<IFeature>()],
            Splits = () => [.. identity.Findings, .. loss?.Findings ?? []],
            Marks = () => host.Node.Marks,
        };

    /// <summary>
    /// Opens the node and builds its peer transport and listener. Blocks while the data directory is recovered. The
    /// fault-injection lab calls this again to restart the node.
    /// </summary>
    private static NodeHost.Parts OpenNode(
        ServerOptions options, MemberMetadata metadata, StartLock held, ServerTls tls, IdentityExchange exchange,
        Recording recording, ILab? lab, JobRunner jobs, ILoggerFactory loggers, TimeProvider time)
    {
        var transport = new PeerTransport(
            new PeerTransportOptions
            {
                ClusterId = metadata.ClusterId,
                Node = metadata.Node,
                Scope = ScopeLine.Of(options),
                Peers = [.. metadata.Members.Where(member => member.Node != metadata.Node)],
                Configured = options.InitialCluster,
                AdvertiseClientUrls = options.AdvertiseClientUrls,
                Tls = tls.Peers,
                Identity = exchange,
                Jobs = jobs,
            },
            loggers.CreateLogger(LogCategory.PeerTransport),
            time);
        var settings = NodeSettings.Of(options, metadata) with
        {
            PeerUrl = MemberUrl.Stored(MemberUrl.OwnPeerUrl(options)),
            Recording = recording,
            Lab = lab?.Disk,
            TakeOverLock = held.HandOver,
        };
        var node = KvorumNode.Open(settings, lab?.Wrap(transport) ?? transport, lab?.Clock ?? time, loggers);
        return new(node, transport, Listeners.BuildPeers(options.ListenPeerUrls, transport, loggers));
    }

    private void StartJobs()
    {
        var jobs = _context.Jobs;
        var gate = _context.Gate;
        jobs.KeepsFailing += StopIfUnsafe;
        jobs.Start(Job.DashboardMetrics, new MetricsRecorder(_context, Sources).RunAsync);
        jobs.Start(Job.AuthMonitor, stop => gate.Monitor.RunAsync(jobs, stop));
        jobs.Start(Job.AuditFlush, gate.Audit is { } audit ? audit.RunAsync : null);
        foreach (var feature in Sources.Features)
        {
            feature.Start(jobs);
        }

        jobs.Start(Job.SelfCheck, SelfCheck.RunAsync);
        jobs.Start(Job.ReplicaComparison, SelfCheck.Replicas.RunAsync);
        jobs.Start(Job.MembershipWatch, _watch.RunAsync);
        jobs.Start(Job.MemoryBudget, _context.RunBudgetAsync);
        jobs.Start(Job.MemoryLimit, stop =>
            ProcessMemory.Of(_context.Options)?.RunAsync(_context.Options, _context.Time, stop) ?? Task.CompletedTask);
        jobs.Start(Job.SpaceReturn, new SpaceReturn(_context, Sources).RunAsync);
    }

    private void LogUrls(ServerOptions options)
    {
        _logger.Serving(
            options.Name, _clients is null ? "the host application's ports" : UrlsText(ClientUrls), UrlsText(PeerUrls));
        (string Option, IReadOnlyList<Uri> Urls)[] others =
        [
            ("listen-client-http-urls", options.ClientPort.HttpUrls),
            ("listen-metrics-urls", options.ClientPort.MetricsUrls),
        ];
        foreach (var (option, urls) in others.Where(other => other.Urls.Count > 0))
        {
            _logger.ServingAlso(option, UrlsText(BoundUrls(urls)));
        }
    }

    private static string UrlsText(IReadOnlyList<Uri> urls) =>
        string.Join(", ", urls.Select(url => url.AbsoluteUri.TrimEnd('/')));
}
