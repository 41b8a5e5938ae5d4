namespace Kvorum.SystemTests.Comparison;

/// <summary>
/// An outcome that is worse than a release's on purpose. That is allowed only if the old result was wrong, if two
/// releases conflict, or if the server cannot tell the client from one that gains. In a conflict, a delay is better
/// than a failure.
/// </summary>
/// <param name="Row">The first cell of its row in the upgrade guide.</param>
internal sealed record AcceptedDifference(string Row, string Reason, Func<Difference, bool> Matches)
{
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
            "make Go calls without a deadline beside a detached member",
            "0.6 and 0.7 conflict. The short wait of 0.7 failed these calls while a cluster was starting.",
            d => d is { Release: "0.7", Subject: Subject.Server, Part: Report.Call, Scene.IsHealthy: false }
                && d is { IsDelay: true, Scene.IsOutage: false }
                    or { Old.Class: OutcomeClass.NoEffect, New.Error: Outcome.NoEnd }
                    or { IsDelay: true, Scene.State.Name: "cold start", Trial.Client: ClientKind.GoWithOneAttempt,
                        New: { Class: OutcomeClass.NoEffect, Time.TotalSeconds: < 7 } }
                && d.Trial is { Client: ClientKind.Go or ClientKind.GoWithOneAttempt, DeadlineSeconds: 0 }
                && (RepeatedByGo.Contains(d.Trial.Call) || d.Trial.Call is "Mutex")),
        new(
            "limit a Go client to one attempt",
            "A joining node cannot tell it from a client that needs the rest of its deadline for another member.",
            d => d is { Subject: Subject.Server, Part: Report.Call, Scene.IsHealthy: false }
                && d is { Trial: { Client: ClientKind.GoWithOneAttempt, DeadlineSeconds: > 0 } }
                && d is { Old.Class: OutcomeClass.Right, New.Class: OutcomeClass.NoEffect }
                && d.Old.Time.TotalSeconds >= 0.9 * d.Trial.DeadlineSeconds),
        new(
            "open a watch on a detached node that is your only endpoint",
            "The node cannot tell it from a watch that has another member, or is behind a balancer.",
            d => d is { Subject: Subject.Server, Part: Report.Call, IsDelay: true }
                && d.Trial is { Call: "Watch" or "PastWatch", Route: Route.OneEndpoint }
                && d.Scene.State.Name is "restarted and unable to catch up"),
        new(
            "match `no leader` after a Go client's write in a node's first 5 s",
            "The node cannot tell it from a client that has another member. A delay is better than a failure.",
            d => d is { Subject: Subject.Server, Part: Report.Call }
                && d.Trial is { IsGo: true, Client: not ClientKind.GoRequiringLeader }
                && (d.Trial.Route is Route.OneEndpoint || d.Scene.IsOutage)
                && d.Scene.State.Name is not ("healthy" or "lone survivor" or "cut off")
                && d.Old.Error is NoLeader && IsRetried(d.New)),
        new(
            "read locally over gRPC from a node in `restore-waits` or `foreign-directory`",
            "The old result was wrong. It came from a history that is not the cluster's.",
            d => IsRefusedSince07(d) && d.Old.Error is not NoLeader
                && (d.IsDelay || d.Trial.Route is Route.OneEndpoint
                    || d.Trial.Client is ClientKind.Python or ClientKind.GoWithOneAttempt)
                && (IsWatch(d) || d is { Part: Report.Call, Trial.Call: "LocalRange" })),
        new(
            "match `no leader` after a Go client's write",
            "0.6 and 0.7 conflict. Since 0.7, the same refusal lets a client with other members succeed.",
            d => IsRefusedSince07(d) && d.Trial is { IsGo: true, Route: Route.OneEndpoint }
                && d.Old.Error is NoLeader && IsRetried(d.New)
                && (IsWatch(d) || (d.Part is Report.Call && d.Trial.Call is not "LocalRange"))),
    ];

    /// <summary>A wrong result is never accepted.</summary>
    public static AcceptedDifference? Find(Difference difference) =>
        difference.New.Class is OutcomeClass.Wrong ? null : Array.Find(All, one => one.Matches(difference));

    public static bool Covers(Difference difference) => Find(difference) is not null;

    private static bool IsWatch(Difference d) =>
        d is { Part: Report.IdleWatch or Report.BusyWatch }
            or { Part: Report.Call, Trial.Call: "Watch" or "PastWatch" };

    /// <summary>Whether a call has ended as one does that the client retries.</summary>
    private static bool IsRetried(Outcome outcome) =>
        outcome is { Class: OutcomeClass.Right or OutcomeClass.NoEffect } or { Error: Outcome.NoEnd }
        || outcome.Error.Contains("deadline", StringComparison.OrdinalIgnoreCase);

    /// <summary>Whether the bad member has another history than the majority, which the release served.</summary>
    private static bool IsRefusedSince07(Difference d) =>
        d is { Release: "0.5" or "0.6", Subject: Subject.Server }
        && d.Scene.State.Name is "restore-waits" or "foreign-directory";
}
