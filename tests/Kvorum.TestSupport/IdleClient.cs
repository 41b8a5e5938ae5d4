using System.Buffers.Binary;
using System.Net.Security;
using System.Net.Sockets;
using System.Text;

namespace Kvorum.TestSupport;

/// <summary>
/// One connection with a watch stream and a keep-alive stream, as etcd's Go client opens them. It speaks HTTP/2 itself,
/// so that thousands fit in one process, and it reads only when it is asked to. One call at a time.
/// </summary>
public sealed class IdleClient : IDisposable
{
    /// <summary>The key that every client watches.</summary>
    public const string Key = "k";

    /// <summary>A node needs this flag, or it closes the connection after five minutes: no ping is answered.</summary>
    public const string NoPings = "--grpc-keepalive-interval=0";

    private const byte Data = 0, Headers = 1, Reset = 3, Settings = 4, WindowUpdate = 8;
    private const byte EndStream = 1, Ack = 1, EndHeaders = 4;
    private const int WatchStream = 1, RenewalStream = 3;
    private const int FrameBytesMax = 16 * 1024;

    private readonly Stream _stream;
    private readonly byte[] _lease;
    private int _lastStream = RenewalStream;

    private IdleClient(Stream stream, long lease) => (_stream, _lease) = (stream, [0x08, .. Varint(lease)]);

    /// <summary>Returns once the watch is confirmed and the lease is renewed.</summary>
    /// <param name="tls">Null without TLS.</param>
    /// <exception cref="IOException">The node refused the connection or a stream.</exception>
    public static async Task<IdleClient> ConnectAsync(
        Uri node, long lease, SslClientAuthenticationOptions? tls, CancellationToken cancel)
    {
        var socket = new Socket(SocketType.Stream, ProtocolType.Tcp) { NoDelay = true, ReceiveBufferSize = 4_096 };
        try
        {
            if (OperatingSystem.IsLinux())
            {
                // TCP_MAXSEG. With loopback's segments, the kernel would buffer megabytes for each connection.
                socket.SetRawSocketOption(6, 2, BitConverter.GetBytes(1_400));
            }

            await socket.ConnectAsync(node.Host, node.Port, cancel);
            Stream stream = new NetworkStream(socket, ownsSocket: true);
            if (tls is not null)
            {
                var secure = new SslStream(stream);
                await secure.AuthenticateAsClientAsync(tls, cancel);
                stream = secure;
            }

            var client = new IdleClient(stream, lease);
            await client.OpenStreamsAsync(cancel);
            return client;
        }
        catch
        {
            socket.Dispose();
            throw;
        }
    }

    /// <summary>Returns at the first bytes of the next event.</summary>
    public Task ReadEventAsync(CancellationToken cancel) => ReadAsync(WatchStream, cancel);

    public async Task RenewAsync(CancellationToken cancel)
    {
        await _stream.WriteAsync(Message(RenewalStream, _lease, 0), cancel);
        await ReadAsync(RenewalStream, cancel);
    }

    /// <summary>Sends puts of another key at once, and does not read their responses.</summary>
    /// <param name="valueBytes">At most 16,000.</param>
    public async Task SendPutsAsync(int count, int valueBytes, CancellationToken cancel)
    {
        byte[] put = [0x0A, 1, (byte)'p', 0x12, .. Varint(valueBytes), .. new byte[valueBytes]];
        for (var i = 0; i < count; i++)
        {
            _lastStream += 2;
            byte[] call = [.. Call(_lastStream, "KV/Put"), .. Message(_lastStream, put, EndStream)];
            await _stream.WriteAsync(call, cancel);
        }
    }

    public void Dispose() => _stream.Dispose();

    private static byte[] Frame(byte type, byte flags, int stream, ReadOnlySpan<byte> payload) =>
        [.. BigEndian(payload.Length)[1..], type, flags, .. BigEndian(stream), .. payload];

    private static byte[] Message(int stream, byte[] message, byte flags) =>
        Frame(Data, flags, stream, [0, .. BigEndian(message.Length), .. message]);

    private static byte[] Call(int stream, string method) => Frame(Headers, EndHeaders, stream,
    [
        0x83, 0x86, .. Header(":path", $"/etcdserverpb.{method}"), .. Header(":authority", "127.0.0.1:2379"),
        .. Header("content-type", "application/grpc"), .. Header("user-agent", "grpc-go/1.71.1"),
        .. Header("te", "trailers"), .. Header("hasleader", "true"), .. Header("client-api-version", "3.6.0"),
    ]);

    /// <summary>A literal that enters the dynamic table (RFC 7541 §6.2.1).</summary>
    private static byte[] Header(string name, string value) =>
        Encoding.ASCII.GetBytes($"\x40{(char)name.Length}{name}{(char)value.Length}{value}");

    private static byte[] BigEndian(int value) =>
        [(byte)(value >> 24), (byte)(value >> 16), (byte)(value >> 8), (byte)value];

    private static byte[] Varint(long value) =>
        value < 0x80 ? [(byte)value] : [(byte)(value | 0x80), .. Varint(value >> 7)];

    private async Task OpenStreamsAsync(CancellationToken cancel)
    {
        var window = BigEndian(1 << 30); // Only TCP holds the node back.
        byte[] start =
        [
            .. "PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n"u8, .. Frame(Settings, 0, 0, [0, 4, .. window]),
            .. Frame(Settings, Ack, 0, []), .. Frame(WindowUpdate, 0, 0, window), .. Call(WatchStream, "Watch/Watch"),
            .. Message(WatchStream, [0x0A, 3, 0x0A, 1, (byte)Key[0]], 0),
            .. Call(RenewalStream, "Lease/LeaseKeepAlive"),
        ];
        await _stream.WriteAsync(start, cancel);
        await ReadAsync(WatchStream, cancel);
        await RenewAsync(cancel);
    }

    /// <summary>Reads up to the next data of a stream.</summary>
    private async Task ReadAsync(int wanted, CancellationToken cancel)
    {
        var header = new byte[9];
        while (true)
        {
            await _stream.ReadExactlyAsync(header, cancel);
            var payload = new byte[Math.Min(BinaryPrimitives.ReadInt32BigEndian(header) >> 8, FrameBytesMax)];
            await _stream.ReadExactlyAsync(payload, cancel);
            var stream = BinaryPrimitives.ReadInt32BigEndian(header.AsSpan(5));
            if (stream is WatchStream or RenewalStream && (header[3] == Reset || (header[4] & EndStream) != 0))
            {
                throw new IOException($"The node ended stream {stream}.");
            }

            if (stream == wanted && header[3] == Data)
            {
                return;
            }
        }
    }
}
