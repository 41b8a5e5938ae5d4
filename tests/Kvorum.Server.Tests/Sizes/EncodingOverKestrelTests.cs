using System.Buffers;
using System.Buffers.Binary;
using System.Globalization;
using System.Net;
using System.Net.WebSockets;
using System.Text;
using System.Text.Json.Nodes;
using Google.Protobuf;
using Kvorum.Harness.Verify;
using Kvorum.Kv;
using Kvorum.Protocol.Grpc;
using Kvorum.Server.Backup.Snapshots;
using Kvorum.Server.Tests.Dashboard;
using Kvorum.Server.Tests.Hosting;
using Kvorum.Server.Tests.Security;
using V3 = Kvorum.Protocol.Etcd;

namespace Kvorum.Server.Tests.Sizes;

/// <summary>
/// Every encoding that is streamed or written in slices, through a real Kestrel, at the sizes of SizeScale. gRPC must
/// equal the protobuf library's bytes; JSON must be what the libraries read as the same content.
/// </summary>
/// <remarks>KVORUM_SIZES_SEED chooses the random sizes. The edges are part of every run.</remarks>
[Trait("Campaign", "sample")]
public sealed class EncodingOverKestrelTests : IAsyncLifetime
{
    private const int Draws = 25;

    private readonly TestCertificates _certificates = new();
    private readonly Random _random = new(
        int.Parse(Environment.GetEnvironmentVariable("KVORUM_SIZES_SEED") ?? "1", CultureInfo.InvariantCulture));

    private TestCluster _cluster = null!; // Each test starts it.

    private static CancellationToken Cancel => TestContext.Current.CancellationToken;

    public ValueTask InitializeAsync() => ValueTask.CompletedTask;

    public async ValueTask DisposeAsync()
    {
        await _cluster.DisposeAsync();
        _certificates.Dispose();
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task Grpc_responses_and_events_are_the_bytes_of_the_library(bool usesTls)
    {
        await foreach (var (row, header) in RowsAsync(usesTls))
        {
            var read = new V3.RangeRequest { Key = row.Key };
            var range = new V3.RangeResponse { Header = header, Count = 1, Kvs = { row } };
            await AssertGrpcAsync("KV/Range", read, range);
            await AssertGrpcAsync("KV/Range", RangeOf(row), range);
            await AssertGrpcAsync("KV/RangeStream", RangeOf(row), new V3.RangeStreamResponse { RangeResponse = range });
            await AssertGrpcAsync("Watch/Watch", WatchOf(row), Created(header), EventOf(row, header));

            // Nested and repeated, so that boundaries fall inside later rows.
            var count = _random.Next(1, 4);
            var nested = new V3.ResponseOp { ResponseRange = range.Clone() };
            nested.ResponseRange.Header = new V3.ResponseHeader { Revision = header.Revision };
            var response = new V3.TxnResponse { Header = header, Succeeded = true };
            response.Responses.Add(Enumerable.Repeat(nested, count));
            await AssertGrpcAsync(
                "KV/Txn",
                new V3.TxnRequest { Success = { Enumerable.Repeat(new V3.RequestOp { RequestRange = read }, count) } },
                response);
        }
    }

    [Fact]
    public async Task The_json_gateway_and_websockets_carry_the_same_messages()
    {
        await foreach (var (row, header) in RowsAsync(usesTls: false))
        {
            foreach (var request in new[] { new V3.RangeRequest { Key = row.Key }, RangeOf(row) })
            {
                using var range = await PostAsync("/v3/kv/range", request);
                AssertJson(
                    new V3.RangeResponse { Header = header, Count = 1, Kvs = { row } },
                    JsonNode.Parse(await range.Content.ReadAsStringAsync(Cancel)));
            }

            using var watch = await PostAsync("/v3/watch", WatchOf(row));
            using var lines = new StreamReader(await watch.Content.ReadAsStreamAsync(Cancel));
            using var socket = new ClientWebSocket();
            await socket.ConnectAsync(new UriBuilder(_cluster.Url(1, "/v3/watch")) { Scheme = "ws" }.Uri, Cancel);
            await socket.SendAsync(Encoding.UTF8.GetBytes($"{WatchOf(row)}"), WebSocketMessageType.Text, true, Cancel);
            foreach (var expected in (V3.WatchResponse[])[Created(header), EventOf(row, header)])
            {
                AssertJson(expected, JsonNode.Parse(await lines.ReadLineAsync(Cancel) ?? "")?["result"]);
                using var message = WebSocketStream.CreateReadableMessageStream(socket);
                AssertJson(expected, (await JsonNode.ParseAsync(message, cancellationToken: Cancel))?["result"]);
            }
        }
    }

    [Fact]
    public async Task Rest_values_and_lists_hold_what_was_written()
    {
        await foreach (var (row, _) in RowsAsync(usesTls: false))
        {
            var key = row.Key.ToStringUtf8();
            var value = await _cluster.Http.GetByteArrayAsync(_cluster.Url(1, $"/v1/kv/{key}"), Cancel);
            Assert.True(row.Value.Span.SequenceEqual(value), $"{row.Value.Length} bytes");

            var page = await _cluster.Http.GetFromJsonAsync<JsonNode>(_cluster.Url(1, $"/v1/kv?prefix={key}"), Cancel);
            var item = Assert.Single(page?["items"]?.AsArray() ?? []);
            var listed = (string?)item?["valueEncoding"] == "base64"
                ? ByteString.FromBase64((string?)item?["value"])
                : ByteString.CopyFromUtf8((string?)item?["value"]);
            Assert.True(((string?)item?["key"], listed) == (key, row.Value), $"{row.Value.Length} bytes, listed");

            string[] list = [Text(row.Value.Length / 4), "last"];
            using var put = await _cluster.Http.PostAsJsonAsync(
                _cluster.Url(1, "/keys/list"), new { type = "PUT", value = list }, Cancel);
            Assert.Equal(list, await _cluster.Http.GetFromJsonAsync<string[]>(_cluster.Url(1, "/keys/list"), Cancel));
        }
    }

    [Fact]
    public async Task A_snapshot_holds_every_row()
    {
        var rows = await RowsAsync(usesTls: false).Select(written => written.Row).ToListAsync(Cancel);
        var path = _certificates.Write("snapshot.db", "");
        await using (var file = File.OpenWrite(path))
        {
            await foreach (var frame in FramesAsync("Maintenance/Snapshot", new V3.SnapshotRequest()))
            {
                var part = V3.SnapshotResponse.Parser.ParseFrom(frame);
                Assert.True(frame.AsSpan().SequenceEqual(part.ToByteArray()));
                await file.WriteAsync(part.Blob.Memory, Cancel);
            }
        }

        using var content = new SnapshotContent(path, mayLackHash: false);
        Assert.True(rows.SequenceEqual(content.Rows().Select(row => row.Row)));
    }

    [Fact]
    public async Task An_event_stream_carries_each_event_whole()
    {
        await StartAsync(usesTls: false);
        using var page = await EventReader.OpenAsync(_cluster.Http, _cluster.Url(1, "/dashboard/stream"));
        await page.UntilStatesAsync("n1");
        var recording = _cluster.Servers[0].Context.Recording;

        // The rest of an event's limit is for escapes and its other fields.
        foreach (var texts in Sizes(Node.Recording.EventBytesMax / 4).Select(Text).Chunk(16))
        {
            Array.ForEach(texts, text => recording.Add("sized", json => json.WriteString("text", text)));
            foreach (var text in texts)
            {
                var found = await page.UntilAsync(one => one.GetProperty("k").ValueEquals("sized"));
                Assert.Equal(text, found.GetProperty("text").GetString());
            }
        }
    }

    /// <summary>Unlike a single key, a range is sent while it is read. Keys begin with a number and a hyphen.</summary>
    private static V3.RangeRequest RangeOf(V3.KeyValue row) =>
        new() { Key = row.Key, RangeEnd = ByteString.CopyFromUtf8(row.Key.ToStringUtf8().Split('-')[0] + ".") };

    private static V3.WatchRequest WatchOf(V3.KeyValue row) =>
        new() { CreateRequest = new V3.WatchCreateRequest { Key = row.Key, StartRevision = row.ModRevision } };

    private static V3.WatchResponse Created(V3.ResponseHeader header) => new() { Header = header, Created = true };

    private static V3.WatchResponse EventOf(V3.KeyValue row, V3.ResponseHeader header) =>
        new() { Header = header, Events = { new V3.Event { Kv = row } } };

    private static void AssertJson(IMessage expected, JsonNode? found) => Assert.True(
        expected.Equals(expected.Descriptor.Parser.ParseJson(found?.ToJsonString())),
        $"{expected.Descriptor.Name} of {expected.CalculateSize()} bytes");

    private IEnumerable<int> Sizes(int max) =>
        SizeScale.Edges(1, max).Concat(Enumerable.Range(0, Draws).Select(_ => SizeScale.Draw(_random, 1, max)));

    /// <summary>So many bytes of UTF-8, with escapes and with characters that a slice may cut.</summary>
    private string Text(int bytes)
    {
        var text = string.Concat(_random.GetItems<string>(["a", "\"", "é", "€", "😀"], bytes / 4));
        return text + new string('.', bytes - Encoding.UTF8.GetByteCount(text));
    }

    private async Task StartAsync(bool usesTls)
    {
        _cluster = new TestCluster(1, usesTls ? _certificates : null);
        await _cluster.StartAllAsync();
        await _cluster.GetUntilAsync(1, "/readyz", 200);
    }

    /// <summary>Starts the node and writes one row of each size, as text or as random bytes.</summary>
    private async IAsyncEnumerable<(V3.KeyValue Row, V3.ResponseHeader Header)> RowsAsync(bool usesTls)
    {
        await StartAsync(usesTls);
        foreach (var (number, size) in Sizes(KvLimits.ValueBytesMax).Index())
        {
            var key = $"{number}-".PadRight(SizeScale.DrawKey(_random, size), 'k');
            var value = Encoding.UTF8.GetBytes(Text(size));
            _random.NextBytes(value.AsSpan(0, _random.Next(2) * size));

            // Only here does the limit count the value alone.
            using var content = new ByteArrayContent(value);
            using var put = await _cluster.Http.PutAsync(_cluster.Url(1, $"/v1/kv/{key}"), content, Cancel);
            put.EnsureSuccessStatusCode();
            var probe = FramesAsync("KV/Range", new V3.RangeRequest { Key = ByteString.CopyFromUtf8("missing") });
            var header = V3.RangeResponse.Parser.ParseFrom(await probe.SingleAsync(Cancel)).Header;
            var row = new V3.KeyValue
            {
                Key = ByteString.CopyFromUtf8(key),
                Value = ByteString.CopyFrom(value),
                Version = 1,
            };
            row.CreateRevision = row.ModRevision = header.Revision;
            yield return (row, header);
        }
    }

    private async Task AssertGrpcAsync(string method, IMessage request, params IMessage[] expected)
    {
        var frames = await FramesAsync(method, request).Take(expected.Length).ToListAsync(Cancel);
        Assert.Equal(expected.Length, frames.Count);
        Assert.All(expected.Zip(frames), pair => Assert.True(
            pair.Second.AsSpan().SequenceEqual(pair.First.ToByteArray()), $"{method}, {pair.Second.Length} bytes"));
    }

    private async IAsyncEnumerable<byte[]> FramesAsync(string method, IMessage request)
    {
        var body = new ArrayBufferWriter<byte>();
        GrpcFraming.Write(body, request);
        using var call = new HttpRequestMessage(HttpMethod.Post, _cluster.Url(1, $"/etcdserverpb.{method}"))
        {
            Version = HttpVersion.Version20,
            VersionPolicy = HttpVersionPolicy.RequestVersionExact,
            Content = new ReadOnlyMemoryContent(body.WrittenMemory),
        };
        call.Content.Headers.ContentType = new("application/grpc");
        using var response = await _cluster.Http.SendAsync(call, HttpCompletionOption.ResponseHeadersRead, Cancel);
        var (stream, prefix) = (await response.Content.ReadAsStreamAsync(Cancel), new byte[GrpcFraming.HeaderBytes]);
        while (await stream.ReadAtLeastAsync(prefix, prefix.Length, throwOnEndOfStream: false, Cancel) > 0)
        {
            var frame = new byte[BinaryPrimitives.ReadInt32BigEndian(prefix.AsSpan(1))];
            await stream.ReadExactlyAsync(frame, Cancel);
            yield return frame;
        }

        Assert.Equal(["0"], response.TrailingHeaders.GetValues(GrpcText.StatusHeader));
    }

    private async Task<HttpResponseMessage> PostAsync(string path, IMessage request)
    {
        using var call = new HttpRequestMessage(HttpMethod.Post, _cluster.Url(1, path))
        {
            Content = new StringContent($"{request}"),
        };
        return await _cluster.Http.SendAsync(call, HttpCompletionOption.ResponseHeadersRead, Cancel);
    }
}
