using Kvorum.Node;
using Kvorum.Server;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Logging.Abstractions;

namespace Kvorum.Testing;

/// <summary>
/// A cluster in this process, for tests of programs that use one: real nodes with real logs in a temporary directory,
/// on ports of the loopback address, and between them a network that can be cut, slowed down and made to lose messages.
/// </summary>
/// <remarks>
/// The seed repeats chance: in every run the n-th message from one node to another meets the same luck, and
/// <see cref="PickNode"/> picks in the same order. It does not repeat time: how threads, disks and elections fall out
/// is up to the machine, so a test that failed once may pass with the same seed. Runs that repeat to the byte are what
/// Kvorum's own simulator is for (docs/simulator.md).
/// </remarks>
public sealed class KvorumTestCluster : IAsyncDisposable
{
    /// <summary>The most nodes of a cluster.</summary>
    public const int NodesMax = 9;

    private static readonly TimeSpan LeaderWaitMax = TimeSpan.FromSeconds(30);
    private static readonly TimeSpan LookInterval = TimeSpan.FromMilliseconds(10);

    private readonly DirectoryInfo _directory = Directory.CreateTempSubdirectory("kvorum-test-");
    private readonly TestNetwork _network;
    private readonly Action<KvorumOptions>? _configure;
    private readonly ILoggerFactory _loggers;
    private readonly Random _chance;

    private KvorumTestCluster(int nodes, int seed, Action<KvorumOptions>? configure, ILoggerFactory loggers)
    {
        Seed = seed;
        _configure = configure;
        _loggers = loggers;
        _chance = new Random(seed);
        _network = new TestNetwork(nodes, seed, _directory);
    }

    public int Seed { get; }

    /// <summary>All nodes, those that do not run included.</summary>
    public IReadOnlyList<KvorumTestNode> Nodes => _network.Nodes;

    /// <summary>Starts a cluster; completes when it has a leader and serves.</summary>
    /// <param name="nodes">1 to <see cref="NodesMax"/>.</param>
    /// <param name="seed">Decides whom faults hit; see the remarks.</param>
    /// <param name="configure">
    /// Changes the options of each node, such as <see cref="KvorumOptions.EngineBytesMax"/>; names, addresses and paths
    /// stay the cluster's own. Unless it says otherwise, a silent leader is replaced after 500 ms.
    /// </param>
    /// <param name="loggers">Receives the nodes' logs; null for nobody.</param>
    /// <exception cref="TimeoutException">No leader within 30 s.</exception>
    public static async Task<KvorumTestCluster> StartAsync(
        int nodes = 3, int seed = 0, Action<KvorumOptions>? configure = null, ILoggerFactory? loggers = null,
        CancellationToken cancel = default)
    {
        ArgumentOutOfRangeException.ThrowIfLessThan(nodes, 1);
        ArgumentOutOfRangeException.ThrowIfGreaterThan(nodes, NodesMax);
        var cluster = new KvorumTestCluster(nodes, seed, configure, loggers ?? NullLoggerFactory.Instance);
        try
        {
            await Task.WhenAll(cluster.Nodes.Select(node => cluster.StartAsync(node, cancel))).ConfigureAwait(false);
            await cluster.WaitForLeaderAsync(cancel).ConfigureAwait(false);
            return cluster;
        }
        catch
        {
            await cluster.DisposeAsync().ConfigureAwait(false);
            throw;
        }
    }

    /// <summary>
    /// Starts a node again, with the data it had; completes when it serves, though it may not follow a leader yet.
    /// </summary>
    /// <exception cref="InvalidOperationException">It runs.</exception>
    public async Task StartAsync(KvorumTestNode node, CancellationToken cancel = default)
    {
        RequireOwn(node);
        if (node.IsRunning)
        {
            throw new InvalidOperationException($"Expected a stopped node, but {node} is running.");
        }

        node.IsOnNetwork = true; // It speaks with the others before its start is complete.
        try
        {
            node.Begin(await KvorumServer.StartAsync(OptionsOf(node), _loggers, cancel).ConfigureAwait(false));
        }
        catch
        {
            node.LeaveNetwork();
            throw;
        }
    }

    /// <summary>
    /// Stops a node as a shutdown does: it hands over what it leads. Changes nothing when it does not run.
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
    /// Takes a node away as kill -9 does: nobody is told, nothing is handed over, the others hear nothing more of it.
    /// What it had written is there when it starts again. Changes nothing when it does not run.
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
        await server.Node.DisposeAsync().ConfigureAwait(false); // Without handing over, which StopAsync would do.
        await server.StopAsync().ConfigureAwait(false);
    }

    /// <summary>
    /// Cuts the network in two: these nodes, and all others. On each side everything goes on; between them connections
    /// break and cannot be made, until <see cref="Heal"/>.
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

    /// <summary>Cuts one direction: what <paramref name="from"/> says does not reach <paramref name="to"/>.</summary>
    public void Cut(KvorumTestNode from, KvorumTestNode to) => _network.Link(from, to).Cut();

    /// <summary>
    /// From now on messages between all nodes are lost or late, as the seed decides, until <see cref="Heal"/>.
    /// </summary>
    /// <exception cref="ArgumentOutOfRangeException">A value of the faults is out of its range.</exception>
    public void Disturb(LinkFaults faults)
    {
        faults.Validate();
        foreach (var link in _network.Links)
        {
            link.Disturb(faults);
        }
    }

    /// <summary>The same for messages from one node to another.</summary>
    public void Disturb(KvorumTestNode from, KvorumTestNode to, LinkFaults faults)
    {
        faults.Validate();
        _network.Link(from, to).Disturb(faults);
    }

    /// <summary>
    /// Ends all cuts and faults of the network. The nodes find each other again by themselves, within a second or two.
    /// </summary>
    public void Heal()
    {
        foreach (var link in _network.Links)
        {
            link.Mend();
        }
    }

    /// <summary>One of the nodes that run, drawn from the seed.</summary>
    /// <exception cref="InvalidOperationException">None runs.</exception>
    public KvorumTestNode PickNode()
    {
        KvorumTestNode[] running = [.. Nodes.Where(node => node.IsRunning)];
        return running.Length > 0
            ? running[_chance.Next(running.Length)]
            : throw new InvalidOperationException("No node is running.");
    }

    /// <summary>
    /// Completes with the node that leads a majority it can speak with: after a partition that is never the old leader
    /// on the smaller side.
    /// </summary>
    /// <exception cref="TimeoutException">
    /// There was none within 30 s; the message says what each node knows.
    /// </exception>
    public async Task<KvorumTestNode> WaitForLeaderAsync(CancellationToken cancel = default)
    {
        var begun = TimeProvider.System.GetTimestamp();
        while (TimeProvider.System.GetElapsedTime(begun) < LeaderWaitMax)
        {
            if (Nodes.FirstOrDefault(LeadsMajority) is { } leader)
            {
                return leader;
            }

            await Task.Delay(LookInterval, cancel).ConfigureAwait(false);
        }

        var known = Nodes.Select(node => node.IsRunning
            ? $"{node} is {node.Kvorum.Status.Role} in term {node.Kvorum.Status.Term}"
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
        if (!node.IsRunning || node.Kvorum.Status is not { Role: NodeRole.Leader } leader)
        {
            return false;
        }

        var followers = Nodes.Count(other => other != node && other.IsRunning && _network.AreConnected(node, other)
            && other.Kvorum.Status is var status && status.Leader == leader.Node && status.Term == leader.Term);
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
        options.PeerUrl = node.Door.Url;
        options.PeerListenUrl = new Uri("http://127.0.0.1:0");
        options.ClientUrls.Clear();
        options.ClientUrls.Add(node.ClientUrl);
        options.AdvertiseClientUrls.Clear();
        options.JoinUrls.Clear();
        options.Members.Clear();
        foreach (var member in Nodes)
        {
            options.Members.Add(member.Name, member.Door.Url);
        }

        // Its clients see a node as 'kvorum serve' runs it, redirects included.
        return EmbeddedOptions.Of(options, node.Name, _directory.FullName) with { IsEmbedded = false };
    }
}
