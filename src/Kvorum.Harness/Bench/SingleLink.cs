using System.Buffers;
using Google.Protobuf;
using Kvorum.Harness.Bench.Http2;
using Kvorum.Protocol.Grpc;

namespace Kvorum.Harness.Bench;

/// <summary>A connection that makes one blocking call at a time, for auxiliary requests such as a login.</summary>
internal sealed class SingleLink(Uri endpoint, string? token) : GrpcLink(endpoint, token)
{
    private readonly GrpcStream _stream = new();
    private byte[] _response = [];
    private string? _failure;

    /// <summary>Encodes a message with its gRPC header.</summary>
    public static byte[] Encode(IMessage message)
    {
        var encoded = new ArrayBufferWriter<byte>();
        GrpcFraming.Write(encoded, message);
        return encoded.WrittenSpan.ToArray();
    }

    /// <summary>Makes a call and waits for its response.</summary>
    /// <returns>Null on success; otherwise the error.</returns>
    public string? Call(GrpcPath method, IMessage request, out byte[] response)
    {
        _response = [];
        Begin(_stream, method, Encode(request), isLast: true);
        while (Calls > 0)
        {
            Exchange();
        }

        response = _response;
        return _failure;
    }

    protected override void OnMessage(GrpcStream stream, ReadOnlySpan<byte> message) => _response = message.ToArray();

    protected override void OnEnd(GrpcStream stream, string? reset) => _failure = reset ?? stream.Failure;
}
