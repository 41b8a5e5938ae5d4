using System.Net.Sockets;
using System.Runtime.InteropServices;
using Kvorum.Kv;
using Kvorum.Server.Hosting;
using Kvorum.Server.Hosting.Startup;
using Kvorum.Server.Settings;
using Kvorum.Storage;
using Microsoft.Extensions.Logging;

namespace Kvorum.Commands.Serve;

/// <summary>
/// Runs a 'serve' process: starts the node, waits for a signal, its removal or a fatal error, and stops it.
/// </summary>
internal static class ServeRun
{
    /// <summary>The time limit for a graceful stop, which transfers leadership and closes files.</summary>
    public static readonly TimeSpan StopMax = TimeSpan.FromSeconds(15);

    /// <summary>
    /// How long a removed node with --auto-join waits before it exits, so that the operator can stop it permanently.
    /// Otherwise its supervisor would restart it, and it would join again.
    /// </summary>
    private static readonly TimeSpan RejoinPause = TimeSpan.FromMinutes(1);

    /// <param name="serviceStop">
    /// Completes when the Windows service manager, which sends no signal, requests a stop.
    /// </param>
    public static async Task<int> RunAsync(
        ServeSettings settings, IReadOnlyCollection<string> warnings, bool exitWhenStdinCloses,
        Task<string>? serviceStop = null)
    {
        try
        {
            return await ServeAsync(settings, warnings, exitWhenStdinCloses, serviceStop).ConfigureAwait(false);
        }
        catch (Exception e) when (e is UsageException or CommandFailedException && settings.LogFormat is LogFormat.Json)
        {
            JsonFailure.Write(e.Message, settings.LogOutputs);
            return (e as CommandFailedException)?.Code ?? ExitCode.Usage;
        }
    }

    private static async Task<int> ServeAsync(
        ServeSettings settings, IReadOnlyCollection<string> warnings, bool exitWhenStdinCloses,
        Task<string>? serviceStop)
    {
        // Raise the open-file limit. Unlike the regular runtime, Native AOT leaves it at the default of 1,024.
        FileDescriptors.RaiseLimit();
        using var unused = new UnusedSignals();
        var stop = new TaskCompletionSource<string>(TaskCreationOptions.RunContinuationsAsynchronously);
        using var terminate = OnSignal(PosixSignal.SIGTERM, "SIGTERM", stop);
        using var interrupt = OnSignal(PosixSignal.SIGINT, "SIGINT", stop);
        _ = serviceStop?.ContinueWith(reason => stop.TrySetResult(reason.Result), TaskScheduler.Default);
        if (exitWhenStdinCloses)
        {
            ParentProcessMonitor.Start(() => stop.TrySetResult("the parent process closed stdin or exited"), StopMax);
        }

        using var loggers = new ConsoleLoggerFactory(
            [.. settings.LogOutputs.Select(LogOutputs.Open)], settings.LogFormat, settings.LogLevel);
        var log = loggers.CreateLogger("Kvorum.Cli");
        foreach (var warning in warnings)
        {
            log.SettingWarning(warning);
        }

        using var traces = TraceExport.Start(settings.Name, log);

        // Under 'kvorum up', the node uses stdout to send lab requests, such as killing a node, to its parent.
        var options = settings.ToServerOptions(exitWhenStdinCloses ? Console.Out.WriteLine : null);
        var systemd = new SystemdNotifier(
            exitWhenStdinCloses ? null : Environment.GetEnvironmentVariable(SystemdNotifier.Variable), log);
        // Run the node, and start it again with an empty directory if its data turns out to be obsolete (--auto-join).
        // StartAsync returns null if a stop is requested during startup.
        while (true)
        {
            var server = await StartAsync(options, loggers, systemd, stop.Task).ConfigureAwait(false);
            if (server is null)
            {
                return ExitCode.Done;
            }

            var isObsolete = await RunUntilObsoleteAsync(server, settings, systemd, log, stop.Task)
                .ConfigureAwait(false);
            if (!isObsolete)
            {
                return ExitCode.Done;
            }

            log.DeletingObsoleteData(options.DataPath);
            new FormerFiles(options).Delete();
        }
    }

    /// <returns>
    /// True if the node stopped because its data is obsolete, as after its removal from the cluster. False if a stop
    /// was requested.
    /// </returns>
    private static async Task<bool> RunUntilObsoleteAsync(
        KvorumServer server, ServeSettings settings, SystemdNotifier systemd, ILogger log, Task<string> stop)
    {
        await using var ownsServer = server.ConfigureAwait(false);
        using var running = new CancellationTokenSource();
        var enabling = settings.Server.Auth.RootPassword is { } password
            ? RootPassword.EnableAsync(server, password, log, running.Token)
            : Task.CompletedTask;
        var removed = RemovalOfAsync(server, running.Token);
        var ended = Task.WhenAny(stop, removed, server.Stopped);
        await systemd.ReportReadyAsync(server, ended).ConfigureAwait(false);
        var first = await ended.ConfigureAwait(false);
        await running.CancelAsync().ConfigureAwait(false);
        await enabling.ConfigureAwait(false);
        var removal = first == removed ? await removed.ConfigureAwait(false) : null;
        if (first == removed && removal is null)
        {
            await StopAsync(server, log).ConfigureAwait(false);
            return true;
        }

        systemd.ReportStopping();
        if (first == server.Stopped)
        {
            throw await StoppedByItselfAsync(server, settings, log).ConfigureAwait(false);
        }

        if (removal is not null)
        {
            await StopAsync(server, log).ConfigureAwait(false);
            await ((Task)stop).WaitAsync(settings.Server.JoinsAutomatically ? RejoinPause : TimeSpan.Zero)
                .ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            throw new CommandFailedException(ExitCode.Failed, $"kvorum serve: {removal}");
        }

        log.Stopping(await stop.ConfigureAwait(false));
        await StopAsync(server, log).ConfigureAwait(false);
        return false;
    }

    /// <returns>
    /// A task that completes when the node is removed from the cluster, with the message to show. Its result is null if
    /// the node's data was already obsolete at startup.
    /// </returns>
    private static async Task<string?> RemovalOfAsync(KvorumServer server, CancellationToken cancel) =>
        await server.IsObsoleteAsync(cancel).ConfigureAwait(false) ? null : await server.Removed.ConfigureAwait(false);

    private static PosixSignalRegistration OnSignal(PosixSignal signal, string name, TaskCompletionSource<string> stop) =>
        PosixSignalRegistration.Create(signal, context =>
        {
            context.Cancel = true;
            stop.TrySetResult(name);
        });

    /// <summary>Starts the server. Returns null if a stop is requested during startup.</summary>
    private static async Task<KvorumServer?> StartAsync(
        ServerOptions options, ConsoleLoggerFactory loggers, SystemdNotifier systemd, Task stop)
    {
        using var extension = systemd.ExtendStart();
        using var cancel = new CancellationTokenSource();
        try
        {
            var starting = KvorumServer.StartAsync(options, loggers, cancel.Token);
            if (await Task.WhenAny(starting, stop).ConfigureAwait(false) == stop)
            {
                await cancel.CancelAsync().ConfigureAwait(false);
            }

            return await starting.ConfigureAwait(false);
        }
        catch (OperationCanceledException) when (stop.IsCompleted)
        {
            return null;
        }
        catch (ArgumentException e)
        {
            throw new UsageException($"kvorum serve: {e.Message}");
        }
        catch (Exception e) when (e is IOException or EngineCorruptException or UnauthorizedAccessException
            or SocketException)
        {
            throw new CommandFailedException(ExitCode.Failed, $"kvorum serve: {e.Message}");
        }
    }

    private static async Task<CommandFailedException> StoppedByItselfAsync(
        KvorumServer server, ServeSettings settings, ILogger log)
    {
        string reason;
        try
        {
            await server.Stopped.ConfigureAwait(false);
            reason = "no reason was given";
        }
#pragma warning disable CA1031 // Any exception that stopped the node becomes the message.
        catch (Exception e)
#pragma warning restore CA1031
        {
            reason = e.Message;
        }

        log.StoppedByItself(settings.Name, reason);
        await StopAsync(server, log).ConfigureAwait(false);
        return new(ExitCode.Broken, $"kvorum serve: node {settings.Name} stopped on a fatal error: {reason}");
    }

    private static async Task StopAsync(KvorumServer server, ILogger log)
    {
        try
        {
            await server.StopAsync().WaitAsync(StopMax).ConfigureAwait(false);
        }
        catch (TimeoutException)
        {
            // Exiting is safe, because acknowledged writes are durable. A stuck close must not keep the process alive.
            log.StopTimedOut(StopMax.TotalSeconds);
            Environment.Exit(ExitCode.Failed);
        }
    }
}
