namespace Kvorum.SystemTests.Comparison;

/// <summary>
/// An outcome that is worse than a release's on purpose. That is allowed only if the old result was wrong, if two
/// releases conflict, or if the server cannot tell the client from one that gains. In a conflict, a delay is better
/// than a failure.
/// </summary>
/// <param name="Row">The first cell of its row in the upgrade guide.</param>
internal sealed record AcceptedDifference(string Row, string Reason, Func<Difference, bool> Matches)
{
    public static AcceptedDifference[] All { get; } =
    [
    ];

    public static bool Covers(Difference difference) => All.Any(one => one.Matches(difference));
}
