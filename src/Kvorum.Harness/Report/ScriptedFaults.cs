using System.Diagnostics;
using Kvorum.Commands;
using Kvorum.Server.Buckets;

namespace Kvorum.Harness.Report;

/// <summary>The user's scripts for injecting faults into containers or machines. Each may be null.</summary>
/// <param name="Partition">
/// Partitions the network. It takes each group of nodes as one argument: <c>partition.sh "n1 n2" "n3 n4 n5"</c>.
/// </param>
/// <param name="Reconnect">Heals the partition. It takes no arguments.</param>
/// <param name="Stop">Stops or kills the nodes named by its arguments: <c>stop.sh n1 n2</c>.</param>
/// <param name="Start">Starts the nodes named by its arguments.</param>
internal sealed record FaultScripts(string? Partition, string? Reconnect, string? Stop, string? Start)
{
    /// <summary>Whether the scripts cover all faults, so that the lab API is not needed.</summary>
    public bool IsComplete => Partition is not null && Stop is not null;
}

/// <summary>
/// Injects faults by running the user's scripts. Faults that have no script are passed to another driver.
/// </summary>
internal sealed class ScriptedFaults(FaultScripts scripts, IFaultDriver others) : IFaultDriver
{
    private bool _isPartitioned;

    /// <summary>A script's time limit. It is generous because containers start and stop slowly.</summary>
    public TimeSpan ScriptMax { get; init; } = TimeSpan.FromSeconds(60);

    public string Description
    {
        get
        {
            var named = new[] { scripts.Partition, scripts.Reconnect, scripts.Stop, scripts.Start }.OfType<string>()
                .Select(script => $"`{script}`");
            return $"{string.Join(", ", named)}{(scripts.IsComplete ? "" : $"; else {others.Description}")}";
        }
    }

    public async Task PartitionAsync(IReadOnlyList<IReadOnlyList<string>> groups, CancellationToken cancel)
    {
        if (scripts.Partition is not { } script)
        {
            await others.PartitionAsync(groups, cancel).ConfigureAwait(false);
            return;
        }

        _isPartitioned = true;
        await RunAsync(script, groups.Select(group => string.Join(' ', group)), cancel).ConfigureAwait(false);
    }

    public async Task ReconnectAsync(CancellationToken cancel)
    {
        if (scripts.Reconnect is not { } script)
        {
            await others.ReconnectAsync(cancel).ConfigureAwait(false);
        }
        else if (_isPartitioned)
        {
            await RunAsync(script, [], cancel).ConfigureAwait(false);
            _isPartitioned = false;
        }
    }

    public Task StopAsync(IReadOnlyList<string> nodes, CancellationToken cancel) => scripts.Stop is { } script
        ? RunAsync(script, nodes, cancel)
        : others.StopAsync(nodes, cancel);

    public Task StartAsync(IReadOnlyList<string> nodes, CancellationToken cancel) => scripts.Start is { } script
        ? RunAsync(script, nodes, cancel)
        : others.StartAsync(nodes, cancel);

    public Task KillAsync(IReadOnlyList<string> nodes, CancellationToken cancel) => scripts.Stop is null
        ? others.KillAsync(nodes, cancel)
        : StopAsync(nodes, cancel);

    public Task ReviveAsync(IReadOnlyList<string> nodes, CancellationToken cancel) => scripts.Start is null
        ? others.ReviveAsync(nodes, cancel)
        : StartAsync(nodes, cancel);

    /// <exception cref="CommandFailedException">The script failed, so further results would be meaningless.</exception>
    private async Task RunAsync(string script, IEnumerable<string> arguments, CancellationToken cancel)
    {
        // Use a shell, so that a command line such as "podman exec lab ./partition.sh" works too.
        var start = OperatingSystem.IsWindows()
            ? new ProcessStartInfo(
                SystemShell.FullPath, $"/d /s /c \"{script} \"{string.Join("\" \"", arguments)}\"\"")
            : new ProcessStartInfo(SystemShell.FullPath, ["-c", $"{script} \"$@\"", "sh", .. arguments]);
        start.RedirectStandardOutput = true;
        start.RedirectStandardError = true;
        using var process = Process.Start(start) ?? throw new InvalidOperationException("The shell did not start.");
        using var limited = CancellationTokenSource.CreateLinkedTokenSource(cancel);
        limited.CancelAfter(ScriptMax);
        try
        {
            var (_, errors) = await process.ReadAllTextAsync(limited.Token).ConfigureAwait(false);
            await process.WaitForExitAsync(limited.Token).ConfigureAwait(false);
            if (process.ExitCode != 0)
            {
                throw new CommandFailedException(
                    ExitCode.Failed, $"{script} {Quoted(arguments)}: exit code {process.ExitCode}. {errors.Trim()}");
            }
        }
        catch (OperationCanceledException) when (!cancel.IsCancellationRequested)
        {
            var state = process.HasExited ? "it has ended, but a child process keeps its output open" : "still running";
            process.Kill(entireProcessTree: true);
            throw new CommandFailedException(
                ExitCode.Failed, $"{script} {Quoted(arguments)}: {state} after {ScriptMax.TotalSeconds} s.");
        }
    }

    private static string Quoted(IEnumerable<string> arguments) =>
        string.Join(' ', arguments.Select(argument => $"\"{argument}\""));
}
