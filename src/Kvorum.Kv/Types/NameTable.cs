namespace Kvorum.Kv;

/// <summary>An immutable table sorted by name, which finds an item without allocating a string.</summary>
internal sealed class NameTable<T>(string[] names, T[] items)
    where T : class
{
    public IReadOnlyList<T> Items => items;

    public T? Find(ReadOnlySpan<char> name) => Search(name) is >= 0 and var index ? items[index] : null;

    /// <summary>Adds or replaces an item; null removes it.</summary>
    public NameTable<T> Set(string name, T? item) => Search(name) switch
    {
        < 0 and var gap => item is null ? this : new(Splice(names, ~gap, 0, name), Splice(items, ~gap, 0, item)),
        var index when item is not null => new(names, Splice(items, index, 1, item)),
        var index => new(Splice(names, index, 1), Splice(items, index, 1)),
    };

    public NameTable<T> Map(Func<T, T> replace) => new(names, [.. items.Select(replace)]);

    private static TItem[] Splice<TItem>(TItem[] source, int index, int removed, params ReadOnlySpan<TItem> added) =>
        [.. source.AsSpan(0, index), .. added, .. source.AsSpan(index + removed)];

    private int Search(ReadOnlySpan<char> name)
    {
        var low = 0;
        var high = names.Length;
        while (low < high)
        {
            var middle = (low + high) / 2;
            var order = NameOrder.Of(name, names[middle]);
            if (order == 0)
            {
                return middle;
            }

            if (order < 0)
            {
                high = middle;
            }
            else
            {
                low = middle + 1;
            }
        }

        return ~low;
    }
}

/// <summary>Orders names by their UTF-8 bytes, as etcd and its database file do.</summary>
internal sealed class NameOrder : IComparer<string>
{
    public static readonly NameOrder Instance = new();

    public static int Of(ReadOnlySpan<char> x, ReadOnlySpan<char> y)
    {
        var common = x.CommonPrefixLength(y);
        return common == x.Length || common == y.Length ? x.Length - y.Length : Rank(x[common]) - Rank(y[common]);
    }

    public int Compare(string? x, string? y) => Of(x, y);

    private static int Rank(char unit) => char.IsSurrogate(unit) ? unit + char.MaxValue : unit;
}
