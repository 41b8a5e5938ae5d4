// Tests mostly wait for their processes, so four classes fit on two cores.
[assembly: Xunit.v3.Parallelization(MaxThreads = 4)]
[assembly: CaptureConsole] // Otherwise 'dotnet test' prints the warnings and errors that tests provoke.

namespace Kvorum.Client.Tests;

/// <summary>Three nodes for the tests that do them no harm; each test uses keys of its own.</summary>
/// <remarks>The leases of earlier tests expire at any time, so a test uses only revisions that it was told.</remarks>
public sealed class ClusterFixture : IAsyncLifetime
{
    private Cluster? _cluster;
    private KvorumClient? _client;

    public KvorumClient Client => _client ?? throw new InvalidOperationException("The cluster has not started.");

    public Cluster Cluster => _cluster ?? throw new InvalidOperationException("The cluster has not started.");

    /// <summary>A client of all nodes that a test may close.</summary>
    public static KvorumClient Connect(Cluster cluster, TimeSpan? timeout = null) => new(new KvorumClientOptions
    {
        Endpoints = [.. cluster.Nodes.Select(node => new Uri(node.ClientUrl))],
        Timeout = timeout ?? TimeSpan.FromSeconds(15),
        PingInterval = TimeSpan.FromSeconds(1),
        WaitGrace = timeout ?? TimeSpan.FromSeconds(15),
    });

    public async ValueTask InitializeAsync()
    {
        _cluster = Cluster.Start(3);
        await _cluster.SettledAsync();
        _client = Connect(_cluster);
    }

    public ValueTask DisposeAsync()
    {
        _client?.Dispose();
        _cluster?.Dispose();
        return ValueTask.CompletedTask;
    }
}

[CollectionDefinition(Name)]
public sealed class ClusterCollection : ICollectionFixture<ClusterFixture>
{
    public const string Name = "three nodes that stay";
}
