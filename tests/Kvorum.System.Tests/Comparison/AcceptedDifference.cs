namespace Kvorum.SystemTests.Comparison;

/// <summary>
/// An outcome that is worse than a release's on purpose. That is allowed only if the old result was wrong, if two
/// releases conflict, or if the server cannot tell the client from one that gains. In a conflict, a delay is better
/// than a failure.
/// </summary>
/// <param name="Row">The first cell of its row in the upgrade guide.</param>
internal sealed record AcceptedDifference(string Row, string Reason, Func<Difference, bool> Matches)
{
    /// <summary>Besides Range, the calls that need a leader and that etcd's Go client repeats.</summary>
    private static readonly string[] RepeatedByGo =
    [
        "LeaseGrant", "LeaseRevoke", "LeaseTimeToLive", "LeaseLeases", "MemberList", "Alarm", "UserGet", "UserList",
        "RoleGet", "RoleList",
    ];

    public static AcceptedDifference[] All { get; } =
    [
        new(
            "make Go calls without a deadline beside a detached member",
            "0.6 and 0.7 conflict. The short wait of 0.7 failed these calls while a cluster was starting.",
            d => d is { Release: "0.7", Subject: Subject.Server, IsDelay: true, Part: Report.Call }
                && d.Scene is { IsHealthy: false, IsOutage: false }
                && d.Trial is { IsGo: true, DeadlineSeconds: 0 }
                && (RepeatedByGo.Contains(d.Trial.Call) || d.Trial.Call is "Mutex")),
    ];

    public static AcceptedDifference? Find(Difference difference) => Array.Find(All, one => one.Matches(difference));

    public static bool Covers(Difference difference) => Find(difference) is not null;
}
