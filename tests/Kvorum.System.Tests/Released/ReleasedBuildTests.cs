using Xunit.Sdk;

namespace Kvorum.SystemTests.Released;

public sealed class ReleasedBuildTests
{
    [Fact]
    public void Commits_choose_the_live_releases_and_none_chooses_all()
    {
        Assert.Equal(["0.1", "0.3"], ReleasedBuild.Choose("e9d1168e 8ebd899"));
        Assert.Equal(ReleasedBuild.All, ReleasedBuild.Choose(null));
        Assert.Contains("found 0.2", Assert.Throws<FormatException>(() => ReleasedBuild.Choose("0.2")).Message);
    }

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
        var build = await Task.WhenAny(ReleasedBuild.ProgramAsync(ReleasedBuild.Live[0], clone.Path));
        Assert.Contains("git fetch --unshallow", Assert.IsType<SkipException>(build.Exception?.InnerException).Message);
    }

    /// <summary>A feature that the release already had needs no finalization.</summary>
    [Fact]
    [Trait("Campaign", "sample")]
    public async Task A_new_feature_is_refused_without_retries_until_the_upgrade_is_finalized()
    {
        using var directory = new TemporaryDirectory();
        var release = ReleasedBuild.Live[0];
        var feature = release is "0.1" ? "role add r" : "quota set prefix p --keys 1";
        var (old, port) = (await ReleasedBuild.ProgramAsync(release), FreePorts.Block(2));
        var url = $"http://127.0.0.1:{port}";
        string[] serve =
        [
            "serve", "--data-dir", directory.Path, "--listen-client-urls", url,
            "--listen-peer-urls", $"http://127.0.0.1:{port + 1}",
        ];
        using (var released = KvorumProcess.Start(old, serve, new Dictionary<string, string>()))
        {
            await RunAsync("put a b", 0);
            released.Kill();
            await released.WaitForExitAsync(Wait.Usual);
        }

        using var node = KvorumProcess.Start(serve);
        if (release is "0.1" or "0.2")
        {
            Assert.Contains("kvorum upgrade finalize", await RunAsync(feature, 1), StringComparison.Ordinal);
            await RunAsync("upgrade finalize", 0);
        }

        await RunAsync(feature, 0);

        async Task<string> RunAsync(string line, int exitCode)
        {
            // The timeout includes the node's start, and the released build is not native.
            using var run = KvorumProcess.Start([.. line.Split(' '), "--endpoints", url, "--timeout", "90s"]);
            var found = await run.WaitForExitAsync(4 * Wait.Usual);
            Assert.True(found == exitCode, $"{line}: {found} {run.Errors}");
            return run.Errors;
        }
    }

    [Theory]
    [Trait("Campaign", "long")]
    [ClassData(typeof(LiveReleases))]
    public async Task Upgrade_rollback_and_finalization_pass_under_load(string release)
    {
        using var directory = new TemporaryDirectory();
        using var run = KvorumProcess.Start(
            "verify", "cluster", "--upgrade-from", await ReleasedBuild.ProgramAsync(release), "--minutes", "1",
            "--rate", "20", "--faults", "kill", "--out", directory.Path, "--port", $"{FreePorts.Block(20)}");

        Assert.True(await run.WaitForExitAsync(TimeSpan.FromMinutes(10)) == 0, run.Output + run.Errors);
    }
}
