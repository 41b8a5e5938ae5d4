namespace Kvorum.SystemTests.Comparison;

/// <summary>A version of the product.</summary>
/// <param name="Libraries">The folder with its client library.</param>
internal sealed record Build(string Name, string Program, string Libraries)
{
    public const string Optimizer = "DOTNET_TC_CallCounting";

    public static Build Today { get; } = new("today", KvorumProcess.Binary, AppContext.BaseDirectory);

    /// <summary>The processes of a whole scene work enough to gain from the optimizer.</summary>
    public static IReadOnlyDictionary<string, string> Variables { get; } =
        new Dictionary<string, string>(KvorumProcess.ShortLived) { [Optimizer] = Campaign.IsLong ? "1" : "0" };

    public static async Task<Build> ReleasedAsync()
    {
        var program = await ReleasedBuild.ProgramAsync();
        return new(ReleasedBuild.Last, program, Path.GetDirectoryName(program) ?? "");
    }
}
