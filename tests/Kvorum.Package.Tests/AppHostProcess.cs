using System.Diagnostics;

namespace Kvorum.Package.Tests;

/// <summary>An AppHost under 'dotnet run', with neither kvorum nor a container engine on its PATH.</summary>
internal sealed class AppHostProcess : IDisposable
{
    private readonly TemporaryDirectory _tools = new();
    private readonly KvorumProcess _process;

    public AppHostProcess(string project, params string[] arguments)
    {
        foreach (var tool in (string[])["dotnet", "sh"])
        {
            File.CreateSymbolicLink(_tools.At(tool), Tool.Require(tool, "on the PATH"));
        }

        File.CreateSymbolicLink(_tools.At("aspire"), Tool.Require("aspire", "the .NET tool Aspire.Cli"));
        _process = KvorumProcess.Start(
            _tools.At("dotnet"), ["run", "--project", project, "--", .. arguments], new Dictionary<string, string>
            {
                ["PATH"] = _tools.Path,
                // The CLI would start the AppHost itself, and add a certificate to the user's trusted ones.
                ["ASPIRE_SUPPRESS_CLI_RUN_HOOK"] = "true",
                ["ASPIRE_CLI_TELEMETRY_OPTOUT"] = "true",
                ["ASPIRE_VERSION_CHECK_DISABLED"] = "true",
                ["ASPIRE_DASHBOARD_TELEMETRY_OPTOUT"] = "true",
                ["DOTNET_CLI_TELEMETRY_OPTOUT"] = "1",
                ["DOTNET_CLI_USE_MSBUILD_SERVER"] = "0",
                ["DOTNET_TC_CallCounting"] = "1", // The compiler needs optimized code.
                ["MSBUILDDISABLENODEREUSE"] = "1",
                ["UseSharedCompilation"] = "false",
            });
    }

    public string Output => $"{_process.Output}\n{_process.Errors}";

    /// <summary>Waits for a condition while the AppHost runs; a failure shows its output.</summary>
    public async Task UntilAsync(string what, Func<Task<bool>> holds)
    {
        var clock = Stopwatch.StartNew();
        while (!await holds())
        {
            Assert.True(!_process.HasExited && clock.Elapsed < Tool.Limit, $"Expected {what}:\n{Output}");
            await Task.Delay(100);
        }
    }

    /// <summary>Also waits for the orchestrator, the nodes and the projects, which all inherit the PATH.</summary>
    public async Task EndsAsync()
    {
        Assert.True(await _process.WaitForExitAsync(Tool.Limit) == 0, Output);
        await Wait.UntilAsync("the end of every resource", 4 * Wait.Usual, async () => await Tool.RunAsync(
            "sh", "/", "-c", "grep -lsFz \"PATH=$0\" /proc/[0-9]*/environ; true", _tools.Path) is "");
    }

    public Task StopAsync()
    {
        _process.Signal(KvorumProcess.SigTerm);
        return EndsAsync();
    }

    public void Dispose()
    {
        if (!_process.HasExited)
        {
            // The orchestrator is detached from this tree; it stops the resources once the AppHost is gone.
            using var tree = Process.GetProcessById(_process.Pid);
            tree.Kill(entireProcessTree: true);
        }

        _process.Dispose();
        _tools.Dispose();
    }
}
