using Kvorum.Server.Settings;
using Microsoft.AspNetCore.Connections;

namespace Kvorum.Server.OnePort;

/// <summary>Serves TLS and plaintext on one port, choosing by each connection's first byte.</summary>
internal static class SchemeSniffer
{
    /// <summary>
    /// The first byte of a TLS handshake (RFC 8446 §5.1). None of our plaintext protocols starts with it.
    /// </summary>
    private const byte Handshake = 22;

    public static ConnectionDelegate Choose(ConnectionDelegate plain, ConnectionDelegate secure) => async connection =>
    {
        if (await PeekAsync(connection).ConfigureAwait(false) is { } first)
        {
            await (first == Handshake ? secure : plain)(connection).ConfigureAwait(false);
        }
    };

    /// <returns>The connection's first byte, unconsumed; null if the connection closes or times out first.</returns>
    private static async Task<byte?> PeekAsync(ConnectionContext connection)
    {
        var input = connection.Transport.Input;
        using var timeout = new CancellationTokenSource(ServerLimits.RequestHeadersTimeout);
        try
        {
            var received = (await input.ReadAsync(timeout.Token).ConfigureAwait(false)).Buffer;
            byte? first = new System.Buffers.SequenceReader<byte>(received).TryPeek(out var value) ? value : null;
            input.AdvanceTo(received.Start);
            return first;
        }
        catch (Exception error) when (error is OperationCanceledException or IOException)
        {
            return null;
        }
    }
}
