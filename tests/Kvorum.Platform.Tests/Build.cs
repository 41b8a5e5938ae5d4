[assembly: Xunit.v3.Parallelization(Mode = Xunit.Sdk.ParallelMode.None)]

namespace Kvorum.Platform.Tests;

/// <summary>A kvorum program, and the emulator that runs it if it is for another platform.</summary>
internal sealed record Build(string Program, string? Emulator = null)
{
    /// <summary>Under qemu, a node takes half a minute to start on an idle machine.</summary>
    public static TimeSpan Patience { get; } = TimeSpan.FromMinutes(5);

    public static Build Host { get; } = new(KvorumProcess.Binary);

    /// <summary>The build under test. Skips the test if there is none.</summary>
    public static Build Target => Named("KVORUM_TEST_TARGET");

    public bool IsWine => Emulator is "wine";

    public bool IsWindows => IsWine || OperatingSystem.IsWindows();

    public static Build Named(string variable)
    {
        var program = Environment.GetEnvironmentVariable(variable);
        Assert.SkipWhen(program is null, $"{variable} does not name a build for another platform; see eng/check.cs.");
        return new(Path.GetFullPath(program), Environment.GetEnvironmentVariable("KVORUM_TEST_EMULATOR"));
    }

    /// <summary>A path as the program sees it.</summary>
    public string PathOf(string path) => IsWine ? $"Z:{path.Replace('/', '\\')}" : path;

    public KvorumProcess Start(params string[] arguments) => KvorumProcess.Start(
        Emulator ?? Program, Emulator is null ? arguments : [Program, .. arguments], new Dictionary<string, string>());

    /// <returns>The command's stdout and stderr.</returns>
    public async Task<string> RunAsync(string[] arguments, int expectedCode = 0, TimeSpan? duration = null)
    {
        using var process = Start(arguments);
        await process.FeedAsync([]);
        var code = await process.WaitForExitAsync(Patience + (duration ?? TimeSpan.Zero));
        var output = $"{process.Output}\n{process.Errors}".Trim();
        Assert.True(code == expectedCode, $"{string.Join(' ', arguments)}: exit code {code}\n{output}");
        return output;
    }
}
