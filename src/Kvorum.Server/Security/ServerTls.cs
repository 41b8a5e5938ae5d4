using Microsoft.Extensions.Logging;

namespace Kvorum.Server;

/// <summary>Holds the TLS credentials of a node's client port and peer port while the node runs.</summary>
internal sealed class ServerTls : IDisposable
{
    /// <exception cref="ArgumentException">
    /// A file is missing or invalid; the message names the flag and the file.
    /// </exception>
    public ServerTls(ServerOptions options, ILogger logger, TimeProvider time)
    {
        var clients = SelfSignedCertificate.Provide(
            options.ClientTls, options.DataPath, "client",
            [.. options.ListenClientUrls, .. options.AdvertiseClientUrls, .. options.ClientPort.HttpUrls], time);
        var peers = SelfSignedCertificate.Provide(
            options.PeerTls, options.DataPath, "peer", options.ListenPeerUrls, time);
        Clients = new LiveCredentials(clients, TlsFlags.Clients, logger, time);
        try
        {
            Peers = new LiveCredentials(peers, TlsFlags.Peers, logger, time);
        }
        catch
        {
            Clients.Dispose();
            throw;
        }

        WarnOfClearText(logger, "listen-client-urls", options.ListenClientUrls, Clients);
        WarnOfClearText(logger, "listen-client-http-urls", options.ClientPort.HttpUrls, Clients);
        WarnOfClearText(logger, "listen-peer-urls", options.ListenPeerUrls, Peers);
        foreach (var url in options.ListenPeerUrls.Where(SocketUrl.IsSecure))
        {
            if (!Peers.DemandsCertificate)
            {
                logger.PeersUnchecked(url, Peers.Flags.TrustedCa);
            }
        }
    }

    public LiveCredentials Clients { get; }

    public LiveCredentials Peers { get; }

    /// <summary>
    /// The credentials for requests to other members' client URLs. If only the peer port has a CA, the peer credentials
    /// are used.
    /// </summary>
    public LiveCredentials MemberRequests =>
        Clients.Files is { TrustedCaPath: null, IsSelfSigned: false } && Peers.Files.TrustedCaPath is not null
            ? Peers
            : Clients;

    public bool SharesCa() => Clients.Current.Roots is { } clients && Peers.Current.Roots is { } peers
        && clients.Any(peers.Contains);

    /// <summary>
    /// Returns the active certificate restrictions, by flag. The value is 1, or the number of entries of a revocation
    /// list.
    /// </summary>
    public Dictionary<string, long> Checks() => ((LiveCredentials[])[Clients, Peers])
        .SelectMany(port => (IEnumerable<(string Flag, long Count)>)
        [
            (port.Flags.TrustedCa, port.DemandsCertificate ? 1 : 0),
            (port.Flags.AllowedCommonName, port.Files.AllowedCommonName is null ? 0 : 1),
            (port.Flags.AllowedHostname, port.Files.AllowedHostnames is [] ? 0 : 1),
            (port.Flags.Revocations, port.Current.Revoked.Count),
        ])
        .Where(check => check.Count > 0)
        .ToDictionary();

    public void Dispose()
    {
        Clients.Dispose();
        Peers.Dispose();
    }

    private static void WarnOfClearText(
        ILogger logger, string option, IReadOnlyList<Uri> urls, LiveCredentials credentials)
    {
        foreach (var url in urls.Where(url => url.Scheme == Uri.UriSchemeHttp))
        {
            if (credentials.Files.CertificatePath is not null)
            {
                logger.CertificateUnused(option, url, credentials.Flags.Certificate);
            }

            if (!OptionCheck.IsLoopback(url))
            {
                logger.ClearText(option, url);
            }
        }
    }
}
