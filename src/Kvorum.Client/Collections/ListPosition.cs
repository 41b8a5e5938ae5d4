namespace Kvorum.Client;

/// <summary>The position of an item in a <see cref="DistributedList{T}"/>. Later items have higher positions.</summary>
/// <param name="Revision">The store's revision at which the item was appended.</param>
/// <param name="Index">The zero-based index among the items that were appended together.</param>
public readonly record struct ListPosition(long Revision, int Index) : IComparable<ListPosition>
{
    public static bool operator <(ListPosition left, ListPosition right) => left.CompareTo(right) < 0;

    public static bool operator >(ListPosition left, ListPosition right) => left.CompareTo(right) > 0;

    public static bool operator <=(ListPosition left, ListPosition right) => left.CompareTo(right) <= 0;

    public static bool operator >=(ListPosition left, ListPosition right) => left.CompareTo(right) >= 0;

    public int CompareTo(ListPosition other) =>
        Revision != other.Revision ? Revision.CompareTo(other.Revision) : Index.CompareTo(other.Index);
}

/// <summary>An item of a <see cref="DistributedList{T}"/>.</summary>
/// <param name="Key">The key that holds it.</param>
public sealed record ListItem<T>(T Value, ListPosition Position, Bytes Key);
