using Kvorum.Kv;
using Kvorum.Node;

namespace Kvorum.Server.Rest;

/// <summary>
/// What stands directly under a prefix: keys, and one folder for all keys that go on with the same part up to a
/// delimiter. A folder is jumped over and not read, so that a page costs what it shows.
/// </summary>
/// <param name="prefixBytes">Delimiters within these do not count.</param>
internal sealed class KeyLevel(ClientRequest request, int prefixBytes, byte[] delimiter)
{
    /// <summary>Rows read at a time where folders are expected: all behind the first one are read in vain.</summary>
    private const int StepMin = 8;

    /// <param name="Row">Null for a folder.</param>
    /// <param name="Count">Keys in the folder, at most <see cref="RestLimits.FolderKeysMax"/>.</param>
    public readonly record struct Item(byte[] Name, KeyValue? Row, long Count);

    /// <summary>Where to go on behind a key or a folder.</summary>
    public static ReadOnlyMemory<byte> After(byte[] name, int prefixBytes, byte[] delimiter) =>
        FolderOf(name, prefixBytes, delimiter) is { } folder
            ? RangeQuery.Prefix(folder).RangeEnd
            : (byte[])[.. name, 0];

    /// <param name="query">The range and the most items.</param>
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

            // This node has answered at this revision: it has it, and needs to ask nobody about it again.
            (query, consistency) = (query with { AtRevision = revision }, Consistency.Local);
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
                return (items, revision, false); // Nothing comes after a folder of 0xff bytes alone.
            }

            query = query with { Key = next };
            step = folder is null ? (int)Math.Min(2L * step, limit) : StepMin;
        }
    }

    /// <summary>Null when the key has no further part.</summary>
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
