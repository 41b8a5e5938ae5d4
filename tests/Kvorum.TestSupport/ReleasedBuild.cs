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

    /// <summary>Those that tests may build and run.</summary>
    public static string[] Live { get; } = Choose(Environment.GetEnvironmentVariable("KVORUM_TEST_RELEASES"));

    public static string CommitOf(string release) => Listed.Single(one => one.Name == release).Commit;

    /// <summary>Release 1.2 has the version 1.2.0. The name of a patch is its version.</summary>
    public static string VersionOf(string release) => Version.Parse(release).Build < 0 ? $"{release}.0" : release;

    /// <summary>The highest that the release supports, according to the formats page.</summary>
    public static int ClusterVersionOf(string release) => int.Parse(
        Regex.Match(Repository.Read("docs/formats.md"), $@"\n\| {Regex.Escape(release)} \| (?:1 to )?(\d+) \|")
            .Groups[1].Value,
        provider: null);

    /// <param name="commits">Separated by spaces; none chooses every release.</param>
    public static string[] Choose(string? commits)
    {
        var chosen = commits?.Split(' ', StringSplitOptions.RemoveEmptyEntries) ?? [];
        return chosen.Except(All.Select(CommitOf)).FirstOrDefault() is { } unknown
            ? throw new FormatException($"KVORUM_TEST_RELEASES: expected commits of eng/releases.txt, found {unknown}.")
            : [.. All.Where(release => chosen.Length == 0 || chosen.Contains(CommitOf(release)))];
    }

    /// <summary>The released program, with its libraries beside it. Skips the test in a clone without it.</summary>
    public static async Task<string> ProgramAsync(string release, string? clone = null)
    {
        Assert.Contains(release, Live);
        using var build = KvorumProcess.Start(
            "bash", [Path.Combine(clone ?? Repository.Root, "eng/released.sh"), CommitOf(release)],
            new Dictionary<string, string> { ["DOTNET_TC_CallCounting"] = "1" }); // The compiler needs its optimizer.
        var code = await build.WaitForExitAsync(TimeSpan.FromMinutes(10));
        Assert.SkipWhen(code == NoSuchCommit, build.Errors);
        Assert.True(code == 0, build.Errors);
        return build.Output;
    }
}

/// <summary>The rows of a test that reads only what was recorded.</summary>
public sealed class AllReleases() : TheoryData<string>(ReleasedBuild.All);

/// <summary>The rows of a test that builds or runs a release.</summary>
public sealed class LiveReleases() : TheoryData<string>(ReleasedBuild.Live);
