namespace Kvorum.SystemTests.Running;

/// <summary>Programs on the PATH that tests depend on.</summary>
internal static class Tool
{
    /// <summary>Skips the test where <paramref name="program"/> is missing.</summary>
    public static void Require(string program, string source) => Assert.SkipUnless(
        (Environment.GetEnvironmentVariable("PATH") ?? "").Split(Path.PathSeparator)
            .Any(folder => File.Exists(Path.Combine(folder, program))),
        $"{program} is not installed ({source}).");
}
