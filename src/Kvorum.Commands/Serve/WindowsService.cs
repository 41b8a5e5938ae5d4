using System.Diagnostics;
using System.Runtime.Versioning;
using System.ServiceProcess;
using Microsoft.Extensions.Hosting.WindowsServices;

namespace Kvorum.Commands.Serve;

/// <summary>Runs 'serve' under the service control manager of Windows.</summary>
/// <param name="serve">
/// Runs the node and returns the exit code. Its argument completes, with the reason, when the node must stop.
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
    /// Writes an error to the Windows event log. A service has no stderr, and invalid settings may name no log file.
    /// </summary>
    private static void Report(string message)
    {
        // Use a source that exists wherever .NET does, because registering one needs an administrator. Event id 1000
        // shows the text verbatim.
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
            // If no stop was requested, exit without reporting a clean stop, so that the service manager applies its
            // recovery actions.
            if (!_stop.Task.IsCompleted)
            {
                Environment.Exit(ExitCode);
            }
        }
    }
}
