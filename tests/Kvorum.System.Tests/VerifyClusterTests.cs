using System.Diagnostics;
using System.Globalization;

namespace Kvorum.SystemTests;

/// <summary>How 'verify cluster' ends early. Complete runs are steps of eng/check.cs.</summary>
public sealed class VerifyClusterTests : IDisposable
{
    private static readonly TimeSpan Limit = TimeSpan.FromMinutes(2);

    private readonly TemporaryDirectory _directory = new();

    public void Dispose() => _directory.Dispose();

    [Theory]
    [Trait("Campaign", "sample")]
    [InlineData("--faults", "kill,flood")]
    [InlineData("--engine", "bolt")]
    [InlineData("--interval", "600")]
    [InlineData("--upgrade-from", "missing")]
    [InlineData("--out", null)]
    public async Task A_bad_option_is_rejected_before_anything_starts(string option, string? value)
    {
        File.WriteAllText(_directory.At("mine"), "");
        using var run = await KvorumProcess.RunAsync(["verify", "cluster", option, value ?? _directory.Path]);

        Assert.Equal(2, run.ExitCode);
        Assert.StartsWith($"{option}: expected", run.Errors, StringComparison.Ordinal);
    }

    [Fact]
    [Trait("Campaign", "sample")]
    public async Task Ctrl_C_stops_the_nodes_and_reports_that_too_little_was_verified()
    {
        using var run = Start("all");
        await Wait.UntilAsync("three nodes", Limit, () => Nodes().Length == 3);
        run.Signal(KvorumProcess.CtrlC);

        Assert.Equal(1, await run.WaitForExitAsync(Limit));
        var report = Assert.Single(Directory.GetFileSystemEntries(_directory.Path));
        Assert.Contains("(interrupted): too little was verified", File.ReadAllText(report), StringComparison.Ordinal);
        Assert.Empty(Nodes());
    }

    [Fact]
    [Trait("Campaign", "long")]
    public async Task An_unexpected_exit_is_an_anomaly_that_keeps_logs_and_history()
    {
        using var run = Start("none");
        await Wait.UntilAsync("a round", Limit, () => run.Errors.Contains("round 1", StringComparison.Ordinal));
        using var node = Process.GetProcessById(int.Parse(Path.GetFileName(Nodes()[0]), CultureInfo.InvariantCulture));
        node.Kill();

        Assert.Equal(1, await run.WaitForExitAsync(Limit));
        Assert.Matches(@"crash: n\d exited \(killed by signal 9\)", run.Output);
        Assert.All(["report.html", "history.html", "nodes/n1.log"], name => Assert.NotEmpty(Read(_directory.At(name))));
        Assert.Empty(Nodes());
    }

    [Fact]
    [Trait("Campaign", "long")]
    public async Task Even_a_paused_node_exits_when_the_command_is_killed()
    {
        using var run = Start("pause");
        await Wait.UntilAsync(
            "a paused node", Limit,
            () => Nodes().Any(node => Read($"{node}/status").Contains("(stopped)", StringComparison.Ordinal)));
        run.Signal(9);

        await Wait.UntilAsync("all nodes to exit", Limit, () => Nodes().Length == 0);
        Assert.Equal(128 + 9, await run.WaitForExitAsync(Limit));
    }

    private static string Read(string path)
    {
        try
        {
            return File.ReadAllText(path);
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            return "";
        }
    }

    private KvorumProcess Start(string faults) => KvorumProcess.Start(
        "verify", "cluster", "--minutes", "10", "--rate", "20", "--faults", faults, "--out", _directory.Path,
        "--port", $"{FreePorts.Block(20)}");

    /// <summary>The /proc directories of this test's nodes.</summary>
    private string[] Nodes() => Array.FindAll(
        Directory.GetDirectories("/proc"),
        process => Read($"{process}/cmdline").Contains(_directory.At("nodes"), StringComparison.Ordinal));
}
