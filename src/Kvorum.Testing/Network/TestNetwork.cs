using Kvorum.Server.Settings;

namespace Kvorum.Testing;

/// <summary>The nodes of a test cluster and the links between them.</summary>
internal sealed class TestNetwork : IAsyncDisposable
{
    private readonly TestLink[,] _links;
    private readonly KvorumTestNode[] _nodes;
    private readonly ulong[] _ids;

    /// <param name="directory">Where each node gets a directory of its own.</param>
    public TestNetwork(int nodes, int seed, DirectoryInfo directory)
    {
        Token = directory.Name;
        _links = new TestLink[nodes, nodes];
        _nodes = new KvorumTestNode[nodes];
        _ids = new ulong[nodes];
        var ports = FreePorts.Take(nodes);
        for (var index = 0; index < nodes; index++)
        {
            for (var from = 0; from < nodes; from++)
            {
                _links[from, index] = new TestLink(seed, from, index);
            }

            var name = $"n{index + 1}";
            var to = index;
            _ids[index] = ServerIdentity.NodeId(Token, name);
            _nodes[index] = new KvorumTestNode(
                index, name, Path.Combine(directory.FullName, name), new Uri($"http://127.0.0.1:{ports[index]}"),
                new PeerProxy(id => LinkFrom(id, to)));
        }
    }

    /// <summary>The cluster token, which keeps the nodes of different tests from joining each other.</summary>
    public string Token { get; }

    public IReadOnlyList<KvorumTestNode> Nodes => _nodes;

    public IEnumerable<TestLink> Links => _links.Cast<TestLink>();

    public TestLink Link(KvorumTestNode from, KvorumTestNode to) => _links[from.Index, to.Index];

    public bool AreConnected(KvorumTestNode one, KvorumTestNode other) =>
        Link(one, other).IsOpen && Link(other, one).IsOpen;

    /// <summary>Breaks all connections of a node.</summary>
    public void Disconnect(KvorumTestNode node)
    {
        foreach (var other in _nodes)
        {
            Link(node, other).Disconnect();
            Link(other, node).Disconnect();
        }
    }

    public async ValueTask DisposeAsync()
    {
        foreach (var node in _nodes)
        {
            await node.Proxy.DisposeAsync().ConfigureAwait(false);
        }
    }

    /// <returns>Null if the sender is unknown or stopped.</returns>
    private TestLink? LinkFrom(ulong id, int to) =>
        Array.IndexOf(_ids, id) is >= 0 and var from && _nodes[from].IsOnNetwork ? _links[from, to] : null;
}
