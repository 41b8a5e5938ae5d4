using System.Buffers.Binary;
using Kvorum.Protocol.Grpc;

namespace Kvorum.Harness.Bench.Http2;

/// <summary>The state of one call on a <see cref="GrpcLink"/>. The object is reused for later calls.</summary>
internal class GrpcStream
{
    private const int HttpOk = 200;

    private byte[] _part = [];
    private int _partCount;
    private int _httpStatus;
    private int _grpcStatus;
    private string _grpcMessage = "";

    /// <summary>The HTTP/2 stream id; 0 if none is assigned.</summary>
    public int Id { get; private set; }

    /// <summary>The part of the request that flow control has held back.</summary>
    public ReadOnlyMemory<byte> Unsent { get; set; }

    /// <summary>Whether the request stream ends after <see cref="Unsent"/>.</summary>
    public bool IsLast { get; set; }

    /// <summary>The stream's remaining flow-control window for sending, in bytes.</summary>
    public long SendWindow { get; set; }

    /// <summary>The bytes received since the stream's last WINDOW_UPDATE.</summary>
    public int ReceivedBytes { get; set; }

    /// <summary>The number of messages received.</summary>
    public int Messages { get; private set; }

    /// <summary>The error of a finished call; null if it succeeded.</summary>
    public string? Failure => this switch
    {
        { _httpStatus: not HttpOk } => Client.RestResponse.StatusText(_httpStatus),
        { _grpcStatus: < 0 } => "a response without grpc-status",
        { _grpcStatus: > 0 } => $"{(GrpcStatusCode)_grpcStatus}: {GrpcText.Decode(_grpcMessage)}",
        { _partCount: > 0 } => "a response that ends in the middle of a message",
        _ => null,
    };

    public void Begin(int id, long sendWindow)
    {
        Id = id;
        SendWindow = sendWindow;
        Unsent = default;
        ReceivedBytes = 0;
        Messages = 0;
        _partCount = 0;
        _httpStatus = 0;
        _grpcStatus = -1;
        _grpcMessage = "";
    }

    public void End() => Id = 0;

    /// <summary>Processes a response header or trailer.</summary>
    public void Take(HeaderField field)
    {
        switch (field.Meaning)
        {
            case FieldMeaning.HttpStatus:
                _httpStatus = field.Number;
                break;
            case FieldMeaning.GrpcStatus:
                _grpcStatus = field.Number;
                break;
            case FieldMeaning.GrpcMessage:
                _grpcMessage = field.Value;
                break;
            default:
                break;
        }
    }

    /// <summary>Extracts the next complete message from the received bytes, or buffers an incomplete one.</summary>
    /// <returns>False if there is no complete message.</returns>
    /// <exception cref="InvalidDataException">The message is compressed, which this client did not offer.</exception>
    public bool TryTakeMessage(ref ReadOnlySpan<byte> received, out ReadOnlySpan<byte> message)
    {
        if (_partCount > 0)
        {
            Keep(received);
            received = _part.AsSpan(0, _partCount);
            _partCount = 0;
        }

        message = default;
        if (received.Length >= GrpcFraming.HeaderBytes)
        {
            var length = BinaryPrimitives.ReadUInt32BigEndian(received[1..]);
            if (received[0] != 0)
            {
                throw new InvalidDataException($"Message: expected 0 as its first byte, found {received[0]}.");
            }

            if (length <= received.Length - GrpcFraming.HeaderBytes)
            {
                message = received.Slice(GrpcFraming.HeaderBytes, (int)length);
                received = received[(GrpcFraming.HeaderBytes + (int)length)..];
                Messages++;
                return true;
            }
        }

        Keep(received);
        received = default;
        return false;
    }

    private void Keep(ReadOnlySpan<byte> bytes)
    {
        if (_partCount + bytes.Length > _part.Length)
        {
            Array.Resize(ref _part, Math.Max(_partCount + bytes.Length, 2 * _part.Length));
        }

        bytes.CopyTo(_part.AsSpan(_partCount));
        _partCount += bytes.Length;
    }
}
