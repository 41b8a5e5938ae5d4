using Kvorum.Node;
using Kvorum.Server;

namespace Kvorum.Testing;

/// <summary>One node of a <see cref="KvorumTestCluster"/>. Its name, address and data stay when it stops.</summary>
public sealed class KvorumTestNode
{
    private volatile RequestGate? _gate;
    private volatile KvorumServer? _server;
    private bool _isOnNetwork;

    internal KvorumTestNode(int index, string name, string dataPath, Uri clientUrl, PeerDoor door)
    {
        Index = index;
        Name = name;
        DataPath = dataPath;
        ClientUrl = clientUrl;
        Door = door;
        Kvorum = new GatedKvorum(() => _gate ?? throw new NodeNotStartedException(name));
    }

    /// <summary>"n1" for the first one.</summary>
    public string Name { get; }

    /// <summary>
    /// The node from inside this process, for code under test that has <see cref="IKvorum"/> injected. One object for
    /// all of the cluster's life: while the node does not run, its calls fail with <see cref="NodeStoppedException"/>.
    /// </summary>
    public IKvorum Kvorum { get; }

    /// <summary>
    /// The node over the network, for any client: HTTP and etcd's gRPC on one port, as <c>kvorum serve</c> has them.
    /// </summary>
    public Uri ClientUrl { get; }

    /// <summary>Its log and snapshots; goes with the cluster.</summary>
    public string DataPath { get; }

    public bool IsRunning => _server is not null;

    internal int Index { get; }

    internal PeerDoor Door { get; }

    /// <summary>
    /// Whether the others hear it: from before its start to the end of its stop, or to when it is killed.
    /// </summary>
    internal bool IsOnNetwork
    {
        get => Volatile.Read(ref _isOnNetwork);
        set => Volatile.Write(ref _isOnNetwork, value);
    }

    public override string ToString() => Name;

    internal void Begin(KvorumServer server)
    {
        Door.Port = server.PeerUrls[0].Port;
        _gate = server.Context.Gate;
        _server = server;
    }

    /// <summary>The node that ran, for its caller to stop; null when none did.</summary>
    internal KvorumServer? End()
    {
        var server = _server;
        _server = null;
        return server;
    }

    internal void LeaveNetwork()
    {
        IsOnNetwork = false;
        Door.Port = 0;
    }
}
