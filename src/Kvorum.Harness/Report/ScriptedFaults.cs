using System.Diagnostics;
using Kvorum.Commands;

namespace Kvorum.Harness.Report;

/// <summary>The scripts that people have for their containers or machines; null for none.</summary>
/// <param name="Partition">Gets each group as one argument: <c>partition.sh "n1 n2" "n3 n4 n5"</c>.</param>
/// <param name="Reconnect">Gets nothing.</param>
/// <param name="Stop">Ends processes, kill -9 or gently; gets each node as one argument: <c>stop.sh n1 n2</c>.</param>
/// <param name="Start">The other way.</param>
internal sealed record FaultScripts(string? Partition, string? Reconnect, string? Stop, string? Start)
{
    /// <summary>They can do all that the experiments need.</summary>
    public bool IsComplete => Partition is not null && Stop is not null;
}

/// <summary>Faults made by scripts, and by another driver where there is no script.</summary>
internal sealed class ScriptedFaults(FaultScripts scripts, IFaultDriver others) : IFaultDriver
{
    /// <summary>Containers take their time; a script that hangs shall not hang the report.</summary>
    private static readonly TimeSpan ScriptMax = TimeSpan.FromSeconds(60);

    private bool _isPartitioned;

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

    /// <exception cref="CommandFailedException">It failed: what comes after would mean nothing.</exception>
    private static async Task RunAsync(string script, IEnumerable<string> arguments, CancellationToken cancel)
    {
        // By a shell, so that "podman exec lab ./partition.sh" is a script, too.
        var start = OperatingSystem.IsWindows()
            ? new ProcessStartInfo("cmd.exe", $"/d /s /c \"{script} \"{string.Join("\" \"", arguments)}\"\"")
            : new ProcessStartInfo("/bin/sh", ["-c", $"{script} \"$@\"", "sh", .. arguments]);
        (start.RedirectStandardOutput, start.RedirectStandardError) = (true, true);
        using var process = Process.Start(start) ?? throw new InvalidOperationException("The shell did not start.");
        using var limited = CancellationTokenSource.CreateLinkedTokenSource(cancel);
        limited.CancelAfter(ScriptMax);
        try
        {
            var output = process.StandardOutput.ReadToEndAsync(limited.Token);
            var errors = await process.StandardError.ReadToEndAsync(limited.Token).ConfigureAwait(false);
            await output.ConfigureAwait(false);
            await process.WaitForExitAsync(limited.Token).ConfigureAwait(false);
            if (process.ExitCode != 0)
            {
                throw new CommandFailedException(
                    ExitCode.Failed, $"{script} {Quoted(arguments)}: exit code {process.ExitCode}. {errors.Trim()}");
            }
        }
        catch (OperationCanceledException) when (!cancel.IsCancellationRequested)
        {
            process.Kill(entireProcessTree: true);
            throw new CommandFailedException(
                ExitCode.Failed,
                $"{script} {Quoted(arguments)}: still running after {ScriptMax.TotalSeconds} s. Its child processes "
                + "must not keep its output open.");
        }
    }

    private static string Quoted(IEnumerable<string> arguments) =>
        string.Join(' ', arguments.Select(argument => $"\"{argument}\""));
}
