namespace Kvorum.SystemTests.Comparison;

/// <summary>A crowd's shares of failures on both sides, for a fault that strikes only by chance.</summary>
internal sealed record ShareDifference(
    string Release, Scene Scene, Subject Subject, Crowd Crowd, IReadOnlyList<(Share Old, Share New)> Rounds)
{
    public const int RoundsMax = 7;

    /// <summary>In standard deviations.</summary>
    private const double Margin = 3;

    /// <summary>
    /// Whether the new share is beyond the margin even without its worst round. One accident, such as an election, can
    /// fail many calls of one side at once.
    /// </summary>
    public bool IsWorse => Enumerable.Range(0, Rounds.Count)
        .All(omitted => ExcessOf([.. Rounds.Where((_, index) => index != omitted)]) >= Margin);

    /// <summary>Whether the new side fails more often, and keeps doing so, but chance could still explain it.</summary>
    public bool NeedsAnotherRound => !IsWorse && Rounds.Count < RoundsMax && ExcessOf([.. Rounds]) >= 0.9
        && ExcessOf([.. Rounds.TakeLast(2)]) > 0;

    public override string ToString() =>
        $"{Subject}, {Scene}: {Crowd}: {Share.Sum(Rounds.Select(round => round.New))} failed, and "
        + $"{Share.Sum(Rounds.Select(round => round.Old))} on {Release}. By round: "
        + string.Join(", ", Rounds.Select(round => $"{round.Old.Failed} -> {round.New.Failed}"));

    /// <summary>
    /// Returns by how many standard deviations the new side exceeds its part of all failures. If the sides are alike,
    /// that part is binomial, in the proportion of their totals.
    /// </summary>
    private static double ExcessOf((Share Old, Share New)[] rounds)
    {
        var (old, now) = (Share.Sum(rounds.Select(round => round.Old)), Share.Sum(rounds.Select(round => round.New)));
        var failed = old.Failed + now.Failed;
        if (failed == 0 || old.Total == 0 || now.Total == 0)
        {
            return 0;
        }

        var part = (double)now.Total / (old.Total + now.Total);
        return (now.Failed - (failed * part)) / Math.Sqrt(failed * part * (1 - part));
    }
}
