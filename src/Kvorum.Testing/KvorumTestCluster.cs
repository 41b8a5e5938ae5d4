using Kvorum.Node;
using Kvorum.Server;
using Kvorum.Server.Hosting;
using Kvorum.Server.Hosting.Embedding;
using Kvorum.Server.Settings;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Logging.Abstractions;

namespace Kvorum.Testing;

/// <summary>
/// An in-process cluster for application tests. Its nodes are real, with logs in a temporary directory and ports on the
/// loopback address. The network between them can be partitioned, delayed and made to lose messages.
/// </summary>
/// <remarks>
/// The seed determines which messages on each link are lost or delayed, and the order of <see cref="PickNode"/>. It
/// does not control the timing of threads, disks or elections, so a test that failed may pass with the same seed. Only
/// Kvorum's own simulator (docs/internals/simulator.md) reproduces runs exactly.
/// </remarks>
public sealed class KvorumTestCluster : IAsyncDisposable
{
    /// <summary>The maximum number of nodes.</summary>
    public const int NodesMax = 9;

    private static readonly TimeSpan LeaderWaitMax = TimeSpan.FromSeconds(30);
    private static readonly TimeSpan PollInterval = TimeSpan.FromMilliseconds(10);

    private readonly DirectoryInfo _directory = Directory.CreateTempSubdirectory("kvorum-test-");
    private readonly TestNetwork _network;
    private readonly Action<KvorumOptions>? _configure;
    private readonly ILoggerFactory _loggers;
    private readonly Random _random;

    private KvorumTestCluster(int nodes, int seed, Action<KvorumOptions>? configure, ILoggerFactory loggers)
    {
        Seed = seed;
        _configure = configure;
        _loggers = loggers;
        _random = new Random(seed);
        _network = new TestNetwork(nodes, seed, _directory);
    }

    public int Seed { get; }

    /// <summary>All nodes, including stopped ones.</summary>
    public IReadOnlyList<KvorumTestNode> Nodes => _network.Nodes;

    /// <summary>Starts a cluster, and completes when it has a leader and serves requests.</summary>
    /// <param name="nodes">1 to <see cref="NodesMax"/>.</param>
    /// <param name="seed">Seeds the network faults and <see cref="PickNode"/>.</param>
    /// <param name="configure">
    /// Changes each node's options, such as <see cref="KvorumOptions.EngineBytesMax"/>. The cluster sets names,
    /// addresses and paths itself. The election timeout defaults to 500 ms.
    /// </param>
    /// <param name="loggers">Receives the nodes' logs; null for no logging.</param>
    /// <exception cref="TimeoutException">No leader within 30 s.</exception>
    public static async Task<KvorumTestCluster> StartAsync(
        int nodes = 3, int seed = 0, Action<KvorumOptions>? configure = null, ILoggerFactory? loggers = null,
        CancellationToken cancellationToken = default)
    {
        ArgumentOutOfRangeException.ThrowIfLessThan(nodes, 1);
        ArgumentOutOfRangeException.ThrowIfGreaterThan(nodes, NodesMax);
        var cluster = new KvorumTestCluster(nodes, seed, configure, loggers ?? NullLoggerFactory.Instance);
        try
        {
            await Task.WhenAll(cluster.Nodes.Select(node => cluster.StartAsync(node, cancellationToken)))
                .ConfigureAwait(false);
            await cluster.WaitForLeaderAsync(cancellationToken).ConfigureAwait(false);
            return cluster;
        }
        catch
        {
            await cluster.DisposeAsync().ConfigureAwait(false);
            throw;
        }
    }

    /// <summary>
    /// Starts a cluster that is tuned to avoid leader changes even on an overloaded machine. Completes when the cluster
    /// serves requests.
    /// </summary>
    /// <remarks>
    /// A connected node may be silent for 15 s longer than the election timeout, and leadership does not move for
    /// latency or slow syncs. A leader that is stopped, killed or partitioned is replaced as quickly as usual.
    /// </remarks>
    /// <inheritdoc cref="StartAsync(int, int, Action{KvorumOptions}, ILoggerFactory, CancellationToken)"/>
    public static Task<KvorumTestCluster> StartStableAsync(
        int nodes = 3, int seed = 0, Action<KvorumOptions>? configure = null, ILoggerFactory? loggers = null,
        CancellationToken cancellationToken = default) =>
        StartAsync(
            nodes, seed, configure + (options => options.HasStableLeadership = true), loggers, cancellationToken);

    /// <summary>
    /// Restarts a stopped node with its data. Completes when it accepts requests, possibly before it knows a leader.
    /// </summary>
    /// <exception cref="InvalidOperationException">The node is already running.</exception>
    public async Task StartAsync(KvorumTestNode node, CancellationToken cancellationToken = default)
    {
        RequireOwn(node);
        if (node.IsRunning)
        {
            throw new InvalidOperationException($"Expected a stopped node, but {node} is running.");
        }

        node.IsOnNetwork = true; // Set this first, because the node contacts its peers before its startup completes.
        try
        {
            node.Begin(await KvorumServer.StartAsync(OptionsOf(node), _loggers, cancellationToken)
                .ConfigureAwait(false));
        }
        catch
        {
            node.LeaveNetwork();
            throw;
        }
    }

    /// <summary>
    /// Stops a node gracefully; a leader first transfers leadership. Does nothing if the node is stopped.
    /// </summary>
    public async Task StopAsync(KvorumTestNode node)
    {
        RequireOwn(node);
        if (node.End() is { } server)
        {
            await server.StopAsync().ConfigureAwait(false);
            node.LeaveNetwork();
        }
    }

    /// <summary>
    /// Simulates a process crash, like kill -9: the node stops without notifying its peers or transferring leadership.
    /// Its data remains for a restart. Does nothing if the node is stopped.
    /// </summary>
    public async Task KillAsync(KvorumTestNode node)
    {
        RequireOwn(node);
        if (node.End() is not { } server)
        {
            return;
        }

        node.LeaveNetwork();
        _network.Disconnect(node);
        await server.Node.DisposeAsync().ConfigureAwait(false); // Skips the leadership transfer of StopAsync.
        await server.StopAsync().ConfigureAwait(false);
    }

    /// <summary>
    /// Separates these nodes from all others until <see cref="Heal"/>. Connections between the two groups break, and
    /// those within a group are unaffected.
    /// </summary>
    public void Partition(params ReadOnlySpan<KvorumTestNode> island)
    {
        foreach (var node in island)
        {
            foreach (var other in Nodes)
            {
                if (!island.Contains(other))
                {
                    Cut(node, other);
                    Cut(other, node);
                }
            }
        }
    }

    /// <summary>Blocks messages in one direction, from <paramref name="from"/> to <paramref name="to"/>.</summary>
    public void Cut(KvorumTestNode from, KvorumTestNode to) => _network.Link(from, to).Cut();

    /// <summary>Applies message loss and delay to all links until <see cref="Heal"/>.</summary>
    /// <exception cref="ArgumentOutOfRangeException">A fault's value is out of range.</exception>
    public void Disturb(LinkFaults faults)
    {
        faults.Validate();
        foreach (var link in _network.Links)
        {
            link.Disturb(faults);
        }
    }

    /// <summary>Applies message loss and delay to one direction of one link.</summary>
    public void Disturb(KvorumTestNode from, KvorumTestNode to, LinkFaults faults)
    {
        faults.Validate();
        _network.Link(from, to).Disturb(faults);
    }

    /// <summary>Ends all partitions and link faults. The nodes reconnect within a second or two.</summary>
    public void Heal()
    {
        foreach (var link in _network.Links)
        {
            link.Heal();
        }
    }

    /// <summary>Picks a running node at random, using the seed.</summary>
    /// <exception cref="InvalidOperationException">No node is running.</exception>
    public KvorumTestNode PickNode()
    {
        KvorumTestNode[] running = [.. Nodes.Where(node => node.IsRunning)];
        return running.Length > 0
            ? running[_random.Next(running.Length)]
            : throw new InvalidOperationException("No node is running.");
    }

    /// <summary>
    /// Waits for a leader that is connected to a majority, and returns it. After a partition, this is never a former
    /// leader in the minority.
    /// </summary>
    /// <exception cref="TimeoutException">
    /// There was no such leader within 30 s; the message gives each node's state.
    /// </exception>
    public async Task<KvorumTestNode> WaitForLeaderAsync(CancellationToken cancellationToken = default)
    {
        var begun = TimeProvider.System.GetTimestamp();
        while (TimeProvider.System.GetElapsedTime(begun) < LeaderWaitMax)
        {
            if (Nodes.FirstOrDefault(LeadsMajority) is { } leader)
            {
                return leader;
            }

            await Task.Delay(PollInterval, cancellationToken).ConfigureAwait(false);
        }

        var known = Nodes.Select(node => node.IsRunning
            ? $"{node} is {node.Status.Role} in term {node.Status.Term}"
            : $"{node} is not running");
        throw new TimeoutException($"No leader within {LeaderWaitMax.TotalSeconds} s: {string.Join(", ", known)}.");
    }

    /// <summary>Kills all nodes and removes their data.</summary>
    public async ValueTask DisposeAsync()
    {
        await Task.WhenAll(Nodes.Select(KillAsync)).ConfigureAwait(false);
        await _network.DisposeAsync().ConfigureAwait(false);
        _directory.Delete(recursive: true);
    }

    private void RequireOwn(KvorumTestNode node)
    {
        if (!_network.Nodes.Contains(node))
        {
            throw new ArgumentException($"Node {node} belongs to another cluster.", nameof(node));
        }
    }

    private bool LeadsMajority(KvorumTestNode node)
    {
        if (!node.IsRunning || node.Status is not { Role: NodeRole.Leader } leader)
        {
            return false;
        }

        var followers = Nodes.Where(other => other != node && other.IsRunning && _network.AreConnected(node, other))
            .Select(other => other.Status)
            .Count(status => status.Leader == leader.Node && status.Term == leader.Term);
        return (followers + 1) * 2 > Nodes.Count;
    }

    private ServerOptions OptionsOf(KvorumTestNode node)
    {
        var options = new KvorumOptions
        {
            HeartbeatInterval = TimeSpan.FromMilliseconds(50),
            ElectionTimeout = TimeSpan.FromMilliseconds(500),
            WalSegmentBytes = 8 * 1024 * 1024,
        };
        _configure?.Invoke(options);
        options.Name = node.Name;
        options.DataPath = node.DataPath;
        options.ClusterToken = _network.Token;
        options.PeerUrl = node.Proxy.Url;
        options.PeerListenUrl = new Uri("http://127.0.0.1:0");
        options.ClientUrls.Clear();
        options.ClientUrls.Add(node.ClientUrl);
        options.AdvertiseClientUrls.Clear();
        options.JoinUrls.Clear();
        options.Members.Clear();
        foreach (var member in Nodes)
        {
            options.Members.Add(member.Name, member.Proxy.Url);
        }

        // Clients see the same behaviour as with 'kvorum serve', including redirects.
        return EmbeddedOptions.Of(options, node.Name, _directory.FullName) with { IsEmbedded = false };
    }
}
