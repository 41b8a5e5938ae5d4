using Kvorum.Server.Documents;

namespace Kvorum.Commands.Doctor;

/// <summary>The hashes of several nodes at the same log index or revision, which must be equal.</summary>
/// <param name="At">The log index or revision.</param>
/// <param name="Hashes">Each node's hash, sorted by node name.</param>
internal sealed record HashComparison(long At, IReadOnlyList<(string Node, string Hash)> Hashes)
{
    public bool IsEqual => Hashes.Select(one => one.Hash).Distinct().Count() <= 1;

    /// <summary>Describes which nodes differ. Call it only if <see cref="IsEqual"/> is false.</summary>
    public string Difference()
    {
        var groups = Hashes.GroupBy(one => one.Hash).OrderByDescending(group => group.Count()).ToArray();
        var most = groups[0].Count();
        return groups.Count(group => group.Count() == most) > 1
            ? $"{string.Join(" and ", groups.Select(Names))} differ, with no majority"
            : $"{string.Join(", ", groups.Skip(1).Select(Names))} "
                + $"{(Hashes.Count - most == 1 ? "differs" : "differ")} from {Names(groups[0])}";
    }

    private static string Names(IEnumerable<(string Node, string Hash)> nodes) =>
        string.Join(", ", nodes.Select(one => one.Node));
}

/// <summary>
/// Collects the state hashes that nodes report, by log index. Under load, nodes are rarely at the same index at once,
/// so all reports are kept until one index has a hash from every node.
/// </summary>
internal sealed class StateHashes(IReadOnlyList<string> nodes)
{
    private readonly SortedDictionary<long, SortedDictionary<string, string>> _reported = [];

    public void Add(string node, ulong index, string hash)
    {
        if (!_reported.TryGetValue((long)index, out var hashes))
        {
            hashes = new SortedDictionary<string, string>(StringComparer.Ordinal);
            _reported.Add((long)index, hashes);
        }

        hashes[node] = hash;
    }

    /// <summary>
    /// Compares the earlier hashes that the nodes remember. Equal ones say nothing about the present state.
    /// </summary>
    /// <returns>Null unless they differ.</returns>
    public static HashComparison? EarlierDifference(IReadOnlyList<NodeReport> reports)
    {
        var hashes = new StateHashes([.. reports.Select(report => report.Name)]);
        foreach (var report in reports)
        {
            foreach (var (index, hash) in report.StateHashes?.ToArray() ?? [])
            {
                hashes.Add(report.Name, index, hash);
            }
        }

        return hashes._reported.Select(at => ComparisonAt(at.Key, at.Value)).Where(one => !one.IsEqual)
            .MaxBy(one => one.Hashes.Count);
    }

    /// <summary>
    /// Returns the hashes at the first log index where they differ. If they never differ, returns the hashes at the
    /// newest index that all nodes have reported, or null if there is no such index.
    /// </summary>
    public HashComparison? Compare()
    {
        HashComparison? common = null;
        foreach (var (index, hashes) in _reported)
        {
            var comparison = ComparisonAt(index, hashes);
            if (!comparison.IsEqual)
            {
                return comparison;
            }

            common = hashes.Count == nodes.Count ? comparison : common;
        }

        return common;
    }

    private static HashComparison ComparisonAt(long index, SortedDictionary<string, string> hashes) =>
        new(index, [.. hashes.Select(one => (one.Key, one.Value))]);
}
