using System.Diagnostics;
using System.Runtime.Versioning;
using System.ServiceProcess;
using Microsoft.Extensions.Hosting.WindowsServices;

namespace Kvorum.Commands.Serve;

/// <summary>Runs 'serve' under the service control manager of Windows.</summary>
/// <param name="serve">
/// A function that runs the node and returns the exit code. It receives a task that completes when the node must stop,
/// and whose result is the reason for stopping.
/// </param>
[SupportedOSPlatform("windows")]
internal sealed class WindowsService(Func<Task<string>, Task<int>> serve) : ServiceBase
{
    private readonly TaskCompletionSource<string> _stop = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private Task _serving = Task.CompletedTask;

    public static bool IsStartedAsOne => WindowsServiceHelpers.IsWindowsService();

    public static int Run(Func<Task<string>, Task<int>> serve)
    {
        using var service = new WindowsService(serve) { ServiceName = "kvorum", CanShutdown = true, AutoLog = false };
        Run(service);
        return service.ExitCode;
    }

    /// <summary>
    /// Starts the node in the background, because recovery may exceed the service manager's 30 s limit.
    /// </summary>
    protected override void OnStart(string[] args) => _serving = Task.Run(ServeAsync);

    protected override void OnStop()
    {
        RequestAdditionalTime(2 * ServeRun.StopMax);
        OnShutdown();
    }

    protected override void OnShutdown()
    {
        _stop.TrySetResult("the service was stopped");
        _serving.Wait();
    }

    /// <summary>
    /// Writes an error to the Windows event log. A service has no stderr, and if its settings are invalid, there may be
    /// no log file to write to.
    /// </summary>
    private static void Report(string message)
    {
        // Log under the ".NET Runtime" event source, which exists wherever .NET is installed. Registering a new source
        // would need administrator rights. With event id 1000, the event log shows the message verbatim.
        using var log = new EventLog("Application") { Source = ".NET Runtime" };
        log.WriteEntry(message, EventLogEntryType.Error, 1000);
    }

    private async Task ServeAsync()
    {
        try
        {
            ExitCode = await serve(_stop.Task).ConfigureAwait(false);
        }
#pragma warning disable CA1031 // Any exception that ended the node is reported.
        catch (Exception e)
#pragma warning restore CA1031
        {
            ExitCode = e is UsageException ? Commands.ExitCode.Usage
                : (e as CommandFailedException)?.Code ?? Commands.ExitCode.Broken;
            Report(e is CommandFailedException or UsageException ? e.Message : $"kvorum serve: {e}");
        }
        finally
        {
            // If the node ended although no stop was requested, exit the process without reporting a clean stop. The
            // service manager then treats it as a failure and runs its recovery actions.
            if (!_stop.Task.IsCompleted)
            {
                Environment.Exit(ExitCode);
            }
        }
    }
}
