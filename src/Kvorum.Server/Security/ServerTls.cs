using Kvorum.Server.Settings;
using Microsoft.Extensions.Logging;

namespace Kvorum.Server.Security;

/// <summary>Holds the TLS credentials of a node's client port and peer port while the node runs.</summary>
internal sealed class ServerTls : IDisposable
{
    /// <exception cref="ArgumentException">
    /// A file is missing or invalid; the message names the flag and the file.
    /// </exception>
    public ServerTls(ServerOptions options, ILogger logger, TimeProvider time)
    {
        var clients = SelfSignedCertificate.Provide(
            options.ClientTls, options.RootPath, "client",
            [.. options.ListenClientUrls, .. options.AdvertiseClientUrls, .. options.ClientPort.HttpUrls], time);
        var peers = SelfSignedCertificate.Provide(
            options.PeerTls, options.RootPath, "peer", options.ListenPeerUrls, time);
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
    /// The TLS credentials that this node uses to call other members' client URLs. These are the client port's
    /// credentials, unless the peer port has a trusted CA and the client port has neither a trusted CA nor a
    /// self-signed certificate. In that case they are the peer port's.
    /// </summary>
    public LiveCredentials MemberRequests =>
        Clients.Files is { TrustedCaPath: null, IsSelfSigned: false } && Peers.Files.TrustedCaPath is not null
            ? Peers
            : Clients;

    public bool AdmitsClientsAsPeers() =>
        SharedAuthority.AdmitsClients(Peers.Files, Clients.Current.Roots, Peers.Current.Roots);

    /// <summary>
    /// Returns the active restrictions on certificates, keyed by the command-line flag that sets each one. For a
    /// revocation list, the value is the number of revoked certificates; for any other restriction it is 1.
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
