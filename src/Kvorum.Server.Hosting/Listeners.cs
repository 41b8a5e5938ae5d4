using System.Net;
using System.Net.Sockets;
using Kvorum.Server.Load;
using Kvorum.Server.OnePort;
using Kvorum.Server.Peers;
using Kvorum.Server.Security;
using Kvorum.Server.Settings;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Connections;
using Microsoft.AspNetCore.Hosting;
using Microsoft.AspNetCore.Server.Kestrel.Core;
using Microsoft.AspNetCore.Server.Kestrel.Transport.Sockets;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.DependencyInjection.Extensions;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Logging;

namespace Kvorum.Server.Hosting;

/// <summary>Builds the Kestrel hosts: for clients, for peers, and for clients in this process.</summary>
/// <remarks>
/// The hosts are separate because a server that is shutting down must stop accepting clients first, but keep its peer
/// connections until it has transferred leadership. Peer connections also use a different transport.
/// </remarks>
internal static class Listeners
{
    public static WebApplication BuildClients(
        IReadOnlyList<Uri> urls, LiveCredentials credentials, ConnectionBudget budget, ILoggerFactory loggers,
        ClientPortOptions? port = null)
    {
        port ??= new ClientPortOptions();
        var builder = EmptyBuilder(loggers);
        builder.Services.AddRoutingCore();
        builder.WebHost.UseSockets(sockets =>
        {
            sockets.MaxReadBufferSize = budget.ReadAheadBytes;

            // Let a burst of connections queue in the kernel, which caps this value at its own maximum.
            sockets.Backlog = int.MaxValue;
        });
        builder.Services.AddSingleton(budget.Pools);
        builder.Services.RemoveAll<IConnectionListenerFactory>();
        builder.Services.AddSingleton<SocketTransportFactory>();
        builder.Services.AddSingleton<IConnectionListenerFactory>(services =>
            new GatedTransport(services.GetRequiredService<SocketTransportFactory>()) { Admits = budget.AdmitsClient });
        var refusals = new RefusalLog(loggers.CreateLogger(LogCategory.Refusals), TimeProvider.System);
        var bindings = AddBindings(builder);
        var tls = new TlsListener(
            TlsPort.Clients, credentials, loggers.CreateLogger(LogCategory.Tls), TimeProvider.System);
        builder.WebHost.ConfigureKestrel(kestrel =>
        {
            ConfigureForClients(kestrel, budget);
            Configure(kestrel.Limits.Http2, port);
            kestrel.ConfigureEndpointDefaults(listen => listen.Protocols = HttpProtocols.Http1AndHttp2);
            bindings.Listen(kestrel, [.. urls, .. port.HttpUrls, .. port.MetricsUrls], (listen, url) =>
            {
                if (PortFilter.Of(url, port) is { } filter)
                {
                    listen.Use(filter.Attach);
                }

                listen.Use(SocketUrl.IsSecure(url)
                    ? tls.Use
                    : next => PrefaceSniffer.Use(next, ServerLimits.RequestHeadersTimeout, refusals));
                var lifetime = listen.ApplicationServices.GetRequiredService<IHostApplicationLifetime>();
                listen.Use(next => ClientConnection.Use(next, lifetime.ApplicationStopping));
            }, budget);
        });
        var app = builder.Build();
        app.Use(ClientConnection.CancelOnClose);
        app.Use(ReusedStream.Repair);
        if (urls.Concat(port.HttpUrls).Concat(port.MetricsUrls).Any(url => PortFilter.Of(url, port) is not null))
        {
            app.Use(PortFilter.Apply);
        }

        return app;
    }

    /// <summary>
    /// Builds the host for in-process clients. Its connections are not counted in the connection budget, so that
    /// network clients cannot crowd out the embedding application.
    /// </summary>
    public static WebApplication BuildInProcess(
        IConnectionListenerFactory transport, EndPoint endpoint, ConnectionBudget budget, ILoggerFactory loggers)
    {
        var builder = EmptyBuilder(loggers);
        builder.Services.RemoveAll<IConnectionListenerFactory>();
        builder.Services.AddSingleton(transport);
        var refusals = new RefusalLog(loggers.CreateLogger(LogCategory.Refusals), TimeProvider.System);
        builder.WebHost.ConfigureKestrel(kestrel =>
        {
            ConfigureForClients(kestrel, budget);
            kestrel.Listen(endpoint, listen =>
            {
                listen.Protocols = HttpProtocols.Http1AndHttp2;
                listen.Use(next => PrefaceSniffer.Use(next, ServerLimits.RequestHeadersTimeout, refusals));
            });
        });
        var app = builder.Build();
        app.Use(ReusedStream.Repair);
        return app;
    }

    public static WebApplication BuildPeers(IReadOnlyList<Uri> urls, PeerTransport transport, ILoggerFactory loggers)
    {
        var builder = EmptyBuilder(loggers);
        var bindings = AddBindings(builder);
        var tls = new TlsListener(
            TlsPort.Peers, transport.Options.Tls, loggers.CreateLogger(LogCategory.Tls), TimeProvider.System);
        builder.Services.RemoveAll<IConnectionListenerFactory>();
        var sockets = new GatedTransport(new PeerListener.Factory());
        builder.Services.AddSingleton(sockets).AddSingleton<IConnectionListenerFactory>(sockets);
        builder.WebHost.ConfigureKestrel(kestrel =>
        {
            kestrel.Limits.MaxConcurrentConnections = PeerLimits.ConnectionsMax;
            bindings.Listen(kestrel, urls, (listen, url) =>
            {
                if (SocketUrl.IsSecure(url))
                {
                    listen.Use(tls.Use);
                }

                listen.Use(http =>
                    new PeerEndpoint(transport, http, loggers.CreateLogger(LogCategory.PeerEndpoint)).OnConnectedAsync);
            });
        });
        return builder.Build();
    }

    /// <summary>Returns the URLs on which a started host listens, with the actual port in place of port 0.</summary>
    /// <param name="among">Restricts the result to these configured URLs.</param>
    public static IReadOnlyList<Uri> UrlsOf(WebApplication app, IReadOnlyList<Uri>? among = null) =>
        app.Services.GetRequiredService<Bindings>().UrlsOf(among);

    /// <summary>
    /// Starts a web host. If another process has taken one of its ports since they were checked at startup, the port
    /// check is run again, because the check's error message names the process that owns the port.
    /// </summary>
    public static async Task StartAsync(
        WebApplication app, string option, IReadOnlyList<Uri> urls, CancellationToken cancel)
    {
        try
        {
            await app.StartAsync(cancel).ConfigureAwait(false);
        }
        catch (IOException error) when (error.InnerException is AddressInUseException)
        {
            RequireFree(option, urls);
            throw;
        }
    }

    public static void RequireFree(string option, IReadOnlyList<Uri> urls)
    {
        foreach (var url in urls)
        {
            if (SocketUrl.IsUnix(url))
            {
                PortOwner.RequireFreeSocketFile(option, url);
            }
            else
            {
                PortOwner.RequireFree(option, url, ListenAddresses.Of(url, urls));
            }
        }
    }

    private static void ConfigureForClients(KestrelServerOptions kestrel, ConnectionBudget budget)
    {
        kestrel.AddServerHeader = false;

        // PrefaceSniffer makes Kestrel treat plaintext HTTP/2 connections as TLS, but their requests carry the scheme
        // "http". Allow that mismatch.
        kestrel.AllowAlternateSchemes = true;
        // An absolute-form request target overrides the Host header (RFC 9112 §3.2.2).
        kestrel.AllowHostHeaderOverride = true;
        kestrel.RequestHeaderEncodingSelector = HeaderDecoding.For;
        var limits = kestrel.Limits;
        limits.MaxConcurrentConnections = ServerLimits.ClientConnectionsMax;
        limits.MaxConcurrentUpgradedConnections = ServerLimits.ClientConnectionsMax;
        limits.MaxRequestBodySize = ServerLimits.RequestBodyBytesMax;
        limits.MaxRequestHeaderCount = ServerLimits.RequestHeadersMax;
        limits.MaxRequestHeadersTotalSize = ServerLimits.RequestHeadersBytesMax;
        limits.MaxRequestLineSize = RestLimits.RequestLineBytesMax;
        limits.RequestHeadersTimeout = ServerLimits.RequestHeadersTimeout;

        // Never close idle connections. Use a very long timeout, because an infinite one would make Kestrel close them
        // at once.
        limits.KeepAliveTimeout = TimeSpan.FromDays(3650);
        limits.MinRequestBodyDataRate = new(ConnectionLimits.BodyBytesPerSecondMin, ConnectionLimits.RequestBodyGrace);

        // Disable the server-wide minimum response rate, because in HTTP/2 one slow stream would close the connection
        // for all the other streams. RouteTable sets the minimum rate on each HTTP/1.1 request instead.
        limits.MinResponseDataRate = null;
        budget.Configure(limits.Http2);
    }

    private static void Configure(Http2Limits limits, ClientPortOptions port)
    {
        var delay = port.PingDelay ?? ConnectionLimits.PingDelay;
        var timeout = port.PingTimeout ?? ConnectionLimits.PingTimeout;
        if (delay > TimeSpan.Zero && timeout > TimeSpan.Zero)
        {
            limits.KeepAlivePingDelay = delay;
            limits.KeepAlivePingTimeout = timeout;
        }

        if (port.StreamsMax > 0)
        {
            limits.MaxStreamsPerConnection = (int)Math.Min(limits.MaxStreamsPerConnection, port.StreamsMax);
        }
    }

    private static Bindings AddBindings(WebApplicationBuilder builder)
    {
        var bindings = new Bindings();
        builder.Services.AddSingleton(bindings);
        return bindings;
    }

    /// <summary>Creates a builder that ignores configuration files, the environment and signals.</summary>
    private static WebApplicationBuilder EmptyBuilder(ILoggerFactory loggers)
    {
        // Nothing is served from the content root. Its default, the working directory, may be deleted or unreadable.
        var root = OperatingSystem.IsWindows() ? null : "/";
        var builder = WebApplication.CreateEmptyBuilder(new WebApplicationOptions { ContentRootPath = root });
        builder.WebHost.UseKestrelCore();
        builder.Services.AddLogging();
        builder.Services.AddSingleton<ILoggerFactory>(new QuietHostLoggers(loggers));
        builder.Services.AddSingleton<IHostLifetime, EmbeddedLifetime>();
        builder.Services.Configure<HostOptions>(host => host.ShutdownTimeout = ServerLimits.DrainTimeout);
        return builder;
    }

    /// <summary>
    /// Records the endpoints of one host with their configured URLs. Kestrel's own address list lacks the right
    /// schemes, because TLS is handled by our middleware.
    /// </summary>
    private sealed class Bindings
    {
        private readonly List<(ListenOptions Listen, Uri Url)> _all = [];

        public IReadOnlyList<Uri> UrlsOf(IReadOnlyList<Uri>? among) =>
        [
            .. _all.Where(binding => among?.Contains(binding.Url, ReferenceEqualityComparer.Instance) != false)
                .Select(binding =>
                    binding.Listen.IPEndPoint is { } bound ? ListenAddresses.UrlOf(binding.Url, bound) : binding.Url),
        ];

        /// <summary>
        /// Binds each address once. If several URLs share an address, the listener serves the first TLS URL and the
        /// first plaintext URL among them, and detects whether each connection uses TLS.
        /// </summary>
        public void Listen(
            KestrelServerOptions kestrel, IReadOnlyList<Uri> urls, Action<IConnectionBuilder, Uri> serve,
            ConnectionBudget? budget = null)
        {
            var addresses = urls
                .SelectMany(url => EndpointsOf(url, urls).Select(endpoint => (Url: url, Endpoint: endpoint)))
                .GroupBy(binding => binding.Endpoint is IPEndPoint { Port: 0 } ? new object() : $"{binding.Endpoint}");
            foreach (var address in addresses)
            {
                kestrel.Listen(address.First().Endpoint, listen =>
                {
                    _all.AddRange(address.Select(binding => (listen, binding.Url)));
                    listen.Use(ListenAddresses.Unmap);
                    if (budget is not null)
                    {
                        listen.Use(next => budget.Use(next, address.Any(binding => SocketUrl.IsSecure(binding.Url))));
                    }

                    var schemes = address.Select(binding => binding.Url).DistinctBy(SocketUrl.IsSecure);
                    if (schemes.OrderBy(SocketUrl.IsSecure).ToArray() is [var plain, var secure])
                    {
                        listen.Use(next => SchemeSniffer.Choose(Branch(plain, next), Branch(secure, next)));
                    }
                    else
                    {
                        serve(listen, address.First().Url);
                    }
                });
            }

            ConnectionDelegate Branch(Uri url, ConnectionDelegate next)
            {
                var branch = new ConnectionBuilder(kestrel.ApplicationServices);
                serve(branch, url);
                return branch.Use(_ => next).Build();
            }
        }

        private static IEnumerable<EndPoint> EndpointsOf(Uri url, IReadOnlyList<Uri> all) => SocketUrl.IsUnix(url)
            ? [new UnixDomainSocketEndPoint(SocketUrl.PathOf(url))]
            : ListenAddresses.Of(url, all);
    }

    /// <summary>
    /// A host lifetime that does nothing, because the enclosing program handles signals and process exit.
    /// </summary>
    private sealed class EmbeddedLifetime : IHostLifetime
    {
        public Task WaitForStartAsync(CancellationToken cancellationToken) => Task.CompletedTask;

        public Task StopAsync(CancellationToken cancellationToken) => Task.CompletedTask;
    }
}
