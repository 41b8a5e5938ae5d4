using System.Buffers;
using System.Text;
using System.Text.Json;
using Google.Protobuf;
using Kvorum.Kv;
using Kvorum.Node;
using Kvorum.Protocol.Etcd;
using Kvorum.Protocol.Grpc;
using Kvorum.Raft;
using Kvorum.Server.Api.Etcd;
using Kvorum.Server.Api.Etcd.Json;
using Kvorum.Server.Peers;
using Compare = Kvorum.Protocol.Etcd.Compare;

namespace Kvorum.Fuzz;

/// <summary>What somebody says first on a peer port: a hello, and the texts behind it.</summary>
internal sealed class PeerHelloTarget : FuzzTarget
{
    public override IEnumerable<byte[]> Seeds()
    {
        var hello = new byte[PeerHello.Bytes];
        new PeerHello(1, 2, 3, 4, 5).Encode(hello);
        yield return hello;
        yield return PeerWire.EncodeText("http://127.0.0.1:2379");
        yield return "http://a\ncluster-version 2 1"u8.ToArray();
        yield return "\nprocess 0123456789abcdef 1 fedcba9876543210"u8.ToArray();
        yield return "no\nformer http://a:1\nreplaced 0123456789abcdef 1 0 n1"u8.ToArray();
        yield return PeerWire.EncodeResponse(PeerVerdict.Malformed, PeerWire.EncodeText("no"));
    }

    public override string Read(byte[] input)
    {
        var outcome = PeerHello.TryDecode(input, out _, out var error)
            ? "hello"
            : error ?? throw new InvalidOperationException("A refusal without a reason.");
        if (input.Length >= PeerWire.ResponseHeaderBytes)
        {
            outcome += PeerWire.TryDecodeResponseHeader(input, out var verdict, out _) ? $", answer {verdict}" : "";
            outcome += PeerWire.TryReadFrameHeader(input, out _, out _) ? ", frame" : "";
            outcome += PeerWire.TryDecodeText(input, out _) ? ", text" : "";
        }

        var text = System.Text.Encoding.UTF8.GetString(input);
        outcome += VersionLine.Split(text).Versions == default ? "" : ", version";
        outcome += ProcessLine.Split(text).Line.Id == 0 ? "" : ", process";
        outcome += ReplacementClaim.Parse(text) is null ? "" : ", claim";
        return outcome;
    }
}

/// <summary>gRPC frames that come in pieces: the same messages wherever they are cut.</summary>
internal sealed class GrpcFrameTarget : FuzzTarget
{
    private const int MessageBytesMax = 1_000;

    public override IEnumerable<byte[]> Seeds()
    {
        yield return [0, 0, 0, 0, 3, 10, 1, 97, 0, 0, 0, 0, 0];
        yield return [1, 0, 0, 0, 1, 9];
    }

    public override string Read(byte[] input)
    {
        var whole = Take(new ReadOnlySequence<byte>(input));
        var cut = input.Length / 2;
        var pieces = Take(Pieces.Of(input.AsMemory(0, cut), input.AsMemory(cut)));
        return whole == pieces
            ? whole
            : throw new InvalidOperationException($"In one piece: {whole}; in two: {pieces}.");
    }

    private static string Take(ReadOnlySequence<byte> rest)
    {
        var (messages, bytes) = (0, 0L);
        try
        {
            while (GrpcFraming.TryTake(ref rest, MessageBytesMax, out var message))
            {
                messages++;
                bytes += message.Length;
            }
        }
        catch (GrpcException refusal)
        {
            return $"{messages} messages of {bytes} bytes, then {refusal.Code}";
        }

        return $"{messages} messages of {bytes} bytes, then {(rest.IsEmpty ? "the end" : "a part of one")}";
    }

    private sealed class Pieces : ReadOnlySequenceSegment<byte>
    {
        private Pieces(ReadOnlyMemory<byte> memory, long start)
        {
            Memory = memory;
            RunningIndex = start;
        }

        public static ReadOnlySequence<byte> Of(ReadOnlyMemory<byte> first, ReadOnlyMemory<byte> second)
        {
            var (head, tail) = (new Pieces(first, 0), new Pieces(second, first.Length));
            head.Next = tail;
            return new ReadOnlySequence<byte>(head, 0, tail, second.Length);
        }
    }
}

/// <summary>
/// Requests of etcd's key interface, from their bytes to their effect: what passes the checks at the door must not
/// upset the state machine, or one request would stop every replica.
/// </summary>
internal class EtcdRequestTarget : FuzzTarget
{
    private const int EntriesPerMachine = 2_000;

    private KvMachine _machine = new(MemoryEngine.Create(), new KvOptions());
    private ulong _index;

    protected static readonly MessageParser[] Parsers =
        [RangeRequest.Parser, PutRequest.Parser, DeleteRangeRequest.Parser, TxnRequest.Parser];

    /// <summary>A nested message of two bytes becomes some objects.</summary>
    public override int MemoryPerByteMax => 2_048;

    public override IEnumerable<byte[]> Seeds() =>
        Requests().Select(request => (byte[])[(byte)KindOf(request), .. request.ToByteArray()]);

    public override string Read(byte[] input)
    {
        if (input.Length == 0)
        {
            return "nothing";
        }

        var message = new ReadOnlySequence<byte>(input, 1, input.Length - 1);
        try
        {
            return Serve((input[0] % Parsers.Length) switch
            {
                0 => GrpcFraming.Parse(RangeRequest.Parser, message),
                1 => GrpcFraming.Parse(PutRequest.Parser, message),
                2 => GrpcFraming.Parse(DeleteRangeRequest.Parser, message),
                _ => GrpcFraming.Parse(TxnRequest.Parser, message),
            });
        }
        catch (GrpcException refusal) when (refusal.Code is GrpcStatusCode.Internal)
        {
            return refusal.Detail;
        }
    }

    protected static int KindOf(IMessage request) =>
        Array.FindIndex(Parsers, parser => parser.GetType() == request.Descriptor.Parser.GetType());

    protected static IEnumerable<IMessage> Requests()
    {
        var (key, end) = (ByteString.CopyFromUtf8("b"), ByteString.CopyFromUtf8("d"));
        var range = new RangeRequest { Key = key, RangeEnd = end, Limit = 2, Revision = 1, MinModRevision = 2 };
        var put = new PutRequest { Key = key, Value = ByteString.CopyFromUtf8("1"), PrevKv = true };
        var delete = new DeleteRangeRequest { Key = key, RangeEnd = end, PrevKv = true };
        var txn = new TxnRequest
        {
            Compare = { new Compare { Key = key, Target = Compare.Types.CompareTarget.Mod, RangeEnd = end } },
            Success = { new RequestOp { RequestPut = put }, new RequestOp { RequestRange = range } },
            Failure = { new RequestOp { RequestDeleteRange = delete } },
        };
        var nested = new TxnRequest { Success = { new RequestOp { RequestTxn = txn } } };
        return [range, put, new PutRequest { Key = key, IgnoreValue = true, Lease = 7 }, delete, txn, nested];
    }

    /// <summary>Checks a request as the server does, and applies or answers it.</summary>
    protected string Serve(IMessage request)
    {
        try
        {
            switch (request)
            {
                case RangeRequest range:
                    return Ask(EtcdMapping.ToQuery(range));
                case PutRequest put:
                    return Apply(EtcdMapping.ToPut(put));
                case DeleteRangeRequest delete:
                    return Apply(EtcdMapping.ToDeleteRange(delete));
                case TxnRequest txn:
                    return Apply(EtcdMapping.ToTxn(txn));
                default:
                    throw new InvalidOperationException($"No way to serve {request.GetType().Name}.");
            }
        }
        catch (GrpcException refusal)
        {
            return refusal.Detail;
        }
        catch (ArgumentException refusal)
        {
            return refusal.Message;
        }
    }

    private string Ask(RangeQuery query)
    {
        _machine.Publish();
        using var view = _machine.Engine.OpenView();
        var result = query.Execute(view);
        return $"{result.Status}, {(result.Rows.Count > 0 ? "rows" : "no row")}, {(result.HasMore ? "more" : "all")}";
    }

    private string Apply(Command command)
    {
        if (_index == EntriesPerMachine)
        {
            (_machine, _index) = (new KvMachine(MemoryEngine.Create(), new KvOptions()), 0);
        }

        var bytes = new byte[CommandCodec.Size(command)];
        CommandCodec.Encode(command, bytes);
        var id = new EntryId(new Term(1), new LogIndex(++_index));
        var result = _machine.Apply(new LogEntry(id, EntryKind.Command, bytes));
        return $"{command.GetType().Name}: {result.Status}, {(result.Count > 0 ? "some" : "none")}";
    }
}

/// <summary>The same requests as JSON, as the gateway takes them.</summary>
internal sealed class EtcdJsonTarget : EtcdRequestTarget
{
    public override IEnumerable<byte[]> Seeds() =>
        Requests().Select(request => (byte[])[(byte)KindOf(request), .. Encoding.UTF8.GetBytes(Write(request))]);

    public override string Read(byte[] input)
    {
        if (input.Length == 0)
        {
            return "nothing";
        }

        var request = Parsers[input[0] % Parsers.Length].ParseFrom(ByteString.Empty);
        try
        {
            using var document = JsonDocument.Parse(input.AsMemory(1));
            MessageJsonReader.Read(document.RootElement, request);
        }
        catch (JsonException)
        {
            return "no JSON";
        }
        catch (GrpcException refusal) when (refusal.Code is GrpcStatusCode.InvalidArgument)
        {
            return refusal.Detail;
        }

        using var again = JsonDocument.Parse(Write(request));
        var copy = request.Descriptor.Parser.ParseFrom(ByteString.Empty);
        MessageJsonReader.Read(again.RootElement, copy);
        return copy.Equals(request)
            ? Serve(request)
            : throw new InvalidOperationException($"Written and read again, {request} is {copy}.");
    }

    private static string Write(IMessage message)
    {
        var output = new ArrayBufferWriter<byte>();
        using (var json = new Utf8JsonWriter(output))
        {
            MessageJsonWriter.Write(json, message);
        }

        return Encoding.UTF8.GetString(output.WrittenSpan);
    }
}
