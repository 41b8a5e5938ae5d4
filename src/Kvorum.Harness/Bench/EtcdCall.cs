using System.Buffers;
using Google.Protobuf;
using Kvorum.Protocol.Etcd;
using Kvorum.Protocol.Grpc;

namespace Kvorum.Harness.Bench;

/// <summary>A pre-encoded etcd request that is reused by overwriting its key and value.</summary>
internal sealed class EtcdCall
{
    private const string Service = "/etcdserverpb.KV/";

    /// <summary>The distance in <see cref="_values"/> between the values of consecutive keys, in bytes.</summary>
    private const int ValueDistance = 7_919;

    private const int ValuesBeginMax = 1 << 20;

    /// <summary>
    /// Random bytes from which the values are taken, at a different offset for each key. Identical values would give an
    /// unfair advantage to storage engines that compress their data.
    /// </summary>
    private static readonly byte[] _values = KeyPreloader.Value(ValuesBeginMax + BenchSettings.ValueBytesMax);

    /// <summary>The placeholder for the key in the encoded request. No value contains it.</summary>
    private static readonly ByteString AnyKey =
        ByteString.CopyFrom([.. Enumerable.Repeat((byte)0xFF, LoadTarget.KeyBytes)]);

    /// <summary>The placeholder for the exclusive end of a range.</summary>
    private static readonly ByteString AnyEnd =
        ByteString.CopyFrom([.. Enumerable.Repeat((byte)0xFE, LoadTarget.KeyBytes)]);

    private readonly byte[] _request;
    private readonly int[] _keyOffsets;
    private readonly int[] _endOffsets;
    private readonly int _valueBytes;

    private EtcdCall(string method, IMessage request, int responseBytesMin, int valueBytes = 0)
    {
        Path = Service + method;
        ResponseBytesMin = responseBytesMin;
        var encoded = new ArrayBufferWriter<byte>();
        GrpcFraming.Write(encoded, request);
        _request = encoded.WrittenSpan.ToArray();
        _keyOffsets = OffsetsOf(AnyKey);
        _endOffsets = OffsetsOf(AnyEnd);
        _valueBytes = valueBytes;
    }

    public string Path { get; }

    /// <summary>The minimum size of a valid response. A shorter one lacks the requested data.</summary>
    public int ResponseBytesMin { get; }

    public static EtcdCall Put(byte[] value) => new("Put", PutOf(value), responseBytesMin: 1, value.Length);

    /// <param name="isOneKey">Whether to read a single key instead of a range.</param>
    public static EtcdCall Range(int valueBytes, bool isOneKey, bool isLocal) => new(
        "Range",
        new RangeRequest { Key = AnyKey, RangeEnd = isOneKey ? ByteString.Empty : AnyEnd, Serializable = isLocal },
        responseBytesMin: LoadTarget.KeyBytes + valueBytes);

    /// <summary>Creates a transaction that writes a key if it exists, and otherwise reads it.</summary>
    public static EtcdCall Update(byte[] value)
    {
        var exists = new Compare
        {
            Key = AnyKey,
            Target = Compare.Types.CompareTarget.Create,
            Result = Compare.Types.CompareResult.Greater,
            CreateRevision = 0,
        };
        var request = new TxnRequest();
        request.Compare.Add(exists);
        request.Success.Add(new RequestOp { RequestPut = PutOf(value) });
        request.Failure.Add(new RequestOp { RequestRange = new RangeRequest { Key = AnyKey } });
        return new EtcdCall("Txn", request, responseBytesMin: 1);
    }

    /// <summary>Returns a caller's own copy of the encoded request, including its gRPC header.</summary>
    public byte[] NewRequest() => [.. _request];

    /// <param name="end">The exclusive end of the range, if the request has one.</param>
    public void SetKeys(byte[] request, ReadOnlySpan<byte> key, ReadOnlySpan<byte> end)
    {
        foreach (var position in _keyOffsets)
        {
            key.CopyTo(request.AsSpan(position));
        }

        foreach (var position in _endOffsets)
        {
            end.CopyTo(request.AsSpan(position));
        }
    }

    /// <summary>Overwrites a put's value, which occupies the last bytes of the request.</summary>
    public void SetValue(byte[] request, int key)
    {
        if (_valueBytes > 0)
        {
            var from = (int)((long)key * ValueDistance % ValuesBeginMax);
            _values.AsSpan(from, _valueBytes).CopyTo(request.AsSpan(request.Length - _valueBytes));
        }
    }

    private int[] OffsetsOf(ByteString bytes) =>
        [.. Enumerable.Range(0, _request.Length).Where(at => _request.AsSpan(at).StartsWith(bytes.Span))];

    private static PutRequest PutOf(byte[] value) => new() { Key = AnyKey, Value = ByteString.CopyFrom(value) };
}
