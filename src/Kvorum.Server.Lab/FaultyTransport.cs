using System.Collections.Concurrent;
using Kvorum.Node;

namespace Kvorum.Server.Lab;

/// <summary>
/// Wraps a node's transport, and drops or delays messages according to the injected faults. Neither the node nor the
/// transport is told about a fault: a link that is cut delivers no messages, but its connections stay open.
/// </summary>
internal sealed class FaultyTransport(ITransport transport, FaultLab lab, TimeProvider time) : ITransport, IDisposable
{
    private readonly ConcurrentDictionary<ulong, Peer> _peers = new();

    /// <summary>Applies the currently active faults to the link to each peer.</summary>
    public void ApplyFaults()
    {
        foreach (var (node, peer) in _peers)
        {
            ApplyFaults(node, peer);
        }
    }

    /// <summary>
    /// Returns the number of messages dropped since the last call, for each peer and in each direction.
    /// </summary>
    public IEnumerable<(ulong Peer, int To, int From)> TakeLost()
    {
        foreach (var (node, peer) in _peers)
        {
            yield return (node, peer.Out.TakeLost(), Interlocked.Exchange(ref peer.LostIn, 0));
        }
    }

    public void Send(ulong peer, ReadOnlySpan<byte> frame) => PeerOf(peer).Out.Send(frame);

    public void Reset(ulong peer)
    {
        PeerOf(peer).Out.DropQueued();
        var (to, from) = lab.RulesOf(peer);
        if (!to.IsCut && !from.IsCut)
        {
            // Skipped during a simulated cut: the real connection is then healthy and has nothing buffered.
            transport.Reset(peer);
        }
    }

    public void Start(PeerGate gate) => transport.Start(gate.Losing(IsLostFrom));

    public void SuggestPeerUrl(ulong peer, string peerUrl) => transport.SuggestPeerUrl(peer, peerUrl);

    public void SetPeers(IReadOnlyList<MemberAddress> peers)
    {
        transport.SetPeers(peers);
        ApplyFaults(); // Faults refer to nodes by name, and more names may be known now.
    }

    public async ValueTask StopAsync()
    {
        await transport.StopAsync().ConfigureAwait(false);
        Dispose();
    }

    public void Dispose()
    {
        foreach (var peer in _peers.Values)
        {
            peer.Out.Dispose();
        }
    }

    private bool IsLostFrom(ulong node)
    {
        var peer = PeerOf(node);
        if (!peer.IsCutIn)
        {
            return false;
        }

        Interlocked.Increment(ref peer.LostIn);
        return true;
    }

    private Peer PeerOf(ulong node) => _peers.TryGetValue(node, out var known) ? known : Add(node);

    private Peer Add(ulong node)
    {
        var peer = _peers.GetOrAdd(node, _ => new Peer(new FaultyLink(transport, node, time, lab.OnDroppedAll)));
        ApplyFaults(node, peer);
        return peer;
    }

    private void ApplyFaults(ulong node, Peer peer)
    {
        lock (peer)
        {
            var (to, from) = lab.RulesOf(node);
            peer.IsCutIn = from.IsCut;
            peer.Out.ApplyFaults(to);
        }
    }

    private sealed class Peer(FaultyLink link)
    {
        public int LostIn;
        public volatile bool IsCutIn;

        public FaultyLink Out { get; } = link;
    }
}
