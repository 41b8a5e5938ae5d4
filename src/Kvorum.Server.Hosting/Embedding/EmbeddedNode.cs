using Kvorum.Client;
using Kvorum.Kv;
using Kvorum.Node;
using Kvorum.Server.Http;
using Kvorum.Server.Requests;
using Kvorum.Server.Settings;
using Microsoft.AspNetCore.Http;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Options;

namespace Kvorum.Server.Hosting.Embedding;

/// <summary>
/// An application's embedded node. It starts before the application's services and web server and stops after them, so
/// they can use it at any time. If its client is called before the host starts, that call starts the node.
/// </summary>
/// <remarks>
/// The node never exits the process. A failure is reported in the log, by the health check, and by every later call.
/// </remarks>
internal sealed class EmbeddedNode : IAsyncDisposable
{
    private static readonly TimeSpan RetryPause = TimeSpan.FromMilliseconds(100);
    private static readonly TimeSpan ExitWaitMax = TimeSpan.FromSeconds(30);

    private readonly string _key;
    private readonly bool _isUnderTest;
    private readonly IOptionsMonitor<KvorumOptions> _options;
    private readonly IHostEnvironment _environment;
    private readonly IServiceProvider _services;
    private readonly EmbeddedLoggers _loggers;
    private readonly ILogger _logger;
    private readonly TimeProvider _time;
    private readonly Lazy<Task<KvorumServer>> _opening;

    /// <summary>
    /// Cancels a start that is in progress, and prevents a later one. It has no timer, so it needs no disposal.
    /// </summary>
    private readonly CancellationTokenSource _abandon = new();
    private volatile bool _hasClient;
    private volatile KvorumServer? _server;
    private volatile RequestDelegate? _routes;
    private Task _watching = Task.CompletedTask;
    private DirectoryInfo? _temporary;

    /// <param name="key">The name given to AddKvorum; empty for none.</param>
    /// <param name="services">The application's services, which supply the clock, loggers and options.</param>
    public EmbeddedNode(string key, IServiceProvider services, bool isUnderTest)
    {
        _key = key;
        _isUnderTest = isUnderTest;
        _options = services.GetRequiredService<IOptionsMonitor<KvorumOptions>>();
        _environment = services.GetRequiredService<IHostEnvironment>();
        _services = services;
        _loggers = new EmbeddedLoggers(services.GetRequiredService<ILoggerFactory>());
        _logger = _loggers.CreateLogger(LogCategory.Embedded);
        _time = services.GetService<TimeProvider>() ?? TimeProvider.System;
        Kvorum = new GatedKvorum(
            () => _server?.Context.Gate ?? throw new NodeNotStartedException(key.Length > 0 ? key : "of this program"))
        {
            ChangedValues = new(() => new(
                services.GetRequiredService<ILoggerFactory>().CreateLogger("Kvorum.Client"), RefusesChangedValues())),
        };
        _opening = new(() => Task.Run(OpenAsync, _abandon.Token));
        ClientOptions = InProcessListener.ClientOptions(ConnectAsync) with
        {
            Loggers = services.GetRequiredService<ILoggerFactory>(),
            Time = _time,
        };
    }

    public GatedKvorum Kvorum { get; }

    public KvorumClientOptions ClientOptions
    {
        get => field with { RefusesChangedValues = RefusesChangedValues() };
    }

    /// <summary>Whether an in-process client has ever connected, or tried to.</summary>
    public bool HasClient => _hasClient;

    /// <summary>Null until the node has started.</summary>
    public KvorumServer? Server => _server;

    /// <summary>Opens the node; a leader may not be known yet, because the other members may start later.</summary>
    /// <exception cref="OptionsValidationException">An option, or a file it names, is wrong.</exception>
    /// <exception cref="IOException">
    /// A port is busy, the data directory cannot be used, or the cluster refuses this node.
    /// </exception>
    public async Task StartAsync(CancellationToken cancel)
    {
        await using var giveUp = cancel.Register(_abandon.Cancel).ConfigureAwait(false);
        await _opening.Value.ConfigureAwait(false);
    }

    /// <summary>
    /// Ends the streams of network clients, because the application's web server would wait for them at shutdown.
    /// </summary>
    public void BeginDraining() => _server?.BeginDraining();

    /// <summary>Transfers leadership and closes the node; takes a few seconds at most.</summary>
    public async ValueTask DisposeAsync()
    {
        await _abandon.CancelAsync().ConfigureAwait(false);
        await ((Task)_opening.Value).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        if (_server is { } server)
        {
            await CloseAsync(server, server.Node.Status.Name).ConfigureAwait(false);
            await _watching.ConfigureAwait(false);
        }

        AppDomain.CurrentDomain.ProcessExit -= DisposeAtExit;
        Interlocked.Exchange(ref _temporary, null)?.Delete(recursive: true);
    }

    public async Task WaitForQuorumAsync(CancellationToken cancel)
    {
        var server = await _opening.Value.WaitAsync(cancel).ConfigureAwait(false);
        var anyKey = new RangeQuery(new byte[] { 0 }, default) { CountOnly = true };
        for (var isFirst = true; ; isFirst = false)
        {
            try
            {
                // A withdrawn node passes, so that the application starts and its health check shows the cause.
                var gate = server.Context.Gate;
                var read = gate.InspectedNode.ReadAsync(anyKey, Consistency.Linearizable, gate.Timeout, cancel);
                await ApplicationCalls.Isolate(read).ConfigureAwait(false);
                return;
            }
            catch (KvorumException error) when (error is not NodeStoppedException)
            {
                if (isFirst)
                {
                    _logger.WaitingForQuorum(error.Message);
                }
            }

            await Task.Delay(RetryPause, _time, cancel).ConfigureAwait(false);
        }
    }

    /// <summary>
    /// Handles an HTTP request whose path is relative to the node's root. The response is written in the node's batch,
    /// and the application's middleware resumes outside it.
    /// </summary>
    public Task HandleAsync(HttpContext http) => _routes is { } routes
        ? ApplicationCalls.Isolate(routes(http))
        : ProblemWriter.WriteAsync(
            http, Problem.NodeStopped, "The node has not started yet; retry, or use another node.");

    private async Task<KvorumServer> OpenAsync()
    {
        var settings = ChooseSettings() with { IsTemporary = _temporary is not null };
        var isEmpty = !DataPathCheck.HoldsNode(settings.DataPath);
        KvorumServer server;
        try
        {
            server = await KvorumServer.StartAsync(settings, _loggers, _time, _abandon.Token).ConfigureAwait(false);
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

        if (isEmpty)
        {
            DefaultDirectory.HideFromGit(_environment.ContentRootPath, settings);
        }

        if (isEmpty && settings is { InitialCluster.Count: > 1, IsExistingCluster: false })
        {
            _logger.EmbeddedNodeIsEmpty(settings.Name, settings.DataPath);
        }

        _server = server;
        _routes = server.BuildRoutes(_services);
        _watching = WatchAsync(server, settings.Name);
        return server;
    }

    /// <summary>
    /// Returns the server options. A build tool gets default options and a temporary directory, so that it never
    /// touches real data or peers. A single node under test also gets a temporary directory instead of the default one,
    /// so that tests do not share data.
    /// </summary>
    /// <exception cref="OptionsValidationException">The data directory breaks a rule of the default one.</exception>
    private ServerOptions ChooseSettings()
    {
        var options = ToolHost.IsBuild ? new KvorumOptions() : _options.Get(_key);
        if (ToolHost.IsBuild || (_isUnderTest && EmbeddedOptions.IsAloneByDefault(options, _key)))
        {
            _temporary = Directory.CreateTempSubdirectory("kvorum-");
            AppDomain.CurrentDomain.ProcessExit += DisposeAtExit;
        }

        var settings = EmbeddedOptions.Of(options, _key, _temporary?.FullName ?? _environment.ContentRootPath);
        var isTool = ToolHost.IsBuild || _isUnderTest || ToolHost.HasTestFactory;
        return !isTool && DefaultDirectory.FindRefusal(options, settings, _environment) is { } refusal
            ? throw new OptionsValidationException(_key, typeof(KvorumOptions), [refusal])
            : settings;
    }

    private bool RefusesChangedValues()
    {
        try
        {
            return ToolHost.IsBuild || _options.Get(_key).RefusesChangedValues;
        }
        catch (OptionsValidationException)
        {
            return true; // The node's start reports the wrong option.
        }
    }

    /// <summary>
    /// Closes the node and deletes its temporary directory at process exit, because build tools never dispose the host.
    /// Exceptions are ignored, so that they cannot fail the build.
    /// </summary>
    private void DisposeAtExit(object? sender, EventArgs e) => Task.WaitAny([DisposeAsync().AsTask()], ExitWaitMax);

    /// <summary>
    /// Opens an in-process connection, and starts the node first if the host has not yet done so. A client may be
    /// needed that early, for example to load configuration.
    /// </summary>
    private async Task<Stream> ConnectAsync(CancellationToken cancel)
    {
        _hasClient = true;
        KvorumServer server;
        try
        {
            server = await _opening.Value.WaitAsync(cancel).ConfigureAwait(false);
        }
        catch (Exception error) when (!cancel.IsCancellationRequested)
        {
            throw new AttemptFailedException(
                $"The embedded node did not start: {error.Message}", FailureCauses.NodeDidNotStart);
        }

        return await server.InProcess.ConnectAsync(cancel).ConfigureAwait(false);
    }

    /// <summary>
    /// Releases the ports and the directory of a node that stopped by itself, while the application continues.
    /// </summary>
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
            return; // The stop was requested.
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
#pragma warning disable CA1031 // A failure to close the node must not crash the application.
        catch (Exception error)
#pragma warning restore CA1031
        {
            _logger.EmbeddedNodeNotClosed(error, name);
        }
    }
}
