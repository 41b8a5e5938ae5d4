using System.Runtime.InteropServices;
using Google.Protobuf;
using Kvorum.Kv;
using Kvorum.Server.Api.Etcd.Json;
using Kvorum.Server.Api.Grpc;
using Kvorum.Server.Load;
using V3 = Kvorum.Protocol.Etcd;

namespace Kvorum.Server.Api.Etcd;

/// <summary>
/// Writes the responses of one watch stream, and reserves memory for their events until they are sent. A protobuf
/// message is the concatenation of its fields, so a response is put together from fields that are encoded already.
/// </summary>
internal sealed class WatchWriter(
    EtcdNode node, SharedEvents shared, MessageWriter<V3.WatchResponse> responses, GrpcCall call)
{
    /// <summary>
    /// The memory reservation grows by this much at a time, so that most events need not update the shared budget.
    /// </summary>
    private const int ReservationStepBytes = 16 * 1024;

    private static readonly byte[] FragmentField = new V3.WatchResponse { Fragment = true }.ToByteArray();

    private Func<ReadOnlyMemory<byte>, long, KeyValue?>? _readBefore;

    /// <summary>
    /// The encoded header of the latest response, cached until the next flush. Watchers that are served together
    /// usually need the same one.
    /// </summary>
    private (long Revision, byte[]? Field) _header;

    private List<SharedEvent>? _batch;
    private long _unflushedBytes;

    public bool ShouldFlush => _unflushedBytes > WatchStreamLimits.UnflushedBytesMax;

    /// <summary>Adds a response without events.</summary>
    public void Add(V3.WatchResponse response) => responses.Add(response);

    /// <summary>
    /// Selects a prefix of the events, without splitting a revision, and reserves memory for it.
    /// <see cref="AddPrepared"/> then sends those events.
    /// </summary>
    /// <returns>
    /// The number of events and the bytes that they need. The number is 0 if the bytes could not be reserved.
    /// </returns>
    public (int Count, long Bytes) Prepare(StreamWatcher watcher, List<KeyEvent> events)
    {
        _batch ??= [];
        var batch = _batch;
        if (watcher.WantsPrevious)
        {
            _readBefore ??= call.ReadBefore;
        }

        var readBefore = watcher.WantsPrevious ? _readBefore : null;
        var bytes = 0L;
        var previousBytes = 0L;
        var isReserved = true;
        var bytesMax = call.Memory.Budget.ReservationBytesMax;
        for (var i = 0; i < events.Count && bytes <= bytesMax; i++)
        {
            if (previousBytes > WatchStreamLimits.PreviousBytesMax && events[i].Revision != events[i - 1].Revision)
            {
                break;
            }

            var next = shared.Of(events[i], readBefore);
            previousBytes += next.PreviousBytes;
            bytes += CostOf(next);
            isReserved = isReserved && TryReserve(_unflushedBytes + bytes);
            if (isReserved)
            {
                batch.Add(next);
            }
        }

        if (!isReserved)
        {
            batch.Clear();
        }

        _unflushedBytes += isReserved ? bytes : 0;
        return (batch.Count, bytes);
    }

    /// <summary>
    /// Adds the events that <c>Prepare</c> selected to the output, as one watch response or as several fragments of
    /// one.
    /// </summary>
    public void AddPrepared(StreamWatcher watcher)
    {
        var events = CollectionsMarshal.AsSpan(_batch);
        var first = 0;
        var bytes = 0;
        for (var i = 0; watcher.IsFragmented && i < events.Length; i++)
        {
            if (bytes > 0 && bytes + events[i].MessageBytes > WatchStreamLimits.FragmentBytesMax)
            {
                AddEvents(watcher, events[first..i], isFragment: true);
                first = i;
                bytes = 0;
            }

            bytes += events[i].MessageBytes;
        }

        AddEvents(watcher, events[first..], isFragment: false);
        _batch?.Clear();
    }

    public async ValueTask FlushAsync(CancellationToken cancel)
    {
        call.Memory.Response.Shrink(_unflushedBytes);
        _unflushedBytes = 0;
        _header = default;
        _batch = null;
        await responses.FlushAsync(cancel).ConfigureAwait(false);
        call.Memory.ReleaseResponse();
    }

    /// <summary>
    /// Returns the memory to reserve for an event. Although streams share the event, each reserves its full size,
    /// because a slow stream may end up as the only one that keeps the event in memory.
    /// </summary>
    private long CostOf(SharedEvent next)
    {
        var own = (long)next.Change.Bytes;
        var previous = next.PreviousBytes;
        return call.IsJson ? JsonPipe.StreamCopies * (own + previous) : (2 * own) + previous;
    }

    private bool TryReserve(long bytes)
    {
        var reservation = call.Memory.Response;
        return bytes <= Math.Max(MemoryCosts.IncludedBytes, reservation.Bytes)
            || reservation.TryGrow(bytes + ReservationStepBytes) || reservation.TryGrow(bytes);
    }

    private void AddEvents(StreamWatcher watcher, ReadOnlySpan<SharedEvent> events, bool isFragment)
    {
        if (!call.IsJson && Encode(watcher, events, isFragment) is { } fields)
        {
            responses.AddEncoded(fields);
            return;
        }

        var response = new V3.WatchResponse
        {
            Header = node.Header(watcher.Revision),
            WatchId = watcher.Id,
            Fragment = isFragment,
        };
        foreach (var next in events)
        {
            response.Events.Add(next.ToMessage());
        }

        responses.Add(response);
    }

    /// <summary>
    /// Assembles a watch response from protobuf fields that are already encoded. Returns null if one of the events is
    /// so large that its encoding is not cached.
    /// </summary>
    private ReadOnlyMemory<byte>[]? Encode(StreamWatcher watcher, ReadOnlySpan<SharedEvent> events, bool isFragment)
    {
        if (_header.Field is null || _header.Revision != watcher.Revision)
        {
            _header = (watcher.Revision, new V3.WatchResponse { Header = node.Header(watcher.Revision) }.ToByteArray());
        }

        var first = isFragment ? 3 : 2;
        var fields = new ReadOnlyMemory<byte>[first + events.Length];
        fields[0] = _header.Field;
        fields[1] = watcher.IdField;
        if (isFragment)
        {
            fields[2] = FragmentField;
        }

        for (var i = 0; i < events.Length; i++)
        {
            if (events[i].Encoded is not { } encoded)
            {
                return null;
            }

            fields[first + i] = encoded;
        }

        return fields;
    }
}
