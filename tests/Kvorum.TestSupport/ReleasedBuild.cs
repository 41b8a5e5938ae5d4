namespace Kvorum.TestSupport;

public static class ReleasedBuild
{
    public const string First = "8ebd899";
    public const string Second = "aeec581";

    private const int NoSuchCommit = 3;

    /// <summary>The commits of releases 0.1 and 0.2.</summary>
    /// <summary>The released program, with its libraries beside it. Skips the test in a clone without it.</summary>
    public static async Task<string> ProgramAsync(string commit, string? clone = null)
    {
        using var build = KvorumProcess.Start(
            "bash", [Path.Combine(clone ?? Repository.Root, "eng/released.sh"), commit],
            new Dictionary<string, string> { ["DOTNET_TC_CallCounting"] = "1" }); // The compiler needs its optimizer.
        var code = await build.WaitForExitAsync(TimeSpan.FromMinutes(10));
        Assert.SkipWhen(code == NoSuchCommit, build.Errors);
        Assert.True(code == 0, build.Errors);
        return build.Output;
    }
}

public sealed class ReleasedCommits() : TheoryData<string>(ReleasedBuild.First, ReleasedBuild.Second);
