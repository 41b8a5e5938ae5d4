using Xunit.Sdk;
using Xunit.v3;

[assembly: TestCollectionOrderer(typeof(Kvorum.Server.Tests.SlowClassesFirst))]

namespace Kvorum.Server.Tests;

/// <summary>
/// Starts the classes that wait longest first. A class runs its tests one at a time, so one that started last would
/// keep the whole run waiting on an idle machine.
/// </summary>
public sealed class SlowClassesFirst : ITestCollectionOrderer
{
    private static readonly string[] Slowest =
    [
        nameof(Hosting.ReplacedClusterTests), nameof(Etcd.EtcdSlowReaderTests), nameof(Etcd.EtcdClusterTests),
        nameof(Health.SelfCheckTests), nameof(Auth.LostQuorumTests), nameof(Dashboard.DashboardStreamTests),
        nameof(Lab.LinkFaultTests), nameof(Budget.OverloadTests), nameof(Archive.FollowerCheckTests),
    ];

    public IReadOnlyCollection<T> OrderTestCollections<T>(IReadOnlyCollection<T> testCollections)
        where T : ITestCollection => [.. testCollections.OrderByDescending(collection => IsSlow(collection))];

    private static bool IsSlow(ITestCollection collection) =>
        Slowest.Any(name => collection.TestCollectionDisplayName.Contains($".{name}", StringComparison.Ordinal));
}
