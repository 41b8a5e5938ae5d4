using Kvorum.SystemTests.BadMembers;
using Kvorum.SystemTests.Procedures;

namespace Kvorum.SystemTests.Comparison;

/// <summary>The dimensions that belong to a cluster, and so are the same for all trials that run on it.</summary>
/// <param name="IsCompacted">Whether history is compacted after each change of the busy key.</param>
internal sealed record Scene(BadMember State, bool IsEtcd, bool HasUsers, bool IsCompacted)
{
    public bool IsHealthy => State == ClusterStates.Healthy;

    /// <summary>A node judges its own state after 5 s.</summary>
    public TimeSpan SettledAfter => TimeSpan.FromSeconds(IsHealthy ? 0 : 7);

    /// <summary>
    /// Trials start over this time after the state has settled, so that they do not delay each other. In a fault, half
    /// of them start before the state has settled.
    /// </summary>
    public TimeSpan Spread => TimeSpan.FromSeconds(IsHealthy ? 10 : 2);

    /// <summary>How long the fault lasts. An outage outlasts the Go client's attempts.</summary>
    public TimeSpan FaultTime => SettledAfter + Spread + TimeSpan.FromSeconds(IsOutage ? 13 : 8);

    public bool IsOutage => ClusterStates.Outages.Contains(State) || !HasTrials;

    /// <summary>Single calls meet a late network as they meet a cold start, so it is only for the crowds.</summary>
    public bool HasTrials => State != ClusterStates.LateNetwork;

    public bool HasEveryCall => IsHealthy || (IsOutage && !IsEtcd);

    public bool HasEveryPause => IsHealthy && !HasUsers;

    /// <summary>Every scene. The seed varies those beside a healthy majority.</summary>
    public static Scene[] All(Random random) =>
    [
        .. from isEtcd in (bool[])[false, true]
           from hasUsers in (bool[])[false, true]
           select new Scene(ClusterStates.Healthy, isEtcd, hasUsers, IsCompacted: !hasUsers),
        .. from state in ClusterStates.Outages
           from isVaried in (bool[])[false, true]
           select new Scene(state, IsEtcd: false, HasUsers: isVaried, IsCompacted: isVaried),
        .. ClusterStates.OfEtcd.Select(state => new Scene(state, IsEtcd: true, HasUsers: false, IsCompacted: true)),
        .. ClusterStates.BesideMajority.Select(state => Vary(state, random)),
        new(ClusterStates.LateNetwork, IsEtcd: false, HasUsers: false, IsCompacted: false),
    ];

    /// <summary>An outage, another fault, and a healthy cluster of each server.</summary>
    public static Scene[] Sample(Random random) =>
    [
        Vary(random.GetItems(ClusterStates.Outages, 1)[0], random),
        Vary(random.GetItems(ClusterStates.BesideMajority, 1)[0], random),
        Vary(ClusterStates.Healthy, random),
        Vary(ClusterStates.Healthy, random) with { IsEtcd = true },
    ];

    /// <summary>A member that runs throughout the fault.</summary>
    public Member RunningMemberOf(Trio trio) => IsOutage ? trio.Bad : trio.All[1];

    public override string ToString() =>
        $"{(IsEtcd ? "etcd" : "kvorum")}: {State.Name}, {(HasUsers ? "users" : "open")}, "
        + (IsCompacted ? "compacted" : "whole");

    private static Scene Vary(BadMember state, Random random) =>
        new(state, IsEtcd: false, HasUsers: random.Next(2) == 0, IsCompacted: random.Next(2) == 0);
}
