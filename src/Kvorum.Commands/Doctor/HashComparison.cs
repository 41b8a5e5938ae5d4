namespace Kvorum.Commands.Doctor;

/// <summary>Hashes of several nodes that belong to one point, so that they must be equal.</summary>
/// <param name="At">The log index or revision.</param>
/// <param name="Hashes">By node, in the order of names.</param>
internal sealed record HashComparison(long At, IReadOnlyList<(string Node, string Hash)> Hashes)
{
    public bool IsEqual => Hashes.Select(one => one.Hash).Distinct().Count() <= 1;

    /// <summary>Who differs, in words; only when somebody does.</summary>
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
/// What nodes told of their state, each at the index it had then. While much is written two nodes seldom stand at the
/// same one, so all that was told is kept until an index is found that all have named.
/// </summary>
internal sealed class StateHashes(IReadOnlyList<string> nodes)
{
    private readonly SortedDictionary<long, SortedDictionary<string, string>> _told = [];

    public void Add(string node, ulong index, string hash)
    {
        if (!_told.TryGetValue((long)index, out var hashes))
        {
            _told.Add((long)index, hashes = new SortedDictionary<string, string>(StringComparer.Ordinal));
        }

        hashes[node] = hash;
    }

    /// <summary>
    /// The newest index that all nodes have named, or one at which some already differ; null while there is neither.
    /// </summary>
    public HashComparison? Compare()
    {
        HashComparison? common = null;
        foreach (var (index, hashes) in _told)
        {
            var comparison = new HashComparison(index, [.. hashes.Select(one => (one.Key, one.Value))]);
            if (!comparison.IsEqual)
            {
                return comparison;
            }

            common = hashes.Count == nodes.Count ? comparison : common;
        }

        return common;
    }
}
