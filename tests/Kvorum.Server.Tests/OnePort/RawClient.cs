using System.Net;
using System.Net.Security;
using System.Net.Sockets;
using System.Text;
using Kvorum.Server.Security;
using Kvorum.Server.Tests.Peers;

namespace Kvorum.Server.Tests.OnePort;

/// <summary>Sends what HttpClient would not, in either HTTP version. Strings hold one byte per character.</summary>
internal sealed class RawClient(Socket socket, Stream stream) : IDisposable
{
    private int _streamId = -1;

    public Socket Socket => socket;

    private static CancellationToken Cancel => TestContext.Current.CancellationToken;

    public static async Task<RawClient> ConnectAsync(int port, TlsFiles? files, bool isHttp2)
    {
        var socket = new Socket(AddressFamily.InterNetwork, SocketType.Stream, ProtocolType.Tcp) { NoDelay = true };
        await socket.ConnectAsync(IPAddress.Loopback, port, Cancel);
        Stream stream = new NetworkStream(socket, ownsSocket: true);
        if (files is not null)
        {
            var options = TlsClient.Open(files);
            options.TargetHost = "127.0.0.1";
            options.ApplicationProtocols = [isHttp2 ? SslApplicationProtocol.Http2 : SslApplicationProtocol.Http11];
            var tls = new SslStream(stream);
            await tls.AuthenticateAsClientAsync(options, Cancel);
            stream = tls;
        }

        var client = new RawClient(socket, stream);
        if (isHttp2)
        {
            await client.SendAsync("PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n" + Frame(4, 0, 0, ""));
        }

        return client;
    }

    /// <summary>An HPACK literal that is added to the dynamic table (RFC 7541 §6.2.1).</summary>
    public static string Field(string name, string value) => $"@{(char)name.Length}{name}{(char)value.Length}{value}";

    public async Task SendAsync(string bytes) => await stream.WriteAsync(Encoding.Latin1.GetBytes(bytes), Cancel);

    /// <summary>Opens a stream; it stays open if there is a body.</summary>
    /// <returns>The payload of the first DATA frame; null if the stream or the connection is refused.</returns>
    public async Task<string?> RequestAsync(string fields, string? body = null)
    {
        _streamId += 2;
        await SendAsync(body is null
            ? Frame(1, 5, _streamId, fields)
            : Frame(1, 4, _streamId, fields) + Frame(0, 0, _streamId, body));
        while (true)
        {
            var header = await ReadAsync(text => text.Length == 9);
            var payload = await ReadAsync(text => text.Length == (header[1] << 8) + header[2]);
            if (header[3] == 7 || (header[8] == _streamId && (int)header[3] is 0 or 3))
            {
                return header[3] == 0 ? payload : null;
            }
        }
    }

    /// <summary>Cancels the last stream and then updates its window, as a client that is still reading may.</summary>
    public Task CancelWhileReadingAsync() =>
        SendAsync(Frame(3, 0, _streamId, "\0\0\0\b") + Frame(8, 0, _streamId, "\0\0\0\u0001"));

    /// <summary>Reads until the condition holds or the server closes; a reset throws.</summary>
    public async Task<string> ReadAsync(Func<string, bool>? isComplete = null)
    {
        var (text, one) = ("", new byte[1]);
        while (isComplete?.Invoke(text) != true
            && await stream.ReadAsync(one, Cancel).AsTask().WaitAsync(TestNode.Patience, Cancel) == 1)
        {
            text += (char)one[0];
        }

        return text;
    }

    public void Dispose() => stream.Dispose();

    private static string Frame(int type, int flags, int id, string payload) =>
        $"\0{(char)(payload.Length >> 8)}{(char)(byte)payload.Length}{(char)type}{(char)flags}\0\0\0{(char)id}"
        + payload;
}
