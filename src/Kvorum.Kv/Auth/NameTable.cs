using System.Collections.Immutable;

namespace Kvorum.Kv;

/// <summary>An immutable table sorted by name, which finds an item without allocating a string.</summary>
internal sealed class NameTable<T>(ImmutableArray<string> names, ImmutableArray<T> items)
    where T : class
{
    public ImmutableArray<T> Items => items;

    /// <exception cref="InvalidDataException">A name is invalid or occurs twice.</exception>
    public static NameTable<T> Of(IEnumerable<T> source, Func<T, string> nameOf)
    {
        ImmutableArray<T> sorted = [.. source.OrderBy(nameOf, NameOrder.Instance)];
        ImmutableArray<string> keys = [.. sorted.Select(nameOf)];
        var problem = keys.Contains("") || keys.Distinct().Count() < keys.Length
            ? "a name is empty or occurs twice"
            : keys.Select(AuthLimits.CheckName).FirstOrDefault(found => found is not null);
        return problem is null ? new(keys, sorted) : throw new InvalidDataException(problem);
    }

    public T? Find(ReadOnlySpan<char> name) => Search(name) is >= 0 and var index ? items[index] : null;

    /// <summary>Adds or replaces an item; null removes it.</summary>
    public NameTable<T> Set(string name, T? item) => Search(name) switch
    {
        < 0 and var gap => item is null ? this : new(names.Insert(~gap, name), items.Insert(~gap, item)),
        var index when item is not null => new(names, items.SetItem(index, item)),
        var index => new(names.RemoveAt(index), items.RemoveAt(index)),
    };

    public NameTable<T> Map(Func<T, T> replace) => new(names, ImmutableArray.CreateRange(items, replace));

    private int Search(ReadOnlySpan<char> name)
    {
        var (low, high) = (0, names.Length);
        while (low < high)
        {
            var middle = (low + high) / 2;
            var order = NameOrder.Of(name, names[middle]);
            if (order == 0)
            {
                return middle;
            }

            (low, high) = order < 0 ? (low, middle) : (middle + 1, high);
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
