using System.Globalization;
using System.Text.Json;
using Kvorum.Kv;
using Kvorum.Node;
using Kvorum.Server.Auth;
using Kvorum.Server.Http;
using Kvorum.Server.Load;
using Kvorum.Server.Requests;
using Kvorum.Server.Settings;
using Microsoft.AspNetCore.Http;

namespace Kvorum.Server.Api.Rest;

/// <summary>Lists the keys under a prefix, in pages that all use the same revision: <c>GET /v1/kv</c>.</summary>
/// <remarks>
/// A page reads the keys first, and then their values one by one until it reaches its size limit. This bounds the
/// copied bytes however large the values are. The values are read locally, which is safe because the data at a revision
/// never changes, and reading the keys has shown that this node has that revision.
/// </remarks>
internal static class ListRoute
{
    private const QueryFields Fields = QueryFields.Consistency | QueryFields.At | QueryFields.Prefix | QueryFields.Limit
        | QueryFields.Sort | QueryFields.KeysOnly | QueryFields.CountOnly | QueryFields.Cursor
        | QueryFields.Delimiter | QueryFields.From;

    public static RestRoute[] Routes() => [new(Verbs.Read, "/v1/kv", Access.User, GetAsync)];

    private static async Task GetAsync(HttpContext http, RequestTarget target)
    {
        var options = QueryOptions.Parse(target.Query, Fields);
        ClientRequest.Of(http).IsListing = true;
        var cursor = CursorOf(options);
        var query = QueryOf(options, cursor);
        if (options.Delimiter.Length > 0)
        {
            await GetFoldersAsync(http, options, query).ConfigureAwait(false);
            return;
        }

        var found = await ClientRequest.Of(http).ReadAsync(query, options.Consistency, copies: 2)
            .ConfigureAwait(false);
        ProblemWriter.Check(found.Status, found.Revision, found.CompactedRevision);

        var revision = query.AtRevision > 0 ? query.AtRevision : found.Revision;
        var count = cursor?.Count ?? found.Count;
        using var body = new ResponseBuffer(RequestMemory.Of(http));
        using (var json = body.OpenJson())
        {
            json.WriteStartObject();
            json.WriteNumber("revision"u8, revision);
            json.WriteNumber("count"u8, count);
            if (!options.CountOnly)
            {
                json.WriteStartArray("items"u8);
                var skipped = IsByKey(options) ? 0 : cursor?.Passed ?? 0;
                var end = await WriteItemsAsync(http, json, found.Rows, skipped, revision, options)
                    .ConfigureAwait(false);
                json.WriteEndArray();
                WriteNext(json, found, skipped, end, revision, count, options);
            }

            json.WriteEndObject();
        }

        await SendAsync(http, body, revision).ConfigureAwait(false);
    }

    /// <summary>Lists one level of keys and folders, without reading all keys inside the folders.</summary>
    private static async Task GetFoldersAsync(HttpContext http, QueryOptions options, RangeQuery query)
    {
        var level = new KeyLevel(ClientRequest.Of(http), options.Prefix.Length, options.Delimiter);
        var (items, revision, hasMore) = await level.ReadAsync(query, options.Consistency)
            .ConfigureAwait(false);
        var itemBytes = items.Sum(item => MemoryCosts.RowBytes + (2L * item.Name.Length));
        await RequestMemory.Of(http).Response
            .GrowAsync(itemBytes, itemBytes + MemoryCosts.WaiterBytes, http.RequestAborted).ConfigureAwait(false);
        using var body = new ResponseBuffer(RequestMemory.Of(http));
        using (var json = body.OpenJson())
        {
            json.WriteStartObject();
            json.WriteNumber("revision"u8, revision);
            json.WriteStartArray("items"u8);
            var bytes = 0L;
            var written = 0;
            while (written < items.Count && HasSpace(http, json, bytes))
            {
                var item = items[written++];
                if (item.Row is { } row)
                {
                    row = options.KeysOnly ? row : await WithValueAsync(http, row, revision).ConfigureAwait(false);
                    bytes += await AddItemAsync(http, json, row, items.Count - written, options).ConfigureAwait(false);
                    continue;
                }

                json.WriteStartObject();
                KeyText.Write(json, "folder", "folderEncoding", item.Name);
                json.WriteNumber("count"u8, item.Count);
                json.WriteEndObject();
                bytes += item.Name.Length;
            }

            json.WriteEndArray();
            json.WriteString("next"u8, hasMore || written < items.Count
                ? new PageCursor(revision, 0, 0, PageCursor.DigestOf(options), items[written - 1].Name).Encode()
                : null);
            json.WriteEndObject();
        }

        await SendAsync(http, body, revision).ConfigureAwait(false);
    }

    private static async Task<KeyValue> WithValueAsync(HttpContext http, KeyValue row, long revision)
    {
        var read = await ReadRowAsync(http, row.Key, revision).ConfigureAwait(false);
        ProblemWriter.Check(read.Status, read.Revision, read.CompactedRevision);
        return read.Rows[0];
    }

    /// <summary>
    /// Reserves memory for a row, and then writes the row. The reservation comes first because a write to the response
    /// buffer cannot wait for memory. If memory is not available at once, this method waits until it can reserve the
    /// estimated size of the entire page.
    /// </summary>
    /// <returns>The size of the key and its value in bytes.</returns>
    private static async ValueTask<int> AddItemAsync(
        HttpContext http, Utf8JsonWriter json, KeyValue row, int rowsLeft, QueryOptions options)
    {
        var memory = RequestMemory.Of(http);
        var rowBytes = row.Key.Length + row.Value.Length;
        var heldBytes = json.BytesCommitted + json.BytesPending + rowBytes;

        // Reserve extra, because the JSON writer grows its buffer in steps, and base64 or escaping makes a row longer.
        var neededBytes = heldBytes + rowBytes + (2 * MemoryCosts.IncludedBytes);
        if (heldBytes > MemoryCosts.IncludedBytes / 2 && !memory.Response.TryGrow(neededBytes))
        {
            var restBytes = Math.Min((long)rowsLeft * (rowBytes + MemoryCosts.RowBytes), RestLimits.PageBytesMax);

            // The memory reserved so far is at least the size of the keys that were listed.
            var keysBytes = memory.Response.Bytes;
            await memory.Response.GrowAsync(
                Math.Min(keysBytes + neededBytes + restBytes, memory.Budget.ReservationBytesMax),
                keysBytes + heldBytes + MemoryCosts.WaiterBytes, http.RequestAborted).ConfigureAwait(false);
        }

        WriteItem(json, row, options.KeysOnly);
        return rowBytes;
    }

    private static async Task SendAsync(HttpContext http, ResponseBuffer body, long revision)
    {
        http.Response.Headers[KeyRoutes.RevisionHeader] = revision.ToString(CultureInfo.InvariantCulture);
        await body.SendAsync(http, StatusCodes.Status200OK, "application/json").ConfigureAwait(false);
    }

    /// <summary>
    /// Whether another item fits in the page. The size of the JSON text is limited as well as the size of the keys and
    /// values, because escaping can make the JSON six times as large.
    /// </summary>
    private static bool HasSpace(HttpContext http, Utf8JsonWriter json, long bytes) =>
        bytes < RestLimits.PageBytesMax && json.BytesCommitted < RequestMemory.Of(http).Budget.BytesMax / 2;

    private static bool IsByKey(in QueryOptions options) => options.SortTarget == SortTarget.Key;

    private static PageCursor? CursorOf(in QueryOptions options)
    {
        if (options.Cursor is not { } text)
        {
            return null;
        }

        var cursor = PageCursor.Decode(text)
            ?? throw new ProblemException(
                Problem.BadQuery,
                $"Query parameter 'cursor': expected the 'next' of a page, found {Problem.Quote(text)}.");
        var isWithinPrefix = !IsByKey(options)
            || (cursor.LastKey.AsSpan().StartsWith(options.Prefix) && cursor.LastKey.Length > 0);
        if (cursor.Digest != PageCursor.DigestOf(options) || !isWithinPrefix)
        {
            throw new ProblemException(
                Problem.BadQuery,
                "Query parameter 'cursor': expected the same 'prefix', 'sort' and 'delimiter' as for the page it came "
                + "from.");
        }

        if (options.At != 0 && options.At != cursor.Revision)
        {
            throw new ProblemException(
                Problem.BadQuery,
                $"Query parameter 'at': expected none or the cursor's revision {cursor.Revision}, found {options.At}.");
        }

        return cursor;
    }

    private static RangeQuery QueryOf(in QueryOptions options, PageCursor? cursor)
    {
        var query = RangeQuery.Prefix(options.Prefix) with
        {
            AtRevision = cursor?.Revision ?? options.At,
            Limit = options.Limit,
            KeysOnly = true,
            // The cursor already holds the total count.
            SkipsCount = cursor is not null && options.Delimiter.Length == 0,
            CountOnly = options.CountOnly,
            SortTarget = options.SortTarget,
            SortOrder = options.IsDescending ? SortOrder.Descend : SortOrder.Ascend,
        };
        var isRising = IsByKey(options) && !options.IsDescending;
        if (!isRising && (options.From.Length > 0 || options.Delimiter.Length > 0))
        {
            throw new ProblemException(
                Problem.BadQuery, "Query parameter 'sort': must be key when 'from' or 'delimiter' is set.");
        }

        if (options is { CountOnly: true, Delimiter.Length: > 0 })
        {
            throw new ProblemException(
                Problem.BadQuery, "Query parameter 'countOnly': cannot be combined with 'delimiter'.");
        }

        if (cursor is null)
        {
            return options.From.AsSpan().SequenceCompareTo(options.Prefix) > 0
                ? query with { Key = options.From }
                : query;
        }

        if (options.Delimiter.Length > 0)
        {
            return query with { Key = KeyLevel.After(cursor.LastKey, options.Prefix.Length, options.Delimiter) };
        }

        if (!IsByKey(options))
        {
            // Only key order can resume at a key. Other orders read from the start and skip the earlier pages.
            var limit = (long)cursor.Passed + options.Limit;
            return limit <= RangeQuery.LimitMax
                ? query with { Limit = limit }
                : throw new ProblemException(
                    Problem.BadQuery,
                    $"Query parameter 'sort': expected at most {RangeQuery.LimitMax} items unless sorting by key.");
        }

        // The next key after K is K followed by a zero byte; a range's end is excluded.
        return options.IsDescending
            ? query with { RangeEnd = cursor.LastKey }
            : query with { Key = (byte[])[.. cursor.LastKey, 0] };
    }

    /// <returns>The index in <paramref name="rows"/> after the last row written.</returns>
    private static async Task<int> WriteItemsAsync(
        HttpContext http,
        Utf8JsonWriter json,
        IReadOnlyList<KeyValue> rows,
        int skipped,
        long revision,
        QueryOptions options)
    {
        var bytes = 0L;
        var index = skipped;
        while (index < rows.Count && HasSpace(http, json, bytes))
        {
            var row = rows[index];
            if (!options.KeysOnly)
            {
                var read = await ReadRowAsync(http, row.Key, revision).ConfigureAwait(false);
                if (read.Status is not CommandStatus.Ok && index > skipped)
                {
                    // The revision was compacted meanwhile. Return the rows read so far; the request for the next page
                    // gets the error.
                    break;
                }

                ProblemWriter.Check(read.Status, read.Revision, read.CompactedRevision);
                row = read.Rows[0];
            }

            index++;
            bytes += await AddItemAsync(http, json, row, rows.Count - index, options).ConfigureAwait(false);
        }

        return index;
    }

    private static Task<RangeResult> ReadRowAsync(HttpContext http, byte[] key, long revision) =>
        ClientRequest.Of(http).ReadStepAsync(
            new RangeQuery(key, default) { AtRevision = revision }, Consistency.Local);

    public static void WriteItem(Utf8JsonWriter json, KeyValue row, bool keysOnly)
    {
        json.WriteStartObject();
        KeyText.Write(json, "key", "keyEncoding", row.Key);
        if (!keysOnly)
        {
            KeyText.Write(json, "value", "valueEncoding", row.Value);
        }

        json.WriteNumber("createRevision"u8, row.CreateRevision);
        json.WriteNumber("modRevision"u8, row.ModRevision);
        json.WriteNumber("version"u8, row.Version);
        if (row.Lease != 0)
        {
            json.WriteString("lease"u8, $"{row.Lease:x}");
        }

        json.WriteEndObject();
    }

    private static void WriteNext(
        Utf8JsonWriter json,
        RangeResult found,
        int skipped,
        int end,
        long revision,
        long count,
        in QueryOptions options)
    {
        if (end == skipped && found.HasMore)
        {
            throw new ProblemException(
                Problem.TooLarge,
                "Query parameter 'sort': the keys up to this page are too large to sort; sort by key, or use a longer "
                + "prefix.");
        }

        if (!found.HasMore && end >= found.Rows.Count)
        {
            json.WriteNull("next"u8);
            return;
        }

        var isByKey = IsByKey(options);
        var next = new PageCursor(
            revision, count, isByKey ? 0 : end, PageCursor.DigestOf(options), isByKey ? found.Rows[end - 1].Key : []);
        json.WriteString("next"u8, next.Encode());
    }
}
