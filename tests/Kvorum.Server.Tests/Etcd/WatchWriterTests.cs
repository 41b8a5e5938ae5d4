using System.Buffers;
using Kvorum.Kv;
using Kvorum.Node;
using Kvorum.Protocol.Grpc;
using Kvorum.Server.Api.Etcd;
using Kvorum.Server.Api.Grpc;
using Kvorum.Server.Load;
using Kvorum.Server.Requests;
using Kvorum.Server.Tests.Hosting;
using Microsoft.AspNetCore.Http;
using V3 = Kvorum.Protocol.Etcd;

namespace Kvorum.Server.Tests.Etcd;

/// <summary>Responses that are put together from shared encodings, against those of the protobuf library.</summary>
public sealed class WatchWriterTests : IAsyncLifetime
{
    private readonly TestCluster _cluster = new(nodes: 1);
    private readonly SharedEvents _shared = new(WatchStreamLimits.SharedEventBytesMax);

    private ServerContext Context => _cluster.Servers[0].Context;

    public async ValueTask InitializeAsync()
    {
        await _cluster.StartAsync(_cluster.Options(1));
        using var etcd = new EtcdClient(_cluster.Url(1, "/"));
        await etcd.PutAsync("k", "before");
    }

    public ValueTask DisposeAsync() => _cluster.DisposeAsync();

    [Fact]
    public async Task Watchers_on_many_streams_get_the_librarys_bytes_from_one_encoding()
    {
        int[] sizes = [0, 1, 127, 4_096, SharedEvent.EncodedBytesMax - 100, SharedEvent.EncodedBytesMax, 5];
        var batches = sizes.Select(size => Events(3, size)).ToArray();
        var node = new EtcdNode(Context);
        for (var stream = 0; stream < 3; stream++)
        {
            var expected = new ArrayBufferWriter<byte>();
            var sent = await SendAsync(writer =>
            {
                for (var id = 0; id < 140; id += 13)
                {
                    var watcher = Watcher(id, new() { PrevKv = id % 2 == 0 });
                    foreach (var events in batches)
                    {
                        watcher.Revision++;
                        Add(writer, watcher, events);
                        var response = new V3.WatchResponse { Header = node.Header(watcher.Revision), WatchId = id };
                        response.Events.AddRange(events.Select(change => Expected(change, watcher.WantsPrevious)));
                        GrpcFraming.Write(expected, response);
                    }
                }
            });
            Assert.True(expected.WrittenSpan.SequenceEqual(sent));
        }

        Assert.Equal(2 * 3 * sizes.Length, _shared.Encodings); // With and without the previous value.
    }

    [Fact]
    public async Task Encoded_events_are_fragmented()
    {
        var events = Events(200, 20_000);
        var rest = new ReadOnlySequence<byte>(
            await SendAsync(writer => Add(writer, Watcher(7, new() { Fragment = true }), events)));
        List<V3.WatchResponse> responses = [];
        while (GrpcFraming.TryTake(ref rest, WatchStreamLimits.FragmentBytesMax + 1_024, out var message))
        {
            responses.Add(V3.WatchResponse.Parser.ParseFrom(message));
        }

        Assert.Equal([(7, true), (7, true), (7, false)], responses.Select(one => (one.WatchId, one.Fragment)));
        Assert.Equal(events.Select(change => Expected(change, false)), responses.SelectMany(one => one.Events));
    }

    [Fact]
    public Task A_further_watcher_allocates_only_references() => SendAsync(writer =>
    {
        var (events, watcher) = (Events(100, 256), Watcher(1, new() { PrevKv = true }));
        Add(writer, watcher, events);
        var before = GC.GetAllocatedBytesForCurrentThread();
        Add(writer, watcher, events);
        Assert.InRange(GC.GetAllocatedBytesForCurrentThread() - before, 1, 20 * events.Count);
    });

    [Fact]
    public void The_previous_value_is_read_once_and_the_oldest_encodings_are_dropped()
    {
        var (shared, events, reads) = (new SharedEvents(100_000), Events(100, 2_000), 0);
        var first = shared.Of(events[0], ReadBefore);
        Assert.Same(first, shared.Of(events[0], ReadBefore));
        Assert.Equal(1, reads);

        events.ForEach(change => shared.Of(change, ReadBefore));
        Assert.InRange(shared.Bytes, 90_000, 100_000);
        Assert.NotSame(first, shared.Of(events[0], ReadBefore));

        KeyValue? ReadBefore(ReadOnlyMemory<byte> key, long revision) => events[reads++ % events.Count].Row;
    }

    private static List<KeyEvent> Events(int count, int valueBytes) =>
    [
        .. Enumerable.Range(0, count).Select(i => i == 1
            ? new KeyEvent(new KeyValue([(byte)'k'], [], 0, 3, 0, 0), IsDelete: true)
            : new KeyEvent(
                new KeyValue([(byte)'k'], new Random(i).GetItems("ab"u8, valueBytes), 2, 3, 2, -i), IsDelete: false)),
    ];

    private static V3.Event Expected(KeyEvent change, bool withPrevious) => new()
    {
        Type = change.IsDelete ? V3.Event.Types.EventType.Delete : V3.Event.Types.EventType.Put,
        Kv = EtcdMapping.ToPb(change.Row),
        PrevKv = withPrevious ? EtcdMapping.ToPb(new KeyValue([(byte)'k'], [.. "before"u8], 2, 2, 1, 0)) : null,
    };

    private static void Add(WatchWriter writer, StreamWatcher watcher, List<KeyEvent> events)
    {
        Assert.True(writer.Prepare(watcher, events).Count == events.Count);
        writer.AddPrepared(watcher);
    }

    private StreamWatcher Watcher(long id, V3.WatchCreateRequest create)
    {
        using var unused = Context.Gate.RunningNode.Watch(new WatchOptions(new byte[1], default, 0), _ => { });
        return new StreamWatcher(id, unused, create);
    }

    private async Task<byte[]> SendAsync(Action<WatchWriter> add)
    {
        using var body = new MemoryStream();
        var http = new DefaultHttpContext { Response = { Body = body } };
        using var call = new GrpcCall(http, null, isJson: false, null, Context, MemoryUse.Streams);
        var writer = new WatchWriter(new EtcdNode(Context), _shared, new(new FramePipe(http, call)), call);
        add(writer);
        await writer.FlushAsync(GrpcClient.Cancel);
        Assert.False(call.Memory.HoldsResponse);
        return body.ToArray();
    }
}
