using System.IO.Pipelines;
using System.Net.Security;
using System.Security.Authentication;
using System.Security.Cryptography.X509Certificates;
using Kvorum.Protocol.Tls;
using Kvorum.Server.Settings;
using Microsoft.AspNetCore.Connections;
using Microsoft.AspNetCore.Http.Features;
using Microsoft.AspNetCore.Server.Kestrel.Core.Features;
using Microsoft.Extensions.Logging;

namespace Kvorum.Server.Security;

/// <summary>The TLS parameters of one port.</summary>
/// <param name="Who">Who connects, for the log: "client" or "peer".</param>
/// <param name="Protocols">The ALPN protocols, in order of preference; empty to skip ALPN.</param>
/// <param name="HandshakesMax">The maximum number of unfinished handshakes. Further connections are closed.</param>
/// <param name="Timeout">The time allowed from accepting a connection to the end of its handshake.</param>
internal sealed record TlsPort(
    string Who, IReadOnlyList<SslApplicationProtocol> Protocols, int HandshakesMax, TimeSpan Timeout)
{
    public static TlsPort Clients { get; } = new(
        "client",
        [SslApplicationProtocol.Http2, SslApplicationProtocol.Http11],
        TlsLimits.ClientHandshakesMax,
        TlsLimits.ClientHandshakeTimeout);

    public static TlsPort Peers { get; } =
        new("peer", [], PeerLimits.PendingHandshakesMax, PeerLimits.HandshakeTimeout);
}

/// <summary>
/// Connection middleware that terminates TLS: performs the handshake, rejects and logs untrusted certificates, and
/// passes the plaintext to the next handler.
/// </summary>
#pragma warning disable CA1001 // The semaphore holds no handle unless one is requested.
internal sealed class TlsListener(TlsPort port, LiveCredentials credentials, ILogger logger, TimeProvider time)
#pragma warning restore CA1001
{
    private readonly LogThrottle _refusals = new(time);
    private readonly SemaphoreSlim _turns = new(TlsLimits.ComputingMax);
    private int _pending;

    /// <summary>
    /// Wraps the port's connection handler, so that the TLS handshake is performed before that handler runs.
    /// </summary>
    public ConnectionDelegate Use(ConnectionDelegate next) => connection => ServeAsync(connection, next);

    private async Task ServeAsync(ConnectionContext connection, ConnectionDelegate next)
    {
        var transport = connection.Transport;
        var stream = new TransportStream(transport, _turns) { Records = port == TlsPort.Clients ? new() : null };
        var tls = new SslStream(stream);
        await using var ownsTls = tls.ConfigureAwait(false);
        var check = new CertificateCheck(credentials, isOfClient: true);
        if (!await TryHandshakeAsync(tls, stream, connection, check).ConfigureAwait(false))
        {
            return;
        }

        using var supervision =
            credentials.Supervise(check, $"a {port.Who} at {connection.RemoteEndPoint}", connection.Abort);
        connection.Features.Set<ITlsConnectionFeature>(
            new ClientCertificateFeature(tls.RemoteCertificate as X509Certificate2));
        connection.Features.Set<ITlsApplicationProtocolFeature>(
            new Negotiated(tls.NegotiatedApplicationProtocol.Protocol));

        // Only on the client port does a certificate identify a user. A peer's common name is never a user name.
        if (port == TlsPort.Clients && credentials.DemandsCertificate
            && tls.RemoteCertificate is X509Certificate2 verified)
        {
            connection.Features.Set(new VerifiedClient(verified));
        }

        var inside = new ClearText(tls);
        connection.Transport = inside;
        try
        {
            await next(connection).ConfigureAwait(false);
        }
        finally
        {
            await inside.Input.CompleteAsync().ConfigureAwait(false);
            await inside.Output.CompleteAsync().ConfigureAwait(false);
            connection.Transport = transport;
        }
    }

    private async Task<bool> TryHandshakeAsync(
        SslStream tls, TransportStream stream, ConnectionContext connection, CertificateCheck check)
    {
        var from = connection.RemoteEndPoint?.ToString() ?? "an unknown address";
        var now = credentials.Current;
        using var deadline = CancellationTokenSource.CreateLinkedTokenSource(connection.ConnectionClosed);
        deadline.CancelAfter(port.Timeout);
        try
        {
            if (Interlocked.Increment(ref _pending) > port.HandshakesMax)
            {
                Refuse(from, $"there are more than {port.HandshakesMax} unfinished handshakes");
                return false;
            }

            await tls.AuthenticateAsServerAsync(OptionsOf(now, check), deadline.Token).ConfigureAwait(false);
            return true;
        }
        catch (OperationCanceledException)
        {
            if (!connection.ConnectionClosed.IsCancellationRequested)
            {
                Refuse(from, $"no handshake within {port.Timeout.TotalSeconds} s");
            }
        }
        catch (Exception error) when (error is AuthenticationException or IOException or InvalidOperationException)
        {
            // A connection that sent nothing was only a port probe, so it is not logged.
            if (stream.HasReceived)
            {
                Refuse(from, check.Reason ?? TlsFailure.ReasonOf(error));
            }
        }
        finally
        {
            stream.EndHandshake();
            Interlocked.Decrement(ref _pending);
        }

        return false;
    }

    private SslServerAuthenticationOptions OptionsOf(TlsCredentials now, CertificateCheck check)
    {
        var demands = credentials.DemandsCertificate;
        return new SslServerAuthenticationOptions
        {
            ServerCertificateContext = now.Own,
            EnabledSslProtocols = credentials.Files.Versions,
            CipherSuitesPolicy = credentials.CipherSuites,
            ApplicationProtocols = [.. port.Protocols],
            ClientCertificateRequired = demands,
            CertificateRevocationCheckMode = X509RevocationMode.NoCheck,
            CertificateChainPolicy = CertificateTrust.PolicyOf(now.Roots),
            RemoteCertificateValidationCallback = demands ? check.Validate : null,
            AllowRenegotiation = false,
            AllowTlsResume = !demands, // Resuming would skip the check of a certificate that may have expired.
        };
    }

    private void Refuse(string from, string reason)
    {
        if (_refusals.IsWorthLogging(reason))
        {
            logger.TlsRefused(port.Who, from, reason);
        }
    }

    /// <summary>Exposes the decrypted stream as a pipe.</summary>
    private sealed class ClearText(SslStream tls) : IDuplexPipe
    {
        public PipeReader Input { get; } = PipeReader.Create(
            tls,
            new StreamPipeReaderOptions(bufferSize: TlsLimits.RecordBytes, leaveOpen: true, useZeroByteReads: true));

        public PipeWriter Output { get; } = PipeWriter.Create(
            tls, new StreamPipeWriterOptions(minimumBufferSize: TlsLimits.RecordBytes, leaveOpen: true));
    }

    private sealed class ClientCertificateFeature(X509Certificate2? certificate) : ITlsConnectionFeature
    {
        public X509Certificate2? ClientCertificate { get; set; } = certificate;

        public Task<X509Certificate2?> GetClientCertificateAsync(CancellationToken cancellationToken) =>
            Task.FromResult(ClientCertificate);
    }

    private sealed class Negotiated(ReadOnlyMemory<byte> protocol) : ITlsApplicationProtocolFeature
    {
        public ReadOnlyMemory<byte> ApplicationProtocol => protocol;
    }
}
