// Tests mostly wait for leases and health checks.
[assembly: Xunit.v3.Parallelization(MaxThreads = 4)]
[assembly: AssemblyFixture(typeof(Kvorum.ServiceDiscovery.Tests.SharedNode))]

namespace Kvorum.ServiceDiscovery.Tests;

/// <summary>One node for the tests that do it no harm; each test uses names of its own.</summary>
public sealed class SharedNode : IAsyncLifetime
{
    private readonly Cluster _cluster = Cluster.Start(1);

    public SharedNode() => Client = new KvorumClient(Endpoints);

    public KvorumClient Client { get; }

    public string Url => _cluster.Nodes[0].ClientUrl;

    public string Endpoints => EndpointsOf(Url);

    /// <summary>A connection string whose timeout suits a busy machine.</summary>
    public static string EndpointsOf(params IEnumerable<string> urls) =>
        $"Endpoints={string.Join(',', urls)};Timeout=20s";

    public static string NewName() => $"s{Guid.NewGuid():N}";

    public async ValueTask InitializeAsync() => await _cluster.LeaderAsync();

    public ValueTask DisposeAsync()
    {
        Client.Dispose();
        _cluster.Dispose();
        return ValueTask.CompletedTask;
    }
}
