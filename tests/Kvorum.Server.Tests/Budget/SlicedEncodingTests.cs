using System.Buffers;
using System.Text;
using System.Text.Json;
using Google.Protobuf;
using Kvorum.Protocol.Etcd;
using Kvorum.Protocol.Grpc;
using Kvorum.Server.Api.Etcd.Json;
using Kvorum.Server.Api.Grpc;
using Kvorum.Server.Http;
using Kvorum.Server.Settings;

namespace Kvorum.Server.Tests.Budget;

public sealed class SlicedEncodingTests
{
    [Theory]
    [InlineData(5_000, 0)]
    [InlineData(3, ServerLimits.SliceBytes)]
    [InlineData(3, ServerLimits.SliceBytes + 1)]
    [InlineData(2, 1_000_001)]
    public void Slices_are_small_and_add_up_to_the_message(int rows, int valueBytes)
    {
        var value = new byte[valueBytes];
        new Random(rows).NextBytes(value);
        var row = new KeyValue { Key = ByteString.CopyFromUtf8("key"), Value = ByteString.CopyFrom(value), Lease = -1 };
        var range = new RangeResponse { Header = new(), Count = rows, Kvs = { Enumerable.Repeat(row, rows) } };
        var message = new TxnResponse { Succeeded = true, Responses = { new ResponseOp { ResponseRange = range } } };

        var (whole, sliced) = (new ArrayBufferWriter<byte>(), new ArrayBufferWriter<byte>());
        GrpcFraming.Write(whole, message);
        Assert.InRange(FrameSlices.Write(sliced, message, message.CalculateSize()).Max(), 1, ServerLimits.SliceBytes);
        Assert.True(whole.WrittenSpan.SequenceEqual(sliced.WrittenSpan));

        var texts = JsonPipe.Encode(message, isStream: false)
            .Select(slice => Encoding.UTF8.GetString(slice.Text.Span)).ToList();
        Assert.InRange(texts.Max(text => text.Length), 1, 3 * ServerLimits.SliceBytes);
        Assert.True(message.Equals(TxnResponse.Parser.ParseJson(string.Concat(texts))));
    }

    [Fact]
    public void Characters_survive_the_segments_of_a_rest_response()
    {
        var text = string.Concat(Enumerable.Repeat("é\0€\"😀", 20_000));
        using var body = new ResponseBuffer();
        using (var json = body.OpenJson())
        {
            json.WriteStartObject();
            KeyText.Write(json, "value", "encoding", Encoding.UTF8.GetBytes(text));
            json.WriteEndObject();
        }

        using var document = JsonDocument.Parse(body.ToArray());
        Assert.Equal(text, document.RootElement.GetProperty("value").GetString());
    }

    [Fact]
    public void The_end_of_a_json_message_is_found_wherever_it_is_split()
    {
        var text = """ {"a":"}\"\\","b":[{},"]"]}{"next":1}"""u8;
        for (var split = 0; split <= text.Length; split++)
        {
            var scanner = new JsonScanner(RequestLimits.Default);
            scanner.Scan(text[..split]);
            scanner.Scan(text[split..]);
            Assert.Equal((true, text.IndexOf("{\"next"u8)), (scanner.IsComplete, scanner.Length));
        }
    }
}
