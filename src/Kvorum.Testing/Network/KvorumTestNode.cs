using Kvorum.Client;
using Kvorum.Node;
using Kvorum.Server;
using Kvorum.Server.Hosting;
using Kvorum.Server.Requests;

namespace Kvorum.Testing;

/// <summary>
/// One node of a <see cref="KvorumTestCluster"/>. It keeps its name, address and data across restarts.
/// </summary>
public sealed class KvorumTestNode
{
    private volatile RequestGate? _gate;
    private volatile KvorumServer? _server;
    private bool _isOnNetwork;

    internal KvorumTestNode(int index, string name, string dataPath, Uri clientUrl, PeerProxy proxy)
    {
        Index = index;
        Name = name;
        DataPath = dataPath;
        ClientUrl = clientUrl;
        Proxy = proxy;
        Kvorum = new GatedKvorum(() => Gate);
        ClientOptions = InProcessListener.ClientOptions(cancel =>
            _server?.InProcess.ConnectAsync(cancel) ?? throw new IOException($"Node {name} is not running."));
    }

    /// <summary>The node's name: "n1", "n2" and so on.</summary>
    public string Name { get; }

    /// <summary>
    /// The node's in-process API, for code under test that takes an <see cref="IKvorum"/>. The object stays valid
    /// across restarts; while the node is stopped, its calls throw <see cref="NodeStoppedException"/>.
    /// </summary>
    public IKvorum Kvorum { get; }

    /// <summary>
    /// Options for a <see cref="KvorumClient"/> that reaches only this node, in memory, like the one that
    /// <c>AddKvorum</c> registers. The client stays valid across restarts.
    /// </summary>
    public KvorumClientOptions ClientOptions { get; }

    /// <summary>The node's client URL, which serves HTTP and etcd's gRPC API as <c>kvorum serve</c> does.</summary>
    public Uri ClientUrl { get; }

    /// <summary>The node's data directory, which is deleted when the cluster is disposed.</summary>
    public string DataPath { get; }

    public bool IsRunning => _server is not null;

    internal NodeStatus Status => Gate.Status;

    internal int Index { get; }

    internal PeerProxy Proxy { get; }

    /// <summary>
    /// Whether the node can reach its peers: from just before it starts until it has stopped or is killed.
    /// </summary>
    internal bool IsOnNetwork
    {
        get => Volatile.Read(ref _isOnNetwork);
        set => Volatile.Write(ref _isOnNetwork, value);
    }

    private RequestGate Gate => _gate ?? throw new NodeNotStartedException(Name);

    public override string ToString() => Name;

    internal void Begin(KvorumServer server)
    {
        Proxy.Port = server.PeerUrls[0].Port;
        _gate = server.Context.Gate;
        _server = server;
    }

    /// <summary>
    /// Detaches and returns the running server, which the caller must stop; null if the node is not running.
    /// </summary>
    internal KvorumServer? End()
    {
        var server = _server;
        _server = null;
        return server;
    }

    internal void LeaveNetwork()
    {
        IsOnNetwork = false;
        Proxy.Port = 0;
    }
}
