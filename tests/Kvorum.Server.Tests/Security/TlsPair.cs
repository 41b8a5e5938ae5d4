using System.IO.Pipelines;
using System.Net.Security;
using Kvorum.Server.Security;
using Kvorum.Server.Tests.Peers;
using Microsoft.AspNetCore.Connections;

namespace Kvorum.Server.Tests.Security;

/// <summary>A listener in memory that says one byte to everybody whom it lets in.</summary>
internal sealed class TlsPair(TlsPort port, LiveCredentials credentials, RecordingLoggers logs)
{
    private readonly TlsListener _listener = new(port, credentials, logs, TimeProvider.System);

    /// <summary>A connection, without a word yet.</summary>
    public Stream Connect(out Task served)
    {
        var (toServer, toClient) = (new Pipe(), new Pipe());
        var client = new Both(toClient.Reader, toServer.Writer);
        var connection = new DefaultConnectionContext("memory", new Both(toServer.Reader, toClient.Writer), client);
        served = ServeAsync();
        var stream = new TransportStream(client, new SemaphoreSlim(1));
        stream.EndHandshake();
        return stream;

        async Task ServeAsync()
        {
            await _listener.Use(async inside =>
            {
                await inside.Transport.Output.WriteAsync(new byte[] { 7 });
                await inside.Transport.Input.ReadAsync(); // Until the client leaves.
            })(connection);
            await toServer.Reader.CompleteAsync();
            await toClient.Writer.CompleteAsync();
        }
    }

    /// <summary>Connects, shakes hands and waits for the byte: then both ends have let the other in.</summary>
    public async Task<SslStream> EnterAsync(SslClientAuthenticationOptions options)
    {
        options.TargetHost ??= "127.0.0.1";
        var tls = new SslStream(Connect(out _));
        using var limit = CancellationTokenSource.CreateLinkedTokenSource(TestContext.Current.CancellationToken);
        limit.CancelAfter(TestNode.Patience);
        try
        {
            await tls.AuthenticateAsClientAsync(options, limit.Token);
            await tls.ReadExactlyAsync(new byte[1], limit.Token);
            return tls;
        }
        catch
        {
            await tls.DisposeAsync();
            throw;
        }
    }

    private sealed record Both(PipeReader Input, PipeWriter Output) : IDuplexPipe;
}
