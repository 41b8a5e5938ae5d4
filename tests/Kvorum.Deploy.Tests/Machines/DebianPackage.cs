namespace Kvorum.Deploy.Tests.Machines;

/// <summary>Puts packages among a site's files, and installs them as the installation guide says.</summary>
internal static class DebianPackage
{
    private static readonly TimeSpan BuildLimit = TimeSpan.FromMinutes(20);
    private static readonly string[] Guide = GuidePage.Lines("docs/guide/install.md", "Releases");

    /// <summary>The line that starts the service.</summary>
    public static string Start { get; } = Guide.Single(line => line.Contains("systemctl enable"));

    public static async Task MakeCurrentAsync(Site site)
    {
        if (Environment.GetEnvironmentVariable("KVORUM_TEST_RELEASE") is { } release)
        {
            await site.RunAsync($"install -D --target-directory current/release {Site.Quote(release)}/*.deb");
        }
        else
        {
            await MakeAsync(site, "current", Repository.Root, Repository.DevelopmentVersion, "KVORUM_TEST_NATIVE");
        }
    }

    /// <summary>Of the newest release. Skips the test in a clone without it.</summary>
    public static async Task MakeLastAsync(Site site)
    {
        var release = ReleasedBuild.Last;
        var commit = ReleasedBuild.CommitOf(release);
        Assert.SkipUnless(
            (await Tool.TryRunAsync(Wait.Usual, "git", ["cat-file", "-e", commit])).Code == 0,
            $"This clone lacks commit {commit}.");
        using var source = new TemporaryDirectory();
        await Tool.RunAsync("sh", Repository.Root, "-c", $"git archive {commit} | tar -x -C \"$0\"", source.Path);

        // An SDK of a later major version would skip the release's RuntimePatch, and compile it with another runtime.
        const string SdkRuntime = "$(BundledNETCoreAppPackageVersion)";
        var targets = source.At("src/Kvorum.Cli/Properties/Native.targets");
        var text = await File.ReadAllTextAsync(targets);
        Assert.Contains(SdkRuntime, text, StringComparison.Ordinal);
        await File.WriteAllTextAsync(targets, text.Replace(SdkRuntime, "0", StringComparison.Ordinal));
        await MakeAsync(site, "last", source.Path, ReleasedBuild.VersionOf(release), "KVORUM_TEST_LAST_NATIVE");
    }

    public static Task InstallCurrentAsync(Machine machine) => InstallAsync(machine, "current");

    public static Task InstallLastAsync(Machine machine) => InstallAsync(machine, "last");

    private static Task<string> InstallAsync(Machine machine, string folder) =>
        machine.RunAsync($"cd /mnt/{folder}\n{Guide.Single(line => line.Contains("apt install"))}");

    /// <summary>Compiles the program, unless the variable names a folder with it.</summary>
    private static async Task MakeAsync(Site site, string folder, string source, string version, string variable)
    {
        var program = Environment.GetEnvironmentVariable(variable) ?? "";
        var (code, output) = await Tool.TryRunAsync(
            BuildLimit,
            Path.Combine(Site.Scripts, "package.sh"),
            [source, version, Path.Combine(site.Files, folder, "release"), program]);
        Assert.True(code == 0, output);
    }
}
