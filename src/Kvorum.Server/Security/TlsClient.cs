using System.Net.Security;
using System.Security.Authentication;
using System.Security.Cryptography.X509Certificates;
using Kvorum.Client;
using Kvorum.Protocol.Tls;
using Kvorum.Server.Settings;

namespace Kvorum.Server.Security;

/// <summary>TLS settings for outgoing connections.</summary>
internal static class TlsClient
{
    /// <summary>Loads the trusted CAs and the client certificate for an HTTP client.</summary>
    /// <exception cref="ArgumentException">
    /// A file is missing or wrong; the message names it and the flag (--cert, --key or --cacert).
    /// </exception>
    public static SslClientAuthenticationOptions Open(TlsFiles files)
    {
        var flags = TlsFlags.CommandLine;
        OptionCheck.ValidateTls(files, flags);
        var credentials = TlsCredentials.Parse(PemTexts.Read(files, flags));
        return OptionsFor(new LiveCredentials(files, flags, credentials));
    }

    /// <summary>Creates client TLS options from a node's current credentials.</summary>
    internal static SslClientAuthenticationOptions OptionsFor(LiveCredentials credentials)
    {
        return OptionsOf(credentials, (sender, certificate, chain, errors) =>
        {
            var check = new CertificateCheck(credentials, isOfClient: false) { IsOfClientUrl = true };

            // Throw instead of returning false, so that the caller's exception carries the reason.
            return check.Validate(sender, certificate, chain, errors) ? true
                : credentials.Files.TrustedCaPath is null && CertificateTrust.HasUnknownIssuer(certificate, chain)
                ? throw new UntrustedIssuerException(check.Reason)
                : throw new AuthenticationException(check.Reason);
        });
    }

    /// <summary>
    /// Performs the TLS handshake if the URL's scheme requires it; otherwise returns the transport unchanged.
    /// </summary>
    /// <param name="transport">
    /// The underlying stream. It is closed with the returned stream, or if the handshake fails.
    /// </param>
    /// <exception cref="IOException">Either side rejected the other, or the server does not use TLS.</exception>
    internal static async Task<Stream> SecureAsync(
        Stream transport, Uri url, LiveCredentials credentials, CancellationToken cancel)
    {
        if (!SocketUrl.IsSecure(url))
        {
            return transport;
        }

        var check = new CertificateCheck(credentials, isOfClient: false);
        var options = OptionsOf(credentials, check.Validate);
        options.TargetHost = url.IdnHost is [_, ..] host ? host : "localhost";
        var tls = new SupervisedStream(transport);
        try
        {
            await tls.AuthenticateAsClientAsync(options, cancel).ConfigureAwait(false);
            tls.Supervision = credentials.Supervise(check, $"the peer at {MemberUrl.WithPort(url)}", transport.Dispose);
            return tls;
        }
        catch (Exception error)
        {
            await tls.DisposeAsync().ConfigureAwait(false);
            if (error is AuthenticationException)
            {
                throw new IOException(check.Reason ?? TlsFailure.ReasonOf(error), error);
            }

            throw;
        }
    }

    private static SslClientAuthenticationOptions OptionsOf(
        LiveCredentials credentials, RemoteCertificateValidationCallback validate)
    {
        var now = credentials.Current;
        return new()
        {
            EnabledSslProtocols = credentials.Files.Versions,
            CipherSuitesPolicy = credentials.CipherSuites,
            ClientCertificateContext = now.Client ?? now.Own,
            CertificateRevocationCheckMode = X509RevocationMode.NoCheck,
            CertificateChainPolicy = CertificateTrust.PolicyOf(now.Roots),
            RemoteCertificateValidationCallback = validate,
            AllowRenegotiation = false,
            AllowTlsResume = false,
        };
    }

    private sealed class SupervisedStream(Stream transport) : SslStream(transport)
    {
        public IDisposable? Supervision { get; set; }

        public override ValueTask DisposeAsync()
        {
            Supervision?.Dispose();
            return base.DisposeAsync();
        }

        protected override void Dispose(bool disposing)
        {
            Supervision?.Dispose();
            base.Dispose(disposing);
        }
    }
}
