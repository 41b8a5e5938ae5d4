using Kvorum.Node;
using Kvorum.Server.Cluster;
using Kvorum.Server.Documents;
using Kvorum.Server.Health;
using Kvorum.Server.Hosting.Dashboard;
using Kvorum.Server.Jobs;
using Kvorum.Server.Peers;
using Kvorum.Server.Requests;
using Kvorum.Server.Security;
using Kvorum.Server.Settings;
using Kvorum.Server.Status;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Http;
using Microsoft.Extensions.Logging;

namespace Kvorum.Server.Hosting;

/// <summary>A node with its peer listener and, if configured, its client listeners.</summary>
internal sealed partial class KvorumServer : IAsyncDisposable
{
    private readonly NodeHost _host;
    private readonly ServerContext _context;
    private readonly WebApplication? _clients;
    private readonly MembershipMonitor _watch;
    private readonly ServerTls _tls;
    private readonly ILogger _logger;
    private readonly Lock _stopLock = new();
    private Task? _stopping;
    private IDisposable? _walLock;

    private KvorumServer(
        NodeHost host, ServerContext context, StatusSources sources, SelfCheck selfCheck, WebApplication? clients,
        MembershipMonitor watch, ServerTls tls, ILoggerFactory loggers)
    {
        _host = host;
        _context = context;
        _clients = clients;
        _watch = watch;
        _tls = tls;
        _logger = loggers.CreateLogger(LogCategory.Server);
        Sources = sources;
        SelfCheck = selfCheck;
        var pages = new OpenPages(context, () => StatusRoutes.OwnReport(context, sources, selfCheck.Report()));
        Routes = new RouteTable(context, sources, selfCheck.Report, pages);
        InProcess = new InProcessListener(context, BuildRoutes, loggers);
    }

    /// <summary>
    /// The current node. It is a new instance after the fault-injection lab has stopped and restarted it.
    /// </summary>
    public KvorumNode Node => _host.Node;

    /// <summary>The client listen URLs, with the actual port in place of port 0.</summary>
    public IReadOnlyList<Uri> ClientUrls => BoundUrls(_context.Options.ListenClientUrls);

    /// <summary>The peer listen URLs, with the actual port in place of port 0.</summary>
    internal IReadOnlyList<Uri> PeerUrls => _host.PeerUrls;

    internal InProcessListener InProcess { get; }

    internal StatusSources Sources { get; }

    internal SelfCheck SelfCheck { get; }

    internal RouteTable Routes { get; }

    internal PeerTransport Transport => _host.Transport;

    /// <summary>
    /// The server's shared state, for code that serves this node's clients through another ASP.NET Core host.
    /// </summary>
    internal ServerContext Context => _context;

    /// <summary>
    /// Completes when the node stops, and faults with the cause if it stops on an error. It does not complete when the
    /// fault-injection lab stops the node.
    /// </summary>
    public Task Stopped => _host.Lab?.Stopped ?? Node.Stopped;

    /// <summary>
    /// Completes with an explanatory message when this node is removed from its cluster, when its cluster has been
    /// replaced by another, or when the same member runs elsewhere. The server keeps running until the caller stops it.
    /// </summary>
    public Task<string> Removed => _watch.Removal.Removed;

    /// <inheritdoc cref="AddressPublisher.IsPeerUrlPublished"/>
    internal bool IsPeerUrlPublished => _watch.Addresses.IsPeerUrlPublished;

    /// <summary>Stops accepting requests, transfers leadership, and closes all ports and files.</summary>
    public Task StopAsync()
    {
        lock (_stopLock)
        {
            return _stopping ??= StopOnceAsync();
        }
    }

    public async ValueTask DisposeAsync() => await StopAsync().ConfigureAwait(false);

    /// <summary>
    /// Marks the node as not ready and ends client streams; other requests continue. It does nothing if the server is
    /// already stopping.
    /// </summary>
    internal void BeginDraining()
    {
        lock (_stopLock)
        {
            if (_stopping is null)
            {
                _context.Lifetime.BeginDraining();
            }
        }
    }

    /// <summary>
    /// Whether this node's data is obsolete. With --auto-join, it waits for a response from a cluster that has a quorum
    /// before it decides. Without that flag, it returns false.
    /// </summary>
    internal async Task<bool> IsObsoleteAsync(CancellationToken cancel)
    {
        var options = _context.Options;
        return options.JoinsAutomatically && MemberMetadata.Load(options.DataPath) is { } metadata
            && await new AutoJoin(options, _tls, _logger, _context.Time)
                .IsObsoleteAsync(metadata, () => Node.Status, cancel).ConfigureAwait(false);
    }

    /// <summary>Returns the given client listen URLs with the actual port in place of port 0.</summary>
    internal IReadOnlyList<Uri> BoundUrls(IReadOnlyList<Uri> urls) =>
        _clients is null ? [] : Listeners.UrlsOf(_clients, urls);

    internal RequestDelegate BuildRoutes(IServiceProvider services) => Routes.Build(services);

    private async Task StopOnceAsync()
    {
        var shutdown = new Shutdown();
        shutdown.Run(() => _logger.Draining(_context.Options.Name));
        shutdown.Run(_context.Lifetime.BeginDraining);
        await _context.Jobs.StopAsync().ConfigureAwait(false);
        await shutdown.RunAsync(() => _clients?.StopAsync() ?? Task.CompletedTask).ConfigureAwait(false);
        await shutdown.RunAsync(InProcess.CloseAsync).ConfigureAwait(false);
        await shutdown.RunAsync(CloseNodeAsync).ConfigureAwait(false);
        await shutdown.RunAsync(() => _clients?.DisposeAsync().AsTask() ?? Task.CompletedTask).ConfigureAwait(false);
        foreach (var part in (IDisposable?[])[_walLock, _host.Lab, _tls, _context])
        {
            shutdown.Run(() => part?.Dispose());
        }

        shutdown.Run(() => _context.Gate.Audit?.Close()); // Close the audit log last, because its disk may hang.
        shutdown.ThrowIfFailed();
    }

    private async Task CloseNodeAsync()
    {
        if (_host.Lab is not { } lab || await lab.LeaveAsync().ConfigureAwait(false))
        {
            await _host.CloseAsync(ServerLimits.LeadershipTransferTimeout).ConfigureAwait(false);
        }
    }

    /// <summary>
    /// Stops the node if a security-related background job (monitoring auth changes or reloading certificates) keeps
    /// failing. The node would otherwise go on serving clients whose access has been revoked.
    /// </summary>
    private void StopIfUnsafe(Job job, Exception error)
    {
        var isUnsafe = job switch
        {
            Job.AuthMonitor => _context.Gate.Auth.IsEnabled,
            Job.CertificateReload => _tls.Clients.DemandsCertificate || _tls.Peers.DemandsCertificate,
            _ => false,
        };
        if (isUnsafe && Node is { Status.Role: not NodeRole.Stopped } node)
        {
            node.Fail(new InvalidOperationException($"background job {job} keeps failing: {error.Message}", error));
        }
    }
}
