namespace Kvorum.SystemTests;

/// <summary>The manual's commands after a loss of quorum, with authentication on.</summary>
[Trait("Campaign", "sample")]
public sealed class SurvivorCommandTests
{
    [Fact]
    public Task Root_inspects_and_backs_up_the_survivor() => Cluster.RunAsync(2, async cluster =>
    {
        using var directory = new TemporaryDirectory();
        var survivor = await cluster.LeaderAsync();
        await ExpectAsync(0, "OK", "user", "add", "root:pw");
        await ExpectAsync(0, "OK", "auth", "enable");
        await ExpectAsync(0, "OK", "put", "color", "green");
        cluster.Nodes.Single(node => node != survivor).Kill();
        await Wait.UntilAsync(
            "no leader", Wait.Usual, () => survivor.Log.Contains("stepping down", StringComparison.Ordinal));

        await ExpectAsync(0, "survivor.db", "snapshot", "save", directory.At("survivor.db"));
        await InspectAsync();

        await survivor.StopAsync();
        survivor.Start();
        await Wait.UntilAsync(
            "the restart", Wait.Usual, () => survivor.Log.Contains("serves clients", StringComparison.Ordinal));
        await InspectAsync();

        Task InspectAsync() => Task.WhenAll(
            ExpectAsync(null, survivor.Name, "status"), ExpectAsync(1, "1 of 2 voters available", "doctor"),
            ExpectAsync(0, "No quorum: this list", "member", "list", "--timeout", "3s"));

        async Task ExpectAsync(int? code, string text, params string[] command)
        {
            using var run = await KvorumProcess.RunAsync(
                [.. command, "--endpoints", survivor.ClientUrl, "--user", "root:pw"]);
            var output = run.Output + run.Errors;
            Assert.True(
                run.ExitCode == (code ?? run.ExitCode) && output.Contains(text, StringComparison.Ordinal),
                $"{string.Join(' ', command)}: {run.ExitCode}, {output}");
        }
    }, "--bcrypt-cost", "4");
}
