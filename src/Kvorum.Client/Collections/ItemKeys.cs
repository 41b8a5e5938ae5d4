using System.Buffers;
using System.Globalization;

namespace Kvorum.Client;

/// <summary>
/// Gives each list item a unique key, so that concurrent appends never conflict. Items are ordered by create revision,
/// and those of one append by an index at the end of the key.
/// </summary>
internal static class ItemKeys
{
    /// <summary>The maximum number of items in one transaction.</summary>
    public const int AppendMax = 128;

    private const int IndexDigits = 4;

    private static readonly SearchValues<byte> Digits = SearchValues.Create("0123456789abcdef"u8);

    /// <summary>
    /// Whether the key is the folder followed by an id of 36 hexadecimal digits. Every release has given the items of
    /// lists and queues such keys, so any other key under the folder belongs to something else.
    /// </summary>
    public static bool IsIn(ReadOnlySpan<byte> folder, ReadOnlySpan<byte> key) =>
        key.Length == folder.Length + QueueId.Length && key.StartsWith(folder)
        && !key[folder.Length..].ContainsAnyExcept(Digits);

    /// <summary>The range of a folder's ids, from the one that begins with <paramref name="first"/>.</summary>
    public static KeyRange RangeOf(Bytes folder, string first = "0") =>
        KeyRange.Between(QueueKeys.Join(folder, first), QueueKeys.Join(folder, "g"));

    /// <exception cref="ArgumentOutOfRangeException">There are no items, or too many for one transaction.</exception>
    public static Transaction Append(string prefix, IReadOnlyList<Bytes> values)
    {
        ArgumentOutOfRangeException.ThrowIfZero(values.Count, "items");
        ArgumentOutOfRangeException.ThrowIfGreaterThan(values.Count, AppendMax, "items");
        var unique = Guid.NewGuid().ToString("N");
        return new Transaction().Then([.. values.Select((value, index) =>
            Step.Put(string.Create(CultureInfo.InvariantCulture, $"{prefix}{unique}{index:x4}"), value))]);
    }

    /// <summary>Returns an item's position. A key that does not end with an index gets index 0.</summary>
    public static ListPosition PositionOf(KeyValue item)
    {
        var key = item.Key.Span;
        var digits = key[Math.Max(0, key.Length - IndexDigits)..];
        return new ListPosition(
            item.CreateRevision,
            int.TryParse(digits, NumberStyles.AllowHexSpecifier, CultureInfo.InvariantCulture, out var index)
                ? index
                : 0);
    }
}
