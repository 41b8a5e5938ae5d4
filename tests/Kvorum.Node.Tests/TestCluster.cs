using System.Text;
using Kvorum.Kv;
using Kvorum.Storage;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Logging.Abstractions;

namespace Kvorum.Node.Tests;

/// <summary>Nodes 1 to N in this process, with real directories and a network of method calls.</summary>
internal sealed class TestCluster : IAsyncDisposable
{
    public static readonly TimeSpan Patience = Wait.Usual;

    private readonly SortedDictionary<ulong, KvorumNode> _nodes = [];
    private readonly string _root = Directory.CreateTempSubdirectory("kvorum-node-").FullName;
    private readonly int _size;
    private ulong _incarnation;

    public TestCluster(int size, Func<NodeOptions, NodeOptions>? configure = null)
    {
        ClusterLimitAttribute.Enter();
        _size = size;
        Configure = configure ?? (options => options);
    }

    public ILoggerFactory Loggers { get; init; } = NullLoggerFactory.Instance;

    public MemoryNetwork Network { get; } = new();

    public Func<NodeOptions, NodeOptions> Configure { get; }

    public IEnumerable<KvorumNode> Nodes => _nodes.Values;

    public KvorumNode this[ulong node] => _nodes[node];

    public static async Task<TestCluster> StartAsync(int size, Func<NodeOptions, NodeOptions>? configure = null)
    {
        var cluster = new TestCluster(size, configure);
        for (var node = 1UL; node <= (ulong)size; node++)
        {
            cluster.Start(node);
        }

        var version = cluster.Nodes.Min(node => node.Status.SupportedVersion);
        await UntilAsync(
            "the leader's own entry for the cluster version on all nodes",
            () => cluster.Nodes.All(node => node.Status.ClusterVersion == version));
        await cluster.Nodes.SettledAsync();
        return cluster;
    }

    public string PathOf(ulong node) => Path.Combine(_root, $"n{node}");

    public NodeOptions OptionsOf(ulong node) => Configure(new NodeOptions
    {
        Name = $"n{node}",
        Node = node,
        ClusterId = 77,
        Voters = [.. Enumerable.Range(1, _size).Select(id => (ulong)id)],
        DataPath = PathOf(node),
        TickInterval = TimeSpan.FromMilliseconds(5),
        WalSegmentBytes = 1024 * 1024,
        HasStableLeadership = TestLeadership.IsStable,
        SlowSyncMax = Patience, // Or one slow sync of a busy machine would move the leadership.
    });

    /// <summary>The disks of nodes that have a special one.</summary>
    public SortedDictionary<ulong, IDisk> Disks { get; } = [];

    public void Start(ulong node)
    {
        var (options, port) = (OptionsOf(node), Network.PortOf(node));
        var (time, loggers) = (TimeProvider.System, Loggers);
        _nodes[node] = Disks.TryGetValue(node, out var disk)
            ? KvorumNode.Open(options, port, disk, new ThreadExecutor(), time, node, ++_incarnation, loggers)
            : KvorumNode.Open(options, port, time, loggers);
    }

    /// <summary>Starts a node that knows only whom to contact.</summary>
    public void Join(ulong node) => _nodes[node] = KvorumNode.Open(
        OptionsOf(node) with { IsJoining = true }, Network.PortOf(node), TimeProvider.System, Loggers);

    public async Task StopAsync(ulong node)
    {
        await _nodes[node].StopAsync(TimeSpan.FromSeconds(1));
        _nodes.Remove(node);
    }

    public async Task<KvorumNode> LeaderAsync()
    {
        KvorumNode? leader = null;
        await UntilAsync("one leader that all running nodes follow", () =>
        {
            leader = Nodes.FirstOrDefault(node => node.Status.Role is NodeRole.Leader);
            return leader is not null && Nodes.All(node => node.Status.Leader == leader.Status.Node);
        });
        return leader!;
    }

    public async Task<KvorumNode> FollowerAsync()
    {
        var leader = await LeaderAsync();
        return Nodes.First(node => node != leader);
    }

    /// <summary>Waits for a condition, with a limit: the only way these tests pass time.</summary>
    public static Task UntilAsync(string what, Func<bool> condition) => Wait.UntilAsync(what, Patience, condition);

    public static Put PutOf(string key, string value) => new(Encoding.UTF8.GetBytes(key), Encoding.UTF8.GetBytes(value));

    public static Task<CommandResult> PutAsync(IKvorum node, string key, string value) =>
        node.ProposeAsync(PutOf(key, value), Patience, TestContext.Current.CancellationToken);

    public static async Task<string?> GetAsync(IKvorum node, string key, Consistency consistency = Consistency.Linearizable)
    {
        var query = new RangeQuery(Encoding.UTF8.GetBytes(key), default);
        var result = await node.ReadAsync(query, consistency, Patience, TestContext.Current.CancellationToken);
        return result.Rows.Count == 0 ? null : Encoding.UTF8.GetString(result.Rows[0].Value);
    }

    /// <summary>The leader counts the node as a voter, and both have stored the end of the change.</summary>
    public async Task VotesAsync(ulong node)
    {
        var leaders = Nodes.Where(other => other.Status.Role is NodeRole.Leader);
        await UntilAsync($"node {node} votes", () => _nodes[node].Status.MayVote && leaders.Any(leader =>
            leader.Status.Members.Any(member => member.Node == node && member is { IsVoter: true, MayVote: true })));
        await leaders.Append(_nodes[node]).SettledAsync();
    }

    /// <summary>All nodes have applied the same entries to the same effect; followers have synced them.</summary>
    public Task ConvergedAsync() => UntilAsync("equal applied indexes and state hashes on all nodes", () =>
    {
        var revision = Nodes.Max(node => node.Revision); // Every status may still be from before the last write.
        var all = Nodes.Select(node => node.Status).ToArray();
        var members = all.FirstOrDefault(status => status.Role is NodeRole.Leader)?.Members ?? [];
        return all.All(status => status.StateHashIndex == all[0].StateHashIndex && status.StateHash == all[0].StateHash
            && status.Revision == revision
            && members.Any(member => member.Node == status.Node && member.Match == status.LastLogIndex)
            && status.CommitIndex == all[0].CommitIndex && status.AppliedIndex == status.CommitIndex
            && status.LastLogIndex == status.CommitIndex); // Nodes that have just started agree on nothing.
    });

    public async ValueTask DisposeAsync()
    {
        foreach (var node in _nodes.Values)
        {
            await node.StopAsync(TimeSpan.Zero);
        }

        Directory.Delete(_root, recursive: true);
    }
}
