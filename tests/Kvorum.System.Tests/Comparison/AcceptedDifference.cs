namespace Kvorum.SystemTests.Comparison;

/// <summary>
/// An outcome that is worse than a release's on purpose. That is allowed only if the old result was wrong, if two
/// releases conflict, or if the server cannot tell the client from one that gains. In a conflict, a delay is better
/// than a failure.
/// </summary>
/// <param name="Since">The release that made the change. Only earlier ones may be better.</param>
/// <param name="Row">The first cell of its row in the upgrade guide.</param>
internal sealed record AcceptedDifference(string Since, string Row, string Reason, Func<Difference, bool> Matches)
{
    /// <summary>The row of the one accepted <see cref="ShareDifference"/>.</summary>
    public const string BehindBalancerRow = "reach members through a balancer or a forwarded port";

    private const string NoLeader = "etcdserver: no leader";

    /// <summary>Besides Range, the calls that need a leader and that etcd's Go client repeats.</summary>
    private static readonly string[] RepeatedByGo =
    [
        "LeaseGrant", "LeaseRevoke", "LeaseTimeToLive", "LeaseLeases", "MemberList", "Alarm", "UserGet", "UserList",
        "RoleGet", "RoleList",
    ];

    public static AcceptedDifference[] All { get; } =
    [
        new(
            Since: "0.10",
            "save a backup from a node without a quorum",
            "The old result was wrong. The backup could lack acknowledged writes.",
            d => d is { Subject: Subject.Server, Part: Report.Call, Scene.IsHealthy: false, Trial.Call: "Snapshot" }),
        new(
            Since: "0.8",
            "make Go calls without a deadline beside a detached member",
            "0.6 and 0.7 conflict. The short wait of 0.7 failed these calls while a cluster was starting.",
            d => d is { Release: "0.7", Subject: Subject.Server, Part: Report.Call, Scene.IsHealthy: false }
                && IsRepeatedWithoutDeadline(d.Trial)
                && (WaitsBesideMajority(d) || WaitsInsteadOfFailing(d) || IsSingleAttemptRefusedLater(d))),
        new(
            Since: "0.8",
            "limit a Go client to one attempt",
            "A node that is warming up cannot tell it from a client that needs time for another member.",
            d => d is { Subject: Subject.Server, Part: Report.Call, Scene.IsHealthy: false }
                && d is { Trial: { Client: ClientKind.GoWithOneAttempt, DeadlineSeconds: > 0 } }
                && d is { Old.Class: OutcomeClass.Right, New.Class: OutcomeClass.NoEffect }
                && d.Old.Time.TotalSeconds >= 0.9 * d.Trial.DeadlineSeconds),
        new(
            Since: "0.8",
            "open a watch on a detached node that is your only endpoint",
            "The node cannot tell it from a watch that has another member, or is behind a balancer.",
            d => d is { Subject: Subject.Server, Part: Report.Call, IsDelay: true }
                && d.Trial is { Call: "Watch" or "PastWatch", Route: Route.OneEndpoint }
                && d.Scene.State.Name is "restarted and unable to catch up"),
        new(
            Since: "0.8",
            "match `no leader` after a Go client's write in a node's first 5 s",
            "The node cannot tell it from a client that has another member. A delay is better than a failure.",
            d => d is { Subject: Subject.Server, Part: Report.Call }
                && d.Trial is { IsGo: true, Client: not ClientKind.GoRequiringLeader }
                && (d.Trial.Route is Route.OneEndpoint || d.Scene.IsOutage)
                && d.Scene.State.Name is not ("healthy" or "lone survivor" or "cut off")
                && d.Old.Error is NoLeader && IsRetried(d.New)),
        new(
            Since: "0.7",
            "read locally over gRPC from a node in `restore-waits` or `foreign-directory`",
            "The old result was wrong. It came from a history that is not the cluster's.",
            d => HasAnotherHistory(d) && d.Old.Error is not NoLeader
                && (d.IsDelay || d.Trial.Route is Route.OneEndpoint
                    || d.Trial.Client is ClientKind.Python or ClientKind.GoWithOneAttempt)
                && (IsWatch(d) || d is { Part: Report.Call, Trial.Call: "LocalRange" })),
        new(
            Since: "0.7",
            "match `no leader` after a Go client's write",
            "0.6 and 0.7 conflict. Since 0.7, the same refusal lets a client with other members succeed.",
            d => HasAnotherHistory(d) && d.Trial is { IsGo: true, Route: Route.OneEndpoint }
                && d.Old.Error is NoLeader && IsRetried(d.New)
                && (IsWatch(d) || (d.Part is Report.Call && d.Trial.Call is not "LocalRange"))),
    ];

    /// <summary>A wrong result is never accepted.</summary>
    public static AcceptedDifference? Find(Difference difference) =>
        difference.New.Class is OutcomeClass.Wrong
            ? null
            : Array.Find(All, one => IsBefore(difference.Release, one.Since) && one.Matches(difference));

    public static bool Covers(Difference difference) => Find(difference) is not null;

    /// <summary>
    /// 0.7 and 0.8 conflict. Only GOAWAY moves a client behind a balancer, and .NET sends no pings after it.
    /// </summary>
    public static bool Covers(ShareDifference difference) =>
        difference is { Subject: Subject.Server, Crowd.Route: Route.Balancer } && IsBefore(difference.Release, "0.8");

    private static bool IsBefore(string release, string other) => Version.Parse(release) < Version.Parse(other);

    private static bool IsRepeatedWithoutDeadline(Trial trial) =>
        trial is { Client: ClientKind.Go or ClientKind.GoWithOneAttempt, DeadlineSeconds: 0 }
        && (RepeatedByGo.Contains(trial.Call) || trial.Call is "Mutex");

    /// <summary>The call waits on the detached member before another one serves it.</summary>
    private static bool WaitsBesideMajority(Difference d) => d is { IsDelay: true, Scene.IsOutage: false };

    /// <summary>With no other member, the call's attempts outlast the round.</summary>
    private static bool WaitsInsteadOfFailing(Difference d) =>
        d is { Old.Class: OutcomeClass.NoEffect, New.Error: Outcome.NoEnd };

    /// <summary>While the cluster starts, a single attempt gets its error after one wait of 5 s.</summary>
    private static bool IsSingleAttemptRefusedLater(Difference d) =>
        d is { IsDelay: true, Scene.State.Name: "cold start", Trial.Client: ClientKind.GoWithOneAttempt }
        && d.New is { Class: OutcomeClass.NoEffect, Time.TotalSeconds: < 7 };

    private static bool IsWatch(Difference d) =>
        d is { Part: Report.IdleWatch or Report.BusyWatch }
            or { Part: Report.Call, Trial.Call: "Watch" or "PastWatch" };

    /// <summary>Whether a call has ended as one does that the client retries.</summary>
    private static bool IsRetried(Outcome outcome) =>
        outcome is { Class: OutcomeClass.Right or OutcomeClass.NoEffect } or { Error: Outcome.NoEnd }
        || outcome.Error.Contains("deadline", StringComparison.OrdinalIgnoreCase);

    /// <summary>Whether the bad member has another history than the majority, which the release served.</summary>
    private static bool HasAnotherHistory(Difference d) =>
        d is { Subject: Subject.Server, Scene.State.Name: "restore-waits" or "foreign-directory" };
}
