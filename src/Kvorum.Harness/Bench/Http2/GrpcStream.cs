using System.Buffers.Binary;
using Kvorum.Protocol.Grpc;

namespace Kvorum.Harness.Bench.Http2;

/// <summary>One call on a <see cref="GrpcLink"/>; used again for the next one when it has ended.</summary>
internal class GrpcStream
{
    private const int HttpOk = 200;

    private byte[] _part = [];
    private int _partCount;
    private int _httpStatus;
    private int _grpcStatus;
    private string _grpcMessage = "";

    /// <summary>The number of the stream; 0 while there is none.</summary>
    public int Id { get; private set; }

    /// <summary>What could not be sent yet, because the other side allows no more.</summary>
    public ReadOnlyMemory<byte> Unsent { get; set; }

    /// <summary>With the end of <see cref="Unsent"/> the caller has said all.</summary>
    public bool IsLast { get; set; }

    /// <summary>How many bytes of messages may be sent.</summary>
    public long SendWindow { get; set; }

    /// <summary>Bytes of messages received that the other side has not been told of.</summary>
    public int ReceivedBytes { get; set; }

    /// <summary>Messages received.</summary>
    public int Messages { get; private set; }

    /// <summary>What is wrong with the call once it has ended; null when it went well.</summary>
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

    /// <summary>A header field of the answer.</summary>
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

    /// <summary>Takes the next whole message out of received bytes, and keeps what is left of them for later.</summary>
    /// <returns>False when there is none.</returns>
    /// <exception cref="InvalidDataException">It is compressed, though nobody said we could read that.</exception>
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
