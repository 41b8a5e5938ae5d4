using System.Runtime.InteropServices;
using Kvorum.Node;
using Kvorum.Server.Features;
using Kvorum.Server.Peers;
using Kvorum.Server.Settings;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Http;
using Microsoft.Extensions.DependencyInjection;

namespace Kvorum.Server.Hosting;

/// <summary>
/// Owns the node, its transport and its peer listener. They stay open while the server runs, unless the fault-injection
/// lab closes and reopens them.
/// </summary>
internal sealed class NodeHost(ServerOptions options, Func<NodeHost.Parts> open) : INodeHost
{
    private volatile Parts? _parts;

    /// <summary>The fault-injection lab; null unless it is enabled.</summary>
    public ILab? Lab { get; init; }

    /// <summary>Serves other members' requests on the peer port. Set it before listening.</summary>
    public RequestDelegate MemberRoutes { get; set; } = PortFilter.NotServedAsync;

    /// <summary>
    /// Decides whether a file descriptor can be spared for an accepted peer connection. Set it before listening.
    /// </summary>
    public Func<SafeHandle, bool> AdmitsPeer { get; set; } = _ => true;

    /// <summary>The current node, or the last one if it is closed.</summary>
    public KvorumNode Node => Current.Node;

    public PeerTransport Transport => Current.Transport;

    /// <summary>The peer listen URLs, with the actual port in place of port 0.</summary>
    public IReadOnlyList<Uri> PeerUrls => Listeners.UrlsOf(Current.Peers);

    private Parts Current => _parts ?? throw new InvalidOperationException("The node was not opened.");

    /// <summary>Opens the data directory and starts the node, without listening for peers yet.</summary>
    /// <exception cref="IOException">The directory is in use, is damaged, or belongs to another node.</exception>
    public async Task OpenAsync(CancellationToken cancel) =>
        _parts = await Task.Run(open, cancel).ConfigureAwait(false);

    /// <summary>Opens the node at the server's start, and disposes the lab if that fails.</summary>
    public async Task OpenFirstAsync(CancellationToken cancel)
    {
        try
        {
            await OpenAsync(cancel).ConfigureAwait(false);
        }
        catch
        {
            Lab?.Dispose();
            throw;
        }
    }

    /// <summary>Opens the port for peers.</summary>
    /// <exception cref="IOException">The port is busy.</exception>
    public async Task ListenAsync(CancellationToken cancel)
    {
        Current.Peers.Run(MemberRoutes);
        Current.Peers.Services.GetRequiredService<GatedTransport>().Admits = AdmitsPeer;
        await Listeners.StartAsync(Current.Peers, "listen-peer-urls", options.ListenPeerUrls, cancel)
            .ConfigureAwait(false);
        Current.Transport.IsListening = true;
    }

    /// <summary>
    /// Transfers leadership, waiting at most <paramref name="transferTimeout"/>, and then closes everything.
    /// </summary>
    public async Task CloseAsync(TimeSpan transferTimeout)
    {
        var (node, transport, peers) = Current;
        var shutdown = new Shutdown();
        await shutdown.RunAsync(() => node.StopAsync(transferTimeout)).ConfigureAwait(false);
        await shutdown.RunAsync(() => transport.StopAsync().AsTask()).ConfigureAwait(false);
        await shutdown.RunAsync(() => peers.StopAsync()).ConfigureAwait(false);
        await shutdown.RunAsync(() => peers.DisposeAsync().AsTask()).ConfigureAwait(false);
        shutdown.ThrowIfFailed();
    }

    public sealed record Parts(KvorumNode Node, PeerTransport Transport, WebApplication Peers);
}
