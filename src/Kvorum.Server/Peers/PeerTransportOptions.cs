namespace Kvorum.Server;

/// <summary>This node's identity, its peers and its credentials, for the peer transport.</summary>
internal sealed record PeerTransportOptions
{
    public required ulong ClusterId { get; init; }

    public required ulong Node { get; init; }

    /// <summary>
    /// The other members at startup. After <see cref="PeerTransport.SetPeers"/> has been called, they only supply
    /// details that its list lacks.
    /// </summary>
    public required IReadOnlyList<ServerMember> Peers { get; init; }

    /// <summary>The members' URLs from the current settings, which are tried when the membership's URL fails.</summary>
    public IReadOnlyList<ClusterMember> Configured { get; init; } = [];

    /// <summary>The client URLs that this node announces in every handshake.</summary>
    public required IReadOnlyList<Uri> AdvertiseClientUrls { get; init; }

    /// <summary>The certificate and trusted CAs for peers at https:// URLs.</summary>
    public LiveCredentials Tls { get; init; } = LiveCredentials.None;

    /// <summary>Exchanges identity details in handshakes; null for a transport without a server.</summary>
    public IdentityExchange? Identity { get; init; }

    /// <summary>Runs the dial loops; null for a transport without a server.</summary>
    public JobRunner? Jobs { get; init; }

    /// <summary>The total time allowed for connecting and exchanging hellos.</summary>
    public TimeSpan HandshakeTimeout { get; init; } = PeerLimits.HandshakeTimeout;
}
