using Kvorum.Node;
using Kvorum.Server.Lab;
using Microsoft.AspNetCore.Builder;
using Microsoft.Extensions.Logging;

namespace Kvorum.Server;

/// <summary>
/// The node with its transport and the port where its peers reach it. Open for as long as the server runs, unless a lab
/// closes it and opens it again from its directory.
/// </summary>
internal sealed class NodeHost(
    ServerOptions options, MemberNote note, ServerTls tls, ILoggerFactory loggers, TimeProvider time) : INodeHost
{
    private volatile Parts? _parts;

    public required Recording Recording { get; init; }

    /// <summary>Null on a node without a lab.</summary>
    public FaultLab? Lab { get; init; }

    /// <summary>The node that there is now, or was last.</summary>
    public KvorumNode Node => Now.Node;

    public PeerTransport Transport => Now.Transport;

    /// <summary>Where it hears its peers, with the ports chosen where the URLs said 0.</summary>
    public IReadOnlyList<Uri> PeerUrls => Listeners.UrlsOf(Now.Peers);

    private Parts Now => _parts ?? throw new InvalidOperationException("The node was not opened.");

    /// <summary>Opens the directory; the node runs then, and hears nobody yet.</summary>
    /// <exception cref="IOException">The directory is in use, foreign, or damaged.</exception>
    public async Task OpenAsync(CancellationToken cancel)
    {
        var transport = new PeerTransport(
            new PeerTransportOptions
            {
                ClusterId = note.ClusterId,
                Node = note.Node,
                Peers = [.. note.Members.Where(member => member.Node != note.Node)],
                Configured = options.InitialCluster,
                AdvertiseClientUrls = options.AdvertiseClientUrls,
                Tls = tls.Peers,
            },
            loggers.CreateLogger<PeerTransport>(),
            time);
        var settings = KvorumServer.NodeOptionsOf(options, note) with
        {
            PeerUrl = MemberUrl.Stored(MemberUrl.OwnPeerUrl(options)),
            Recording = Recording,
            Lab = Lab?.Disk.Lab,
        };
        var node = await Task.Run(
            () => KvorumNode.Open(settings, Lab?.Around(transport) ?? transport, Lab?.Clock ?? time, loggers), cancel)
            .ConfigureAwait(false);
        _parts = new Parts(node, transport, Listeners.BuildPeers(options.ListenPeerUrls, transport, loggers));
    }

    /// <summary>Opens the port for peers.</summary>
    /// <exception cref="IOException">It is busy.</exception>
    public Task ListenAsync(CancellationToken cancel) =>
        Listeners.StartAsync(Now.Peers, "listen-peer-urls", options.ListenPeerUrls, cancel);

    /// <summary>Hands leadership over (at most <paramref name="handOverMax"/>), then closes everything.</summary>
    public async Task CloseAsync(TimeSpan handOverMax)
    {
        var (node, transport, peers) = Now;
        try
        {
            await node.StopAsync(handOverMax).ConfigureAwait(false);
        }
        finally
        {
            // Also when the disk failed at the last moment.
            await transport.StopAsync().ConfigureAwait(false);
            await peers.StopAsync().ConfigureAwait(false);
            await peers.DisposeAsync().ConfigureAwait(false);
        }
    }

    private sealed record Parts(KvorumNode Node, PeerTransport Transport, WebApplication Peers);
}
