namespace Kvorum.SystemTests.Comparison;

/// <summary>
/// An outcome that is worse than a release's on purpose. That is allowed only if the old result was wrong, if two
/// releases conflict, or if the server cannot tell the client from one that gains. In a conflict, a delay is better
/// than a failure.
/// </summary>
/// <param name="Since">The release that made the change. Only earlier ones may be better.</param>
/// <param name="Row">The first cell of its row in the changelog's upgrade steps.</param>
internal sealed record AcceptedDifference(string Since, string Row, string Reason, Func<Difference, bool> Matches)
{
    public static AcceptedDifference[] All { get; } =
    [
        new(
            Since: "0.10",
            "save a backup from a node without a quorum",
            "The old result was wrong. The backup could lack acknowledged writes.",
            d => d is { Subject: Subject.Server, Part: Report.Call, Scene.IsHealthy: false, Trial.Call: "Snapshot" }),
    ];

    /// <summary>A wrong result is never accepted.</summary>
    public static AcceptedDifference? Find(Difference difference) =>
        difference.New.Class is OutcomeClass.Wrong
            ? null
            : Array.Find(All, one => IsBefore(difference.Release, one.Since) && one.Matches(difference));

    public static bool Covers(Difference difference) => Find(difference) is not null;

    private static bool IsBefore(string release, string other) => Version.Parse(release) < Version.Parse(other);
}
