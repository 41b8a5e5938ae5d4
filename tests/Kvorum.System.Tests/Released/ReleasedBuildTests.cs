using Xunit.Sdk;

namespace Kvorum.SystemTests.Released;

public sealed class ReleasedBuildTests
{
    [Theory]
    [Trait("Campaign", "sample")]
    [InlineData("true")] // A source archive.
    [InlineData("git init -q")]
    public async Task A_checkout_without_the_history_skips_and_says_how_to_fetch_it(string setup)
    {
        using var clone = new TemporaryDirectory();
        using var copy = KvorumProcess.Start(
            "bash", ["-c", $"cd \"$0\" && cp -r \"$1/eng\" . && {setup}", clone.Path, Repository.Root],
            new Dictionary<string, string>());
        Assert.SkipWhen(await copy.WaitForExitAsync(Wait.Usual) == 127, "Install git.");

        // Assert.ThrowsAsync would pass the skip on to this test.
        var build = await Task.WhenAny(ReleasedBuild.ProgramAsync(clone.Path));
        Assert.Contains("git fetch --unshallow", Assert.IsType<SkipException>(build.Exception?.InnerException).Message);
    }

    [Fact]
    [Trait("Campaign", "long")]
    public async Task Upgrade_rollback_and_finalization_pass_under_load()
    {
        using var directory = new TemporaryDirectory();
        using var run = KvorumProcess.Start(
            "verify", "cluster", "--upgrade-from", await ReleasedBuild.ProgramAsync(), "--minutes", "1",
            "--rate", "20", "--faults", "kill", "--out", directory.Path, "--port", $"{FreePorts.Block(20)}");

        Assert.True(await run.WaitForExitAsync(TimeSpan.FromMinutes(10)) == 0, run.Output + run.Errors);
    }
}
