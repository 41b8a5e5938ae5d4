using Kvorum.SystemTests.Running;

namespace Kvorum.SystemTests.Released;

internal static class ReleasedBuild
{
    private const int NoSuchCommit = 3;

    /// <summary>The released program, with its libraries beside it. Skips the test in a clone without it.</summary>
    public static async Task<string> ProgramAsync(string? clone = null)
    {
        using var build = KvorumProcess.Start(
            "bash", [Path.Combine(clone ?? GeneratedPage.FindRoot(), "eng/released.sh")],
            new Dictionary<string, string> { ["DOTNET_TC_CallCounting"] = "1" }); // The compiler needs its optimizer.
        var code = await build.WaitForExitAsync(TimeSpan.FromMinutes(10));
        Assert.SkipWhen(code == NoSuchCommit, build.Errors);
        Assert.True(code == 0, build.Errors);
        return build.Output;
    }
}
