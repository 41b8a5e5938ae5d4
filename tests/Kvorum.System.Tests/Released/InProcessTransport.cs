using System.Collections.Concurrent;
using Kvorum.Node;

namespace Kvorum.SystemTests.Released;

/// <summary>Connects nodes without sockets: the peer URLs in stored data name ports that no test owns.</summary>
internal sealed class InProcessTransport(ulong node) : ITransport
{
    private readonly ulong _node = node;
    private readonly ConcurrentDictionary<ulong, PeerGate> _peers = [];
    private PeerGate? _gate;

    private PeerGate Gate => _gate ?? throw new InvalidOperationException("The node has not started.");

    public void Connect(InProcessTransport other)
    {
        Assert.Null(Gate.Judge(other.Gate.HelloTo(_node)));
        Assert.Null(other.Gate.Judge(Gate.HelloTo(other._node)));
        (_peers[other._node], other._peers[_node]) = (other.Gate, Gate);
        Gate.Connected(other._node);
        other.Gate.Connected(_node);
    }

    public void Send(ulong peer, ReadOnlySpan<byte> frame) =>
        _peers.GetValueOrDefault(peer)?.Receive(_node, frame.ToArray());

    public void Start(PeerGate gate) => _gate = gate;

    public void Reset(ulong peer)
    {
        // Frames are delivered at once: none is in flight.
    }

    public void SetPeers(IReadOnlyList<MemberAddress> peers)
    {
        // The test decides who is connected.
    }

    public ValueTask StopAsync() => ValueTask.CompletedTask;
}
