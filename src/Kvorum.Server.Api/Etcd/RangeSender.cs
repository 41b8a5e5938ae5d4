using System.Buffers;
using System.Buffers.Binary;
using System.Globalization;
using System.IO.Pipelines;
using System.Text.Json;
using Google.Protobuf;
using Kvorum.Kv;
using Kvorum.Protocol.Grpc;
using Kvorum.Server.Api.Etcd.Json;
using Kvorum.Server.Api.Grpc;
using Kvorum.Server.Load;
using Kvorum.Server.Requests;
using Kvorum.Server.Settings;
using Microsoft.AspNetCore.Http;
using V3 = Kvorum.Protocol.Etcd;

namespace Kvorum.Server.Api.Etcd;

/// <summary>
/// Streams the rows of a range to the client in key order as they are read, so that memory use does not grow with the
/// size of the range. A gRPC message begins with its length, so a first pass adds up the rows' sizes, without reading
/// their values.
/// </summary>
internal sealed class RangeSender(
    HttpContext http, GrpcCall call, MethodCounters? counters, RangeQuery query, RangeReader reader)
{
    /// <summary>The bytes written between two flushes, and the size of a <c>RangeStream</c> message.</summary>
    private const int StepBytes = 256 << 10;

    private const int ChunkRowsMax = 8_192;

    /// <summary>gRPC's message size limit, minus space for the fields other than the rows.</summary>
    private const long MessageBytesMax = int.MaxValue - 1_024;

    /// <summary>
    /// The maximum size of one page of a paginated scan. It lets a client with 256 MiB of memory hold several pages,
    /// both encoded and decoded.
    /// </summary>
    private const long ScanPageBytesMax = 16 << 20;

    /// <summary>
    /// The limit on the total size of the rows in one page. It is slightly below a power of two, so that the whole
    /// message, with its other fields, still fits in that size. Clients round their receive buffer up to a power of
    /// two.
    /// </summary>
    private const long PageBytesMax = RangeQuery.AnswerBytesMax - 1_024;

    private const byte RangeResponseTag = 0x0A;

    /// <summary>
    /// Sends the range as one message. If it does not fit, a query with a limit gets a shorter page, and a query
    /// without one fails.
    /// </summary>
    public async Task SendWholeAsync(V3.ResponseHeader header)
    {
        // Send an etcd client every row that it asks for. Limit the message size only for Kvorum's own clients, which
        // can fetch the rest after a short page.
        var size = call.IsKvorumClient
            ? new Size(query.KeysOnly, PageBytesOf(query), RangeQuery.LimitMax, RangeQuery.AnswerBytesMax)
            : new Size(query.KeysOnly, MessageBytesMax);
        (var end, size) = await MeasureAsync(reader.Start, size).ConfigureAwait(false);
        if (!end.IsDone && query.Limit <= 0)
        {
            throw new GrpcException(
                GrpcStatusCode.ResourceExhausted,
                $"kvorum: the response would exceed {(size.IsPage ? "1,000,000 rows or 64 MiB" : "gRPC's 2 GiB")}; "
                + "read it in pages with a limit, or as a stream");
        }

        await SendAsync(reader.Start, size, SummaryOf(end, header), isChunk: false).ConfigureAwait(false);
    }

    /// <summary>Sends the range as <c>RangeStream</c> messages. Only the last has the header and the count.</summary>
    public async Task SendChunksAsync(V3.ResponseHeader header)
    {
        for (var cursor = reader.Start; !cursor.IsDone;)
        {
            reader.LimitHold();
            await call.Caller.RequireAsync(AccessRequirement.Read(query.Key, query.RangeEnd)).ConfigureAwait(false);

            // Keep each message small enough to be written with one flush. A slow client then blocks the sender only
            // between messages, where it is still possible to send an error status.
            var size = new Size(query.KeysOnly, StepBytes, ChunkRowsMax) { EndsAtLargeValue = true };
            (var end, size) = await MeasureAsync(cursor, size).ConfigureAwait(false);
            await SendAsync(cursor, size, end.IsDone ? SummaryOf(end, header) : new(), isChunk: true)
                .ConfigureAwait(false);
            cursor = end;
        }
    }

    /// <summary>Chooses the size limit of a response to Kvorum's client.</summary>
    private static long PageBytesOf(RangeQuery query) => query switch
    {
        { SkipsCount: true } => ScanPageBytesMax,
        { Limit: > 0 } => PageBytesMax,
        _ => MessageBytesMax,
    };

    private V3.RangeResponse SummaryOf(in RangeCursor end, V3.ResponseHeader header) =>
        new() { Header = header, More = end.HasMore || !end.IsDone, Count = reader.Count(end) };

    private async ValueTask<(RangeCursor End, Size Size)> MeasureAsync(RangeCursor cursor, Size size)
    {
        reader.Read(ref cursor, ref size);
        while (!cursor.IsDone && !size.IsFull)
        {
            await Task.Yield();
            call.Cancel.ThrowIfCancellationRequested();
            reader.Read(ref cursor, ref size);
        }

        return (cursor, size);
    }

    private async ValueTask SendAsync(RangeCursor cursor, Size size, V3.RangeResponse summary, bool isChunk)
    {
        var rowBytes = size.Bytes + (call.IsJson ? size.Rows * MemoryCosts.RowBytes : 0);
        await call.ReserveResultAsync(Math.Min(rowBytes, StepBytes + size.LargestRowBytes)).ConfigureAwait(false);
        using var deadline = call.Memory.BeginSending();
        counters?.CountSent(size.Bytes + summary.CalculateSize());
        try
        {
            if (call.IsJson)
            {
                await WriteJsonAsync(cursor, size, summary, deadline).ConfigureAwait(false);
            }
            else
            {
                await WriteFrameAsync(cursor, size, summary, isChunk, deadline).ConfigureAwait(false);
            }
        }
        catch when (!call.IsJson || http.Response.HasStarted)
        {
            call.Abort(); // Abort the call, because an error status cannot follow a partly written message.
            throw;
        }
    }

    private async ValueTask WriteFrameAsync(
        RangeCursor cursor, Size size, V3.RangeResponse summary, bool isChunk, TransferDeadline? deadline)
    {
        var output = http.Response.BodyWriter;
        WriteFrameStart(output, summary, (int)size.Bytes, isChunk);
        for (var left = size.Rows; left > 0;)
        {
            var step = new FrameStep(output, query.KeysOnly, left);
            reader.Read(ref cursor, ref step);
            left = step.RowsLeft;
            // A small response is flushed together with the trailers.
            if (left > 0 || size.Bytes > MemoryCosts.IncludedBytes)
            {
                await WriteAsync(default, step.Bytes, deadline).ConfigureAwait(false);
            }

            for (var value = step.LargeValue; !value.IsEmpty;)
            {
                var slice = value[..Math.Min(value.Length, ServerLimits.SliceBytes)];
                value = value[slice.Length..];
                await WriteAsync(slice, slice.Length, deadline).ConfigureAwait(false);
            }
        }

        output.Write(new V3.RangeResponse(summary) { Header = null }.ToByteArray());
    }

    /// <summary>
    /// Writes the gRPC frame header and the etcd response header. The caller then appends the encoded rows, which is
    /// valid because a protobuf message is just the concatenation of its fields.
    /// </summary>
    private static void WriteFrameStart(PipeWriter output, V3.RangeResponse summary, int rowBytes, bool isChunk)
    {
        var content = summary.CalculateSize() + rowBytes;
        var length = isChunk ? RangeEncoding.FieldSize(content) : content;
        var header = new V3.RangeResponse { Header = summary.Header };
        var headerAt = GrpcFraming.HeaderBytes + length - content;
        var startBytes = headerAt + header.CalculateSize();
        var start = output.GetSpan(startBytes);
        start[0] = 0;
        BinaryPrimitives.WriteInt32BigEndian(start[1..], length);
        RangeEncoding.Write(start[GrpcFraming.HeaderBytes..], RangeResponseTag, isChunk ? content : 0);
        header.WriteTo(start[headerAt..startBytes]);
        output.Advance(startBytes);
    }

    private async ValueTask WriteJsonAsync(
        RangeCursor cursor, Size size, V3.RangeResponse summary, TransferDeadline? deadline)
    {
        var text = new ArrayBufferWriter<byte>();
        using var json = new Utf8JsonWriter(text, JsonPipe.WriterOptions);
        json.WriteStartObject();
        json.WritePropertyName("header"u8);
        MessageJsonWriter.Write(json, summary.Header);
        if (size.Rows > 0)
        {
            json.WriteStartArray("kvs"u8);
            foreach (var pending in Rows(cursor, size.Rows).SelectMany(row => MessageJsonWriter.WriteInSteps(json, row)
                .Append(0)))
            {
                if (text.WrittenCount + Math.Max(pending, json.BytesPending) >= ServerLimits.SliceBytes)
                {
                    await FlushAsync().ConfigureAwait(false);
                }
            }

            json.WriteEndArray();
        }

        if (summary.More)
        {
            json.WriteBoolean("more"u8, true);
        }

        if (summary.Count > 0)
        {
            json.WriteString("count"u8, summary.Count.ToString(CultureInfo.InvariantCulture));
        }

        json.WriteEndObject();
        await FlushAsync().ConfigureAwait(false);

        async ValueTask FlushAsync()
        {
            await json.FlushAsync(call.Cancel).ConfigureAwait(false);
            await WriteAsync(text.WrittenMemory, text.WrittenCount, deadline).ConfigureAwait(false);
            text.ResetWrittenCount();
        }
    }

    private IEnumerable<V3.KeyValue> Rows(RangeCursor cursor, long count)
    {
        while (count > 0)
        {
            var step = new MessageStep(query.KeysOnly, count);
            reader.Read(ref cursor, ref step);
            count -= step.Rows.Count;
            foreach (var row in step.Rows)
            {
                yield return row;
            }
        }
    }

    /// <summary>Writes the given bytes, if any, and flushes. Waits while the client is not reading.</summary>
    private async ValueTask WriteAsync(ReadOnlyMemory<byte> bytes, int unflushed, TransferDeadline? deadline)
    {
        reader.LimitHold();
        deadline?.Extend(unflushed);
        var flushed = bytes.IsEmpty
            ? await http.Response.BodyWriter.FlushAsync(call.Cancel).ConfigureAwait(false)
            : await JsonPipe.WriteAsync(http, bytes, call.Cancel).ConfigureAwait(false);
        if (flushed.IsCompleted)
        {
            throw new OperationCanceledException("The client stopped reading.");
        }
    }

    /// <summary>Counts and measures the rows that fit in one message. The first row is always included.</summary>
    private struct Size(bool isKeysOnly, long bytesMax, long rowsMax = long.MaxValue, long dataBytesMax = long.MaxValue)
        : IRowVisitor
    {
        public long Rows;
        public long Bytes;
        public int LargestRowBytes;
        public bool IsFull;
        public bool EndsAtLargeValue;
        private long _dataBytes;

        public readonly bool IsPage => rowsMax < long.MaxValue;

        public bool Visit(in Row row)
        {
            var valueLength = isKeysOnly ? 0 : row.ValueLength;
            var bytes = RangeEncoding.SizeOf(row, valueLength);
            _dataBytes += row.Key.Length + valueLength;
            IsFull = Rows > 0 && (Bytes + bytes > bytesMax || Rows == rowsMax || _dataBytes > dataBytesMax
                || (EndsAtLargeValue && LargestRowBytes > ServerLimits.SliceBytes));
            if (!IsFull)
            {
                Rows++;
                Bytes += bytes;
                LargestRowBytes = Math.Max(LargestRowBytes, bytes);
            }

            return !IsFull;
        }
    }

    /// <summary>
    /// Encodes about <c>StepBytes</c> of rows, the amount written between two flushes. Stops early at a large value,
    /// which it leaves in <c>LargeValue</c> for the caller to send.
    /// </summary>
    private struct FrameStep(IBufferWriter<byte> output, bool isKeysOnly, long rows) : IRowVisitor
    {
        public long RowsLeft = rows;
        public int Bytes;
        public ReadOnlyMemory<byte> LargeValue;

        public bool Visit(in Row row)
        {
            if (RowsLeft == 0 || Bytes >= StepBytes || !LargeValue.IsEmpty)
            {
                return false;
            }

            var length = isKeysOnly ? 0 : row.ValueLength;
            LargeValue = RangeEncoding.Write(output, row, length);
            RowsLeft--;
            Bytes += RangeEncoding.SizeOf(row, length) - LargeValue.Length;
            return true;
        }
    }

    /// <summary>Copies about <c>StepBytes</c> of rows into protobuf message objects.</summary>
    private struct MessageStep(bool isKeysOnly, long rowsMax) : IRowVisitor
    {
        public readonly List<V3.KeyValue> Rows = [];
        private long _bytes;

        public bool Visit(in Row row)
        {
            if (Rows.Count == rowsMax || _bytes >= StepBytes)
            {
                return false;
            }

            var header = row.Header;
            var value = isKeysOnly ? [] : row.CopyValue();
            Rows.Add(EtcdMapping.ToPb(new KeyValue(
                row.Key.ToArray(), value, header.CreateRevision, header.Mod.Main, header.Version, header.Lease)));
            _bytes += row.Key.Length + value.Length + MemoryCosts.RowBytes;
            return true;
        }
    }
}
