using System.Diagnostics;
using System.Runtime.Versioning;
using System.ServiceProcess;
using Microsoft.Extensions.Hosting.WindowsServices;

namespace Kvorum.Commands.Serve;

/// <summary>Runs 'serve' under the service control manager of Windows.</summary>
/// <param name="serve">Runs the node until the task names a reason to stop, and returns the exit code.</param>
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

    /// <summary>Returns at once: recovery may outlast the 30 s that the manager waits.</summary>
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

    /// <summary>A service has no stderr, and its settings may be too wrong to name a log file.</summary>
    private static void Report(string message)
    {
        // This source exists wherever .NET does; registering one needs an administrator. 1000 prints the text as it is.
        using var log = new EventLog("Application") { Source = ".NET Runtime" };
        log.WriteEntry(message, EventLogEntryType.Error, 1000);
    }

    private async Task ServeAsync()
    {
        try
        {
            ExitCode = await serve(_stop.Task).ConfigureAwait(false);
        }
#pragma warning disable CA1031 // Whatever ended the node is the message.
        catch (Exception e)
#pragma warning restore CA1031
        {
            ExitCode = e is UsageException ? Commands.ExitCode.Usage
                : (e as CommandFailedException)?.Code ?? Commands.ExitCode.Broken;
            Report(e is CommandFailedException or UsageException ? e.Message : $"kvorum serve: {e}");
        }
        finally
        {
            // The manager applies its recovery actions to a process that ends without having reported a stop.
            if (!_stop.Task.IsCompleted)
            {
                Environment.Exit(ExitCode);
            }
        }
    }
}
