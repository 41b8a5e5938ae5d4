using System.Net.Sockets;
using System.Runtime.InteropServices;
using Kvorum.Kv;
using Kvorum.Server;
using Microsoft.Extensions.Logging;

namespace Kvorum.Commands.Serve;

/// <summary>The life of a 'serve' process: start, wait for a reason to end, stop.</summary>
internal static class ServeRun
{
    /// <summary>
    /// A graceful stop hands leadership over and closes files; after this long the process ends anyway.
    /// </summary>
    public static readonly TimeSpan StopMax = TimeSpan.FromSeconds(15);

    /// <param name="serviceStop">Completes when a service manager asks for the stop, without a signal.</param>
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
        var stop = new TaskCompletionSource<string>(TaskCreationOptions.RunContinuationsAsynchronously);
        using var terminate = OnSignal(PosixSignal.SIGTERM, "SIGTERM", stop);
        using var interrupt = OnSignal(PosixSignal.SIGINT, "SIGINT", stop);
        _ = serviceStop?.ContinueWith(reason => stop.TrySetResult(reason.Result), TaskScheduler.Default);
        if (exitWhenStdinCloses)
        {
            ParentWatch.Start(() => stop.TrySetResult("the parent process closed stdin or exited"), StopMax);
        }

        using var loggers = new ConsoleLoggerFactory(
            [.. settings.LogOutputs.Select(LogOutputs.Open)], settings.LogFormat, settings.LogLevel);
        var log = loggers.CreateLogger("Kvorum.Cli");
        foreach (var warning in warnings)
        {
            log.SettingWarning(warning);
        }

        using var traces = TraceExport.Start(settings.Name, log);

        // 'up' keeps our stdin open, and reads what we write to stdout: nothing else goes there.
        var options = settings.ToServerOptions(exitWhenStdinCloses ? Console.Out.WriteLine : null);
        var systemd = new SystemdNotifier(
            exitWhenStdinCloses ? null : Environment.GetEnvironmentVariable(SystemdNotifier.Variable), log);
        if (await StartAsync(options, loggers, systemd, stop.Task).ConfigureAwait(false) is not { } server)
        {
            return ExitCode.Done; // Asked to stop while it waited to be taken in.
        }

        await using var ownsServer = server.ConfigureAwait(false);
        var ended = Task.WhenAny(stop.Task, server.Removed, server.Stopped);
        await systemd.ReportReadyAsync(server, ended).ConfigureAwait(false);
        var first = await ended.ConfigureAwait(false);
        systemd.ReportStopping();
        if (first == server.Stopped)
        {
            throw await StoppedByItselfAsync(server, settings, log).ConfigureAwait(false);
        }

        if (first == server.Removed)
        {
            await StopAsync(server, log).ConfigureAwait(false);
            throw new CommandFailedException(
                ExitCode.Failed, $"kvorum serve: {await server.Removed.ConfigureAwait(false)}");
        }

        log.Stopping(await stop.Task.ConfigureAwait(false));
        await StopAsync(server, log).ConfigureAwait(false);
        return ExitCode.Done;
    }

    private static PosixSignalRegistration OnSignal(PosixSignal signal, string name, TaskCompletionSource<string> stop) =>
        PosixSignalRegistration.Create(signal, context =>
        {
            context.Cancel = true;
            stop.TrySetResult(name);
        });

    /// <summary>The running server; null when asked to stop before it ran.</summary>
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
#pragma warning disable CA1031 // Whatever stopped the node is the message.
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
            // Safe: nothing acknowledged waits for a graceful end. A stuck close must not keep the process alive.
            log.StopTimedOut(StopMax.TotalSeconds);
            Environment.Exit(ExitCode.Failed);
        }
    }
}
