namespace Kvorum.Simulator;

/// <summary>The history checkers, all of which are applied to each run.</summary>
internal static class Bench
{
    /// <summary>The checkers are stateless, so threads may share these instances.</summary>
    public static IReadOnlyList<IJudge> Judges { get; } =
        [new TotalOrderJudge(), new LinearizabilityJudge(), new AppendJudge(), new ListAppendJudge()];
}
