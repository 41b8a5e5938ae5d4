using System.Buffers;
using System.IO.Pipelines;
using System.Security.Cryptography.X509Certificates;
using Microsoft.AspNetCore.Connections;
using Microsoft.AspNetCore.Http.Features;
using Microsoft.AspNetCore.Server.Kestrel.Core.Features;

namespace Kvorum.Server.OnePort;

/// <summary>
/// Serves both HTTP/1.1 and HTTP/2 on one plaintext port. It peeks at a connection's first bytes and selects the
/// protocol for Kestrel.
/// </summary>
/// <remarks>
/// Kestrel selects the protocol only by ALPN, and assumes HTTP/1.1 without TLS. An HTTP/2 client starts with a preface
/// (RFC 9113 §3.4) that no HTTP/1.1 request matches. When this class sees that preface, it fakes a TLS connection whose
/// ALPN result is HTTP/2. So on this port a request's TLS feature does not show whether TLS is in use; check the
/// listener instead.
/// </remarks>
internal static class PrefaceSniffer
{
    private static ReadOnlySpan<byte> Preface => "PRI * HTTP/2.0"u8;

    /// <summary>Runs before Kestrel's own handling of a connection.</summary>
    /// <param name="next">Kestrel's HTTP handling.</param>
    /// <param name="firstBytesTimeout">How long a new connection may stay silent before it is closed.</param>
    public static ConnectionDelegate Use(ConnectionDelegate next, TimeSpan firstBytesTimeout, RefusalLog refusals) =>
        connection => SniffAsync(connection, next, firstBytesTimeout, refusals);

    private static async Task SniffAsync(
        ConnectionContext connection, ConnectionDelegate next, TimeSpan timeout, RefusalLog refusals)
    {
        if (await BeginsWithPrefaceAsync(connection, timeout, refusals).ConfigureAwait(false) is not { } isHttp2)
        {
            return; // The connection closed or timed out.
        }

        if (isHttp2)
        {
            connection.Features.Set<ITlsConnectionFeature>(NoTls.Instance);
            connection.Features.Set<ITlsApplicationProtocolFeature>(NegotiatedHttp2.Instance);
        }

        await next(connection).ConfigureAwait(false);
    }

    /// <returns>Whether the connection starts with the HTTP/2 preface; null if it closes or times out first.</returns>
    private static async ValueTask<bool?> BeginsWithPrefaceAsync(
        ConnectionContext connection, TimeSpan timeout, RefusalLog refusals)
    {
        var input = connection.Transport.Input;
        using var deadline = new CancellationTokenSource();
        while (true)
        {
            ReadResult read;
            try
            {
                var reading = input.ReadAsync(deadline.Token);
                if (!reading.IsCompleted)
                {
                    deadline.CancelAfter(timeout);
                }

                read = await reading.ConfigureAwait(false);
            }
            catch (OperationCanceledException)
            {
                if (deadline.IsCancellationRequested)
                {
                    refusals.Write(
                        connection.RemoteEndPoint?.ToString(), $"nothing arrived within {timeout.TotalSeconds} s");
                }

                return null;
            }
            catch (ConnectionResetException)
            {
                return null;
            }

            var verdict = MatchPreface(read.Buffer);
            if (verdict is null && read.IsCompleted && read.Buffer.IsEmpty)
            {
                input.AdvanceTo(read.Buffer.Start);
                return null;
            }

            // Leave all bytes in the pipe for Kestrel. If the protocol is still undecided, mark them as examined, so
            // that the next read waits for more data.
            var isUndecided = verdict is null && !read.IsCompleted;
            input.AdvanceTo(read.Buffer.Start, isUndecided ? read.Buffer.End : read.Buffer.Start);
            if (!isUndecided)
            {
                return verdict ?? false;
            }
        }
    }

    /// <returns>Whether the bytes are the HTTP/2 preface; null if more are needed to decide.</returns>
    private static bool? MatchPreface(in ReadOnlySequence<byte> received)
    {
        Span<byte> first = stackalloc byte[Preface.Length];
        var count = (int)Math.Min(received.Length, Preface.Length);
        received.Slice(0, count).CopyTo(first);
        return !Preface.StartsWith(first[..count]) ? false : count == Preface.Length ? true : null;
    }

    private sealed class NoTls : ITlsConnectionFeature
    {
        public static readonly NoTls Instance = new();

        public X509Certificate2? ClientCertificate
        {
            get => null;
            set => throw new NotSupportedException("A connection without TLS has no certificate.");
        }

        public Task<X509Certificate2?> GetClientCertificateAsync(CancellationToken cancellationToken) =>
            Task.FromResult<X509Certificate2?>(null);
    }

    private sealed class NegotiatedHttp2 : ITlsApplicationProtocolFeature
    {
        public static readonly NegotiatedHttp2 Instance = new();

        public ReadOnlyMemory<byte> ApplicationProtocol { get; } = "h2"u8.ToArray();
    }
}
