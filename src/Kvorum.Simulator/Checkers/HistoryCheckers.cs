namespace Kvorum.Simulator;

/// <summary>The history checkers, all of which are applied to each run.</summary>
internal static class HistoryCheckers
{
    /// <summary>The checkers are stateless, so threads may share these instances.</summary>
    public static IReadOnlyList<IHistoryChecker> All { get; } =
        [new TotalOrderChecker(), new LinearizabilityChecker(), new AppendChecker(), new ListAppendChecker()];
}
