using Kvorum.Server.Jobs;
using Kvorum.Server.Security;
using Kvorum.Server.Settings;

namespace Kvorum.Server.Peers;

/// <summary>This node's identity, its peers and its credentials, for the peer transport.</summary>
internal sealed record PeerTransportOptions
{
    public required ulong ClusterId { get; init; }

    public required ulong Node { get; init; }

    public ScopeLine Scope { get; init; } = ScopeLine.None;

    /// <summary>
    /// The other members at startup. Once <see cref="PeerTransport.SetPeers"/> has been called, its argument replaces
    /// this list, which is then used only to fill in missing details.
    /// </summary>
    public required IReadOnlyList<ServerMember> Peers { get; init; }

    /// <summary>The members' URLs from the current settings, which are tried when the membership's URL fails.</summary>
    public IReadOnlyList<ClusterMember> Configured { get; init; } = [];

    /// <summary>The client URLs that this node announces in every handshake.</summary>
    public required IReadOnlyList<Uri> AdvertiseClientUrls { get; init; }

    /// <summary>The certificate and trusted CAs for peers at https:// URLs.</summary>
    public LiveCredentials Tls { get; init; } = LiveCredentials.None;

    /// <summary>
    /// Exchanges details of the nodes' identities during handshakes; null if the transport is used without a
    /// <c>KvorumServer</c>.
    /// </summary>
    public IdentityExchange? Identity { get; init; }

    /// <summary>
    /// Runs the background loops that connect to peers; null if the transport is used without a <c>KvorumServer</c>.
    /// </summary>
    public JobRunner? Jobs { get; init; }

    /// <summary>The total time allowed for connecting and exchanging hellos.</summary>
    public TimeSpan HandshakeTimeout { get; init; } = PeerLimits.HandshakeTimeout;
}
