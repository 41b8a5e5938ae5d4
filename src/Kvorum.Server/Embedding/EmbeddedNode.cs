using Kvorum.Server.Rest;
using Microsoft.AspNetCore.Http;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Options;

namespace Kvorum.Server;

/// <summary>
/// The node in a program. It is there before the program's own services and its web server start, and leaves after
/// them: so they may use it at any time.
/// </summary>
/// <remarks>
/// It never ends the program: when it stops by itself it says so, in its log, its health and each call.
/// </remarks>
internal sealed class EmbeddedNode : IHostedLifecycleService, IAsyncDisposable
{
    private readonly string _key;
    private readonly IOptionsMonitor<KvorumOptions> _options;
    private readonly IHostEnvironment _environment;
    private readonly IServiceProvider _services;
    private readonly EmbeddedLoggers _loggers;
    private readonly ILogger _logger;
    private readonly TimeProvider _time;
    private volatile KvorumServer? _server;
    private volatile RequestDelegate? _routes;
    private Task _watching = Task.CompletedTask;

    /// <param name="key">The name given to AddKvorum; empty for none.</param>
    /// <param name="services">Those of the program: clock, loggers and options are taken from there.</param>
    public EmbeddedNode(string key, IServiceProvider services)
    {
        _key = key;
        _options = services.GetRequiredService<IOptionsMonitor<KvorumOptions>>();
        _environment = services.GetRequiredService<IHostEnvironment>();
        _services = services;
        _loggers = new EmbeddedLoggers(services.GetRequiredService<ILoggerFactory>());
        _logger = _loggers.CreateLogger<EmbeddedNode>();
        _time = services.GetService<TimeProvider>() ?? TimeProvider.System;
        Kvorum = new GatedKvorum(
            () => Context?.Gate ?? throw new NodeNotStartedException(key.Length > 0 ? key : "of this program"));
    }

    public GatedKvorum Kvorum { get; }

    /// <summary>What routes and checks need of the node; null until it has started.</summary>
    public ServerContext? Context => _server?.Context;

    /// <summary>Opens the node; a leader may not be known yet, because the other members may start later.</summary>
    /// <exception cref="OptionsValidationException">An option, or a file it names, is wrong.</exception>
    /// <exception cref="IOException">
    /// A port is busy, the data directory cannot be used, or the cluster does not take this node in.
    /// </exception>
    public async Task StartingAsync(CancellationToken cancellationToken)
    {
        var settings = EmbeddedOptions.Of(_options.Get(_key), _key, _environment.ContentRootPath);
        KvorumServer server;
        try
        {
            server = await KvorumServer.StartAsync(settings, _loggers, _time, cancellationToken).ConfigureAwait(false);
        }
        catch (ArgumentException error)
        {
            throw new OptionsValidationException(
                _key, typeof(KvorumOptions), [OptionNames.InProperties(error.Message)]);
        }
        catch (IOException error)
        {
            throw new IOException(OptionNames.InProperties(error.Message), error);
        }

        _server = server;
        _routes = server.BuildRoutes(_services);
        _watching = WatchAsync(server, settings.Name);
    }

    public Task StartAsync(CancellationToken cancellationToken) => Task.CompletedTask;

    public Task StartedAsync(CancellationToken cancellationToken) => Task.CompletedTask;

    /// <summary>Streams of clients end now: the program's web server waits for them before it stops.</summary>
    public Task StoppingAsync(CancellationToken cancellationToken)
    {
        _server?.BeginDraining();
        return Task.CompletedTask;
    }

    public Task StopAsync(CancellationToken cancellationToken) => Task.CompletedTask;

    /// <summary>Hands leadership over and closes the node; takes a few seconds at most.</summary>
    public async Task StoppedAsync(CancellationToken cancellationToken) => await DisposeAsync().ConfigureAwait(false);

    public async ValueTask DisposeAsync()
    {
        if (_server is { } server)
        {
            await CloseAsync(server, server.Node.Status.Name).ConfigureAwait(false);
            await _watching.ConfigureAwait(false);
        }
    }

    /// <summary>Answers a request whose path begins at the node's root.</summary>
    public Task HandleAsync(HttpContext http) => _routes is { } routes
        ? routes(http)
        : ProblemWriter.WriteAsync(
            http, Problem.NodeStopped, "The node has not started yet; retry, or use another node.");

    /// <summary>A node that ended by itself lets go of its ports and its directory; the program goes on.</summary>
    private async Task WatchAsync(KvorumServer server, string name)
    {
        await Task.WhenAny(server.Stopped, server.Removed).ConfigureAwait(false);
        string reason;
        if (server.Removed.IsCompletedSuccessfully)
        {
            reason = await server.Removed.ConfigureAwait(false);
            server.Context.Gate.Close("it was removed from its cluster");
        }
        else if (server.Stopped.Exception is { } failure)
        {
            reason = failure.GetBaseException().Message;
        }
        else
        {
            return; // As it was asked to.
        }

        _logger.EmbeddedNodeEnded(name, reason);
        await CloseAsync(server, name).ConfigureAwait(false);
    }

    private async Task CloseAsync(KvorumServer server, string name)
    {
        try
        {
            await server.StopAsync().ConfigureAwait(false);
        }
#pragma warning disable CA1031 // Whatever the node's end brings, the program goes on.
        catch (Exception error)
#pragma warning restore CA1031
        {
            _logger.EmbeddedNodeNotClosed(error, name);
        }
    }
}
