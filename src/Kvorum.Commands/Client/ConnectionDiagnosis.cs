using System.Net;
using System.Net.Security;
using System.Net.Sockets;
using System.Security.Authentication;
using Kvorum.Client;
using Kvorum.Server.Peers;

namespace Kvorum.Commands.Client;

/// <summary>
/// Probes an endpoint that has never responded, to find a cause that the user can fix, such as a wrong port or URL
/// scheme.
/// </summary>
/// <remarks>The probes send no credentials, and no data to a server whose certificate is not trusted.</remarks>
internal sealed class ConnectionDiagnosis(SslClientAuthenticationOptions tls)
{
    /// <summary>
    /// The probe message: a Kvorum peer hello, followed by a blank line. A peer port responds with its magic number,
    /// and the blank line makes an HTTP server respond too.
    /// </summary>
    private static readonly byte[] ProbeMessage =
        [.. PeerWire.EncodeSpeaker(PeerHandshake.WhoIsThere, ""), .. "\r\n\r\n"u8];

    private enum Reply
    {
        None,
        Http,
        Peer,
    }

    /// <param name="cancel">Cancels the probes when the failed attempt's timeout expires.</param>
    /// <returns>Null if the cause is unknown, or may be transient.</returns>
    public async Task<string?> ExplainAsync(Uri url, Exception failure, CancellationToken cancel)
    {
        if (failure.GetBaseException() is SocketException
            {
                SocketErrorCode: SocketError.ConnectionRefused or SocketError.HostNotFound,
            } unreachable)
        {
            return unreachable.SocketErrorCode is SocketError.HostNotFound ? unreachable.Message : "Connection refused";
        }

        try
        {
            return await ProbeTlsAsync(url, cancel).ConfigureAwait(false) is (true, var cause)
                ? cause
                : await ProbePlaintextAsync(url, cancel).ConfigureAwait(false);
        }
        catch (Exception e) when (e is SocketException or IOException or OperationCanceledException)
        {
            return null;
        }
    }

    private static string PeerPort(Uri url) =>
        "this is a peer port, which only nodes use. Connect to the client port (--listen-client-urls), which is "
        + $"usually {url.Port - 1}";

    private static string WithScheme(Uri url, string scheme) => $"{scheme}://{url.Host}:{url.Port}";

    private static async Task<NetworkStream> ConnectAsync(Uri url, CancellationToken cancel)
    {
        var name = new DnsEndPoint(EndpointUrl.LoopbackFor(url)?.ToString() ?? url.IdnHost, url.Port);
        return new NetworkStream(await AddressRace.ConnectAsync(name, cancel).ConfigureAwait(false), ownsSocket: true);
    }

    private static async Task<string?> ProbePlaintextAsync(Uri url, CancellationToken cancel)
    {
        using var connection = await ConnectAsync(url, cancel).ConfigureAwait(false);
        return await AskAsync(connection, cancel).ConfigureAwait(false) switch
        {
            Reply.Peer => PeerPort(url),
            Reply.Http when url.Scheme == Uri.UriSchemeHttps =>
                $"this port does not use TLS. Connect to {WithScheme(url, Uri.UriSchemeHttp)}",
            _ => null,
        };
    }

    private static async Task<Reply> AskAsync(Stream stream, CancellationToken cancel)
    {
        var start = new byte[4];
        try
        {
            await stream.WriteAsync(ProbeMessage, cancel).ConfigureAwait(false);
            await stream.ReadExactlyAsync(start, cancel).ConfigureAwait(false);
        }
        catch (Exception e) when (e is IOException or AuthenticationException)
        {
            return Reply.None;
        }

        return start.AsSpan().SequenceEqual("KVPA"u8) ? Reply.Peer
            : start.AsSpan().SequenceEqual("HTTP"u8) ? Reply.Http
            : Reply.None;
    }

    private async Task<(bool UsesTls, string? Cause)> ProbeTlsAsync(Uri url, CancellationToken cancel)
    {
        using var connection = await ConnectAsync(url, cancel).ConfigureAwait(false);
        using var stream = new SslStream(connection);
        var hasCertificate = false;
        var isTrusted = false;
        var isEstablished = false;
        var options = new SslClientAuthenticationOptions
        {
            TargetHost = url.IdnHost,
            ApplicationProtocols = [SslApplicationProtocol.Http11],
            ClientCertificateContext = tls.ClientCertificateContext,
            CertificateChainPolicy = tls.CertificateChainPolicy,
            AllowTlsResume = false,
            RemoteCertificateValidationCallback = (sender, certificate, chain, errors) =>
            {
                hasCertificate = true;
                isTrusted = tls.RemoteCertificateValidationCallback?.Invoke(sender, certificate, chain, errors)
                    ?? errors is SslPolicyErrors.None;
                return isTrusted;
            },
        };
        var reason = "";
        try
        {
            await stream.AuthenticateAsClientAsync(options, cancel).ConfigureAwait(false);
            isEstablished = true;
        }
        catch (Exception e) when (e is AuthenticationException or IOException)
        {
            reason = e.GetBaseException().Message;
        }

        if (!hasCertificate || url.Scheme == Uri.UriSchemeHttp)
        {
            return (hasCertificate, $"this port uses TLS. Connect to {WithScheme(url, Uri.UriSchemeHttps)}, with "
                + "--cacert if its CA is private");
        }

        return (true, !isTrusted ? reason : !isEstablished ? null : await ExplainAsync(url, stream, cancel)
            .ConfigureAwait(false));
    }

    /// <summary>
    /// Probes an established TLS connection, because in TLS 1.3 a server rejects a client certificate only after the
    /// client's handshake has ended.
    /// </summary>
    private async Task<string?> ExplainAsync(Uri url, SslStream stream, CancellationToken cancel)
    {
        var offersHttp = stream.NegotiatedApplicationProtocol == SslApplicationProtocol.Http11;
        return await AskAsync(stream, cancel).ConfigureAwait(false) switch
        {
            Reply.Http => null,
            _ when !offersHttp => PeerPort(url),
            _ when tls.ClientCertificateContext is null =>
                "the node requires a client certificate. Pass --cert and --key",
            _ => "the node rejected the client certificate (--cert); its log has the reason",
        };
    }
}
