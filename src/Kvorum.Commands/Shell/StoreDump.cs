using Kvorum.Client;

namespace Kvorum.Commands.Shell;

/// <summary>The keys that one node returned from a local read.</summary>
/// <param name="Page">Null if the read failed.</param>
/// <param name="Problem">The reason for the failure.</param>
internal sealed record NodeCopy(string Node, KeyPage? Page, string? Problem = null);

/// <summary>One key and its value on each node.</summary>
/// <param name="Values">The value on each node that responded; null where a node lacks the key.</param>
internal sealed record DumpRow(Bytes Key, IReadOnlyList<Bytes?> Values, bool Differs);

/// <summary>A side-by-side comparison of the nodes' local keys, for 'dump'.</summary>
/// <param name="Copies">The copies of the nodes that responded.</param>
/// <param name="HasMore">Whether the limit cut off further keys after the last row.</param>
internal sealed record StoreDump(IReadOnlyList<NodeCopy> Copies, IReadOnlyList<DumpRow> Rows, bool HasMore)
{
    public static StoreDump Of(IEnumerable<NodeCopy> copies)
    {
        NodeCopy[] found = [.. copies.Where(copy => copy.Page is not null)];
        KeyPage[] pages = [.. found.Select(copy => copy.Page).OfType<KeyPage>()];

        // If some nodes returned only a partial page, show keys only up to the lowest last key of those pages. Later
        // keys were not read from every node, so they cannot be compared.
        var cut = pages.Where(page => page is { HasMore: true, Items.Count: > 0 });
        Bytes[] ends = [.. cut.Select(page => page.Items[^1].Key)];
        var values = new SortedDictionary<Bytes, Bytes?[]>();
        for (var node = 0; node < pages.Length; node++)
        {
            foreach (var item in pages[node].Items.Where(item => ends.All(end => item.Key <= end)))
            {
                if (!values.TryGetValue(item.Key, out var row))
                {
                    row = new Bytes?[pages.Length];
                    values.Add(item.Key, row);
                }

                row[node] = item.Value;
            }
        }

        return new StoreDump(
            found,
            [.. values.Select(row => new DumpRow(row.Key, row.Value, row.Value.Distinct().Count() > 1))],
            ends.Length > 0);
    }

    /// <summary>
    /// Returns a sentence that says whether the copies are equal and, if not, whether lag may explain it.
    /// </summary>
    public string Summary()
    {
        var nodes = string.Join(", ", Copies.Select(copy => copy.Node));
        var differing = Rows.Count(row => row.Differs);
        var keys = Rows.Count == 1 ? "1 key" : $"{Rows.Count} keys";
        var what = $"{(HasMore ? "The first " : "")}{keys}";
        if (differing == 0)
        {
            return Rows.Count == 0 ? $"No keys on {nodes}."
                : Copies.Count == 1 ? $"{what} on {nodes}."
                : $"{what}, the same on {nodes}.";
        }

        var revisions = Copies.Select(copy => copy.Page?.Revision ?? 0).ToArray();
        var newest = revisions.Max();
        var behind = Copies.Zip(revisions).Where(copy => copy.Second < newest)
            .Select(copy => $"{copy.First.Node} is {newest - copy.Second} revisions behind");
        return revisions.Min() < newest
            ? $"{what}, {differing} of them not the same: {string.Join(", ", behind)}."
            : $"{what}, {differing} of them not the same although all nodes are at revision {newest}: run 'kvorum "
                + "check consistency'.";
    }
}
