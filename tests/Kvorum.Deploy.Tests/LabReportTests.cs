namespace Kvorum.Deploy.Tests;

/// <summary>
/// The eleven experiments of 'kvorum lab report', with packets that are really dropped and processes that die.
/// </summary>
[Trait("Campaign", "long")]
public sealed class LabReportTests
{
    /// <summary>Where the report stays, for people; gone with the test when it is not set.</summary>
    private const string FolderVariable = "KVORUM_LAB_REPORT";

    [Fact]
    public async Task All_experiments_on_a_real_network_end_as_Raft_promises()
    {
        Tool.Require("nft", "Debian package nftables");
        using var folder = new TemporaryDirectory();
        using var sandbox = Sandbox.Start(NamespaceTests.Settings(folder));
        var (started, nodes) = await sandbox.RunAsync("deploy/netns/up.sh");
        Assert.True(started == 0, nodes);

        var report = Environment.GetEnvironmentVariable(FolderVariable) is { Length: > 0 } kept
            ? kept
            : Path.Combine(folder.Path, "report");
        var (code, output) = await sandbox.RunAsync(
            $"$KVORUM_PROGRAM lab report '{report}' --endpoints http://localhost:8080,http://localhost:8084 "
            + "--partition-with deploy/netns/partition.sh --reconnect-with deploy/netns/reconnect.sh "
            + "--stop-with deploy/netns/stop.sh --start-with deploy/netns/start.sh");
        TestContext.Current.TestOutputHelper?.WriteLine(output);
        Assert.True(code == 0, output);
        Assert.True(File.Exists(Path.Combine(report, "report.md")), output);
    }
}
