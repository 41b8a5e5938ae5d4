using Kvorum.Kv;
using Kvorum.Node;
using Kvorum.Server.Http;
using Kvorum.Server.Requests;
using Kvorum.Server.Settings;

namespace Kvorum.Server.Api.Rest;

/// <summary>
/// Lists one level below a prefix, like a directory. Keys that are equal up to the next delimiter form one folder. The
/// listing skips over a folder's keys, so the cost of a page depends only on the items it shows.
/// </summary>
/// <param name="prefixBytes">The length of the prefix. Delimiters inside it are ignored.</param>
internal sealed class KeyLevel(ClientRequest request, int prefixBytes, byte[] delimiter)
{
    /// <summary>
    /// The initial number of rows to fetch per read. It is small because when a read reaches a folder, the remaining
    /// rows of that read are discarded.
    /// </summary>
    private const int StepMin = 8;

    /// <summary>An entry of a listing: a key or a folder.</summary>
    /// <param name="Row">The key's row; null for a folder.</param>
    /// <param name="Count">The number of keys in the folder, capped at <see cref="RestLimits.FolderKeysMax"/>.</param>
    public readonly record struct Item(byte[] Name, KeyValue? Row, long Count);

    /// <summary>Returns the key at which the listing continues after a key or folder.</summary>
    public static ReadOnlyMemory<byte> After(byte[] name, int prefixBytes, byte[] delimiter) =>
        FolderOf(name, prefixBytes, delimiter) is { } folder
            ? RangeQuery.Prefix(folder).RangeEnd
            : (byte[])[.. name, 0];

    /// <param name="query">The range to list. Its limit is the maximum number of items.</param>
    /// <exception cref="ProblemException">The revision cannot be read.</exception>
    public async Task<(List<Item> Items, long Revision, bool HasMore)> ReadAsync(
        RangeQuery query, Consistency consistency)
    {
        var items = new List<Item>();
        var limit = query.Limit;
        var step = StepMin;
        var bytes = 0L;
        while (true)
        {
            var found = await request.ReadStepAsync(
                query with { Limit = step, VisitMax = step + 1, KeysOnly = true }, consistency)
                .ConfigureAwait(false);
            ProblemWriter.Check(found.Status, found.Revision, found.CompactedRevision);
            var revision = query.AtRevision > 0 ? query.AtRevision : found.Revision;

            // This node now has the revision, so the remaining reads can be local.
            query = query with { AtRevision = revision };
            consistency = Consistency.Local;
            byte[]? folder = null;
            foreach (var row in found.Rows)
            {
                if (items.Count == limit || bytes >= RestLimits.PageBytesMax)
                {
                    return (items, revision, true);
                }

                folder = FolderOf(row.Key, prefixBytes, delimiter);
                bytes += (folder ?? row.Key).Length;
                if (folder is not null)
                {
                    items.Add(new Item(folder, null, await CountAsync(folder, revision).ConfigureAwait(false)));
                    break;
                }

                items.Add(new Item(row.Key, row, 1));
            }

            if (folder is null && !found.HasMore)
            {
                return (items, revision, false);
            }

            var next = After(items[^1].Name, prefixBytes, delimiter);
            if (next.Span is [0])
            {
                return (items, revision, false); // No key sorts after a folder whose name is all 0xff bytes.
            }

            query = query with { Key = next };
            step = folder is null ? (int)Math.Min(2L * step, limit) : StepMin;
        }
    }

    /// <summary>
    /// Returns the key's folder, which is the key up to and including the first delimiter after the prefix; null if
    /// there is no such delimiter.
    /// </summary>
    private static byte[]? FolderOf(byte[] key, int prefixBytes, byte[] delimiter)
    {
        var at = key.AsSpan(prefixBytes).IndexOf(delimiter);
        return at < 0 ? null : key[..(prefixBytes + at + delimiter.Length)];
    }

    private async Task<long> CountAsync(byte[] folder, long revision)
    {
        var query = RangeQuery.Prefix(folder) with
        {
            AtRevision = revision,
            CountOnly = true,
            VisitMax = RestLimits.FolderKeysMax,
        };
        var found = await request.ReadStepAsync(query, Consistency.Local).ConfigureAwait(false);
        ProblemWriter.Check(found.Status, found.Revision, found.CompactedRevision);
        return found.Count;
    }
}
