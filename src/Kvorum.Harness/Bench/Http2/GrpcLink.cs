using System.Buffers;
using System.Buffers.Binary;
using System.Net;
using System.Net.Sockets;
using Kvorum.Client;

namespace Kvorum.Harness.Bench.Http2;

/// <summary>A load generator's single-threaded, unencrypted connection to a gRPC server.</summary>
/// <remarks>
/// This is a minimal HTTP/2 client (RFC 9113) that makes only one socket write for each socket read, and allocates
/// nothing per call. The load generator shares CPUs with the servers, and a general-purpose client would use more CPU
/// than the servers do.
/// </remarks>
internal abstract class GrpcLink : IDisposable
{
    private const int InputBytes = 256 * 1024;
    private const int LastStream = int.MaxValue - 2;

    private static readonly TimeSpan SilenceMax = TimeSpan.FromSeconds(15);

    private readonly Socket _socket;
    private readonly HeaderReader _headerReader = new();
    private readonly HeaderWriter _headerWriter;
    private readonly Dictionary<int, GrpcStream> _streams = [];
    private readonly List<GrpcStream> _blocked = [];
    private readonly ArrayBufferWriter<byte> _output = new(InputBytes);
    private readonly byte[] _input = new byte[InputBytes];
    private int _inputStart;
    private int _inputEnd;
    private int _nextStream = 1;
    private long _sendWindow = Http2Frame.FirstWindow;
    private int _streamSendWindow = Http2Frame.FirstWindow;
    private uint _streamsMax = uint.MaxValue;
    private long _receivedBytes;
    private bool _isReady;

    /// <exception cref="SocketException">The connection cannot be established.</exception>
    /// <exception cref="IOException">The server does not speak HTTP/2.</exception>
    protected GrpcLink(Uri endpoint, string? token)
    {
        _headerWriter = new HeaderWriter(endpoint.Authority, token);
        _socket = new Socket(SocketType.Stream, ProtocolType.Tcp) { NoDelay = true };
        try
        {
            _socket.ReceiveTimeout = (int)SilenceMax.TotalMilliseconds;
            _socket.SendTimeout = (int)SilenceMax.TotalMilliseconds;
            _socket.Connect(HostOf(endpoint), endpoint.Port);
            Http2Frame.WritePreface(_output);
            while (!_isReady)
            {
                Exchange();
            }
        }
        catch
        {
            _socket.Dispose();
            throw;
        }
    }

    /// <summary>The number of calls in flight.</summary>
    public int Calls => _streams.Count;

    /// <summary>How many calls the server allows at the same time.</summary>
    public long CallsMax => _streamsMax;

    /// <summary>Closes the socket. Any thread may call this to make a blocked read throw.</summary>
    public void Dispose()
    {
        _socket.Dispose();
        GC.SuppressFinalize(this);
    }

    /// <summary>Starts a call and queues its first message, which the next <see cref="Exchange"/> sends.</summary>
    /// <param name="message">The message with its gRPC header. It must stay unchanged until it is sent.</param>
    /// <param name="isLast">Whether the request stream ends after this message.</param>
    protected void Begin(GrpcStream stream, GrpcPath method, ReadOnlyMemory<byte> message, bool isLast)
    {
        if (_nextStream >= LastStream)
        {
            throw new IOException("The connection has run out of stream ids.");
        }

        stream.Begin(_nextStream, _streamSendWindow);
        _streams.Add(_nextStream, stream);
        _nextStream += 2;
        Http2Frame.Write(_output, FrameKind.Headers, Http2Frame.EndHeaders, stream.Id, _headerWriter.Next(method));
        stream.Unsent = message;
        stream.IsLast = isLast;
        if (!TrySend(stream))
        {
            _blocked.Add(stream);
        }
    }

    /// <summary>Flushes the output, blocks until data arrives, and handles all complete frames.</summary>
    /// <exception cref="IOException">The connection has closed, or the server does not speak HTTP/2.</exception>
    protected void Exchange()
    {
        Flush();
        if (_inputStart == _inputEnd)
        {
            _inputStart = 0;
            _inputEnd = 0;
        }
        else if (_inputEnd > _input.Length - Http2Frame.BytesMax)
        {
            _input.AsSpan(_inputStart, _inputEnd - _inputStart).CopyTo(_input);
            _inputEnd -= _inputStart;
            _inputStart = 0;
        }

        var count = _socket.Receive(_input.AsSpan(_inputEnd));
        if (count == 0)
        {
            throw new IOException("The server closed the connection.");
        }

        _inputEnd += count;
        while (Http2Frame.TryRead(_input.AsSpan(_inputStart, _inputEnd - _inputStart), out var frame))
        {
            _inputStart += frame.Bytes;
            Handle(frame);
        }
    }

    /// <summary>Flushes the output, and returns whether data arrives within the given time.</summary>
    protected bool HasInput(TimeSpan wait)
    {
        Flush();
        return _socket.Poll(wait, SelectMode.SelectRead);
    }

    /// <summary>Handles a response message. The span is valid only during this call.</summary>
    protected abstract void OnMessage(GrpcStream stream, ReadOnlySpan<byte> message);

    /// <summary>
    /// Handles the end of a call. If the call failed, the error is in <paramref name="reset"/>, or in
    /// <see cref="GrpcStream.Failure"/> if <paramref name="reset"/> is null.
    /// </summary>
    protected abstract void OnEnd(GrpcStream stream, string? reset);

    private void Flush()
    {
        var rest = _output.WrittenSpan;
        while (!rest.IsEmpty)
        {
            rest = rest[_socket.Send(rest)..];
        }

        _output.ResetWrittenCount();
    }

    private void Handle(in Http2Frame frame)
    {
        _streams.TryGetValue(frame.Stream, out var stream);
        switch (frame.Kind)
        {
            case FrameKind.Data:
                Receive(frame, stream);
                break;
            case FrameKind.Headers when frame.Has(Http2Frame.EndHeaders):
                _headerReader.Read(frame.Content, stream);
                break;
            case FrameKind.Headers:
                throw new IOException(
                    $"Expected headers of at most {Http2Frame.ContentBytesMax} bytes, found more than one frame.");
            case FrameKind.Reset:
                End(stream, $"the server reset the stream with code {frame.Number}");
                return;
            case FrameKind.Settings when !frame.Has(Http2Frame.Acknowledged):
                Apply(frame.Content);
                Http2Frame.Write(_output, FrameKind.Settings, Http2Frame.Acknowledged, 0, []);
                break;
            case FrameKind.Ping when !frame.Has(Http2Frame.Acknowledged):
                Http2Frame.Write(_output, FrameKind.Ping, Http2Frame.Acknowledged, 0, frame.Content);
                break;
            case FrameKind.GoAway:
                throw new IOException("The server ended the connection (GOAWAY).");
            case FrameKind.WindowUpdate:
                Widen(stream, frame);
                break;
            default:
                break; // Unknown frame types are ignored (RFC 9113 §4.1).
        }

        if (frame.EndsStream)
        {
            End(stream, reset: null);
        }
    }

    private void End(GrpcStream? stream, string? reset)
    {
        if (stream is null)
        {
            return;
        }

        _streams.Remove(stream.Id);
        if (!stream.Unsent.IsEmpty)
        {
            _blocked.Remove(stream);
        }

        OnEnd(stream, reset);
    }

    private void Receive(in Http2Frame frame, GrpcStream? stream)
    {
        _receivedBytes += frame.WindowBytes;
        if (_receivedBytes > Http2Frame.ReceiveWindow / 2)
        {
            Http2Frame.WriteWindowUpdate(_output, 0, (int)_receivedBytes);
            _receivedBytes = 0;
        }

        if (stream is null)
        {
            return;
        }

        stream.ReceivedBytes += frame.WindowBytes;
        if (stream.ReceivedBytes > Http2Frame.ReceiveWindow / 2 && !frame.EndsStream)
        {
            Http2Frame.WriteWindowUpdate(_output, stream.Id, stream.ReceivedBytes);
            stream.ReceivedBytes = 0;
        }

        var received = frame.Content;
        while (stream.TryTakeMessage(ref received, out var message))
        {
            OnMessage(stream, message);
        }
    }

    private void Apply(ReadOnlySpan<byte> settings)
    {
        for (; settings.Length >= Http2Frame.SettingBytes; settings = settings[Http2Frame.SettingBytes..])
        {
            var value = BinaryPrimitives.ReadUInt32BigEndian(settings[2..]);
            switch ((Setting)BinaryPrimitives.ReadUInt16BigEndian(settings))
            {
                case Setting.HeaderTableBytes when value < Http2Frame.HeaderTableBytes:
                    throw new IOException(
                        $"Expected a header table of {Http2Frame.HeaderTableBytes} bytes, found {value}.");
                case Setting.StreamsMax:
                    _streamsMax = value;
                    break;
                case Setting.StreamWindow:
                    foreach (var stream in _streams.Values)
                    {
                        stream.SendWindow += value - _streamSendWindow;
                    }

                    _streamSendWindow = (int)value;
                    break;
                default:
                    break;
            }
        }

        _isReady = true;
        SendBlocked();
    }

    private void Widen(GrpcStream? stream, in Http2Frame frame)
    {
        if (frame.Stream == 0)
        {
            _sendWindow += frame.Number;
        }
        else if (stream is not null)
        {
            stream.SendWindow += frame.Number;
        }

        SendBlocked();
    }

    private void SendBlocked()
    {
        for (var i = 0; i < _blocked.Count && _sendWindow > 0;)
        {
            if (TrySend(_blocked[i]))
            {
                _blocked.RemoveAt(i);
            }
            else
            {
                i++;
            }
        }
    }

    /// <summary>Queues as much of a message as the flow-control windows allow.</summary>
    /// <returns>Whether the entire message has been queued.</returns>
    private bool TrySend(GrpcStream stream)
    {
        while (!stream.Unsent.IsEmpty)
        {
            var count = (int)Math.Min(
                Math.Min(stream.Unsent.Length, Http2Frame.ContentBytesMax), Math.Min(_sendWindow, stream.SendWindow));
            if (count <= 0)
            {
                return false;
            }

            var isEnd = stream.IsLast && count == stream.Unsent.Length;
            Http2Frame.Write(
                _output, FrameKind.Data, isEnd ? Http2Frame.EndStream : 0, stream.Id, stream.Unsent.Span[..count]);
            stream.Unsent = stream.Unsent[count..];
            stream.SendWindow -= count;
            _sendWindow -= count;
        }

        return true;
    }

    /// <summary>
    /// Chooses among a name's addresses with a separate connection. A socket that has raced stays non-blocking in the
    /// kernel, and .NET's emulation of blocking would add to the measured latency.
    /// </summary>
    private static string HostOf(Uri endpoint)
    {
        var addresses = endpoint.HostNameType is UriHostNameType.Dns ? Dns.GetHostAddresses(endpoint.IdnHost) : [];
        using var probe = addresses.Length > 1 ? AddressRace.TryConnect(addresses, endpoint.Port, SilenceMax) : null;
        return (probe?.RemoteEndPoint as IPEndPoint)?.Address.ToString() ?? endpoint.IdnHost;
    }
}
