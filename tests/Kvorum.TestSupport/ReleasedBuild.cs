using System.Text.RegularExpressions;

namespace Kvorum.TestSupport;

/// <summary>The releases of eng/releases.txt, by name and oldest first.</summary>
public static class ReleasedBuild
{
    private const int NoSuchCommit = 3;

    private static readonly (string Name, string Commit)[] Listed =
    [
        .. from line in Repository.Read("eng/releases.txt").Split('\n')
           let words = line.Split('#')[0].Split(' ', StringSplitOptions.RemoveEmptyEntries)
           where words.Length > 0
           select (words[0], words[1]),
    ];

    public static string[] All { get; } = [.. Listed.Select(release => release.Name)];

    /// <summary>The only release that tests build and run.</summary>
    public static string Last => All[^1];

    public static string CommitOf(string release) => Listed.Single(one => one.Name == release).Commit;

    /// <summary>Release 1.2 has the version 1.2.0. The name of a patch is its version.</summary>
    public static string VersionOf(string release) => Version.Parse(release).Build < 0 ? $"{release}.0" : release;

    /// <summary>The highest that the release supports, according to the formats page.</summary>
    public static int ClusterVersionOf(string release) => int.Parse(
        Regex.Match(
            Repository.Read("docs/internals/formats.md"), $@"\n\| {Regex.Escape(release)} \| (?:1 to )?(\d+) \|")
            .Groups[1].Value,
        provider: null);

    /// <summary>These files and folders of a release. Skips the test in a clone without it.</summary>
    public static async Task<TemporaryDirectory> CheckOutAsync(string release, params string[] paths)
    {
        var commit = CommitOf(release);
        Assert.SkipUnless(
            (await Tool.TryRunAsync(Wait.Usual, "git", ["cat-file", "-e", commit])).Code == 0,
            $"This clone lacks commit {commit}.");
        var directory = new TemporaryDirectory();
        await Tool.RunAsync(
            "sh", Repository.Root, ["-c", "git archive \"$@\" | tar -x -C \"$0\"", directory.Path, commit, .. paths]);
        return directory;
    }

    /// <summary>The last release's program, beside its libraries. Skips the test in a clone without it.</summary>
    public static async Task<string> ProgramAsync(string? clone = null)
    {
        using var build = KvorumProcess.Start(
            "bash", [Path.Combine(clone ?? Repository.Root, "eng/released.sh"), CommitOf(Last)],
            new Dictionary<string, string> { ["DOTNET_TC_CallCounting"] = "1" }); // The compiler needs its optimizer.
        var code = await build.WaitForExitAsync(TimeSpan.FromMinutes(10));
        Assert.SkipWhen(code == NoSuchCommit, build.Errors);
        Assert.True(code == 0, build.Errors);
        return build.Output;
    }
}
