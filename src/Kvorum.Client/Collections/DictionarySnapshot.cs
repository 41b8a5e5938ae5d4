using System.Collections.Immutable;

namespace Kvorum.Client;

/// <summary>
/// An immutable snapshot of a dictionary at one revision. Successive snapshots share their unchanged entries.
/// </summary>
internal sealed record DictionarySnapshot<TValue>(
    long Revision, ImmutableDictionary<string, StoredValue<TValue>> Values,
    ImmutableDictionary<string, UnreadableValue> Unreadable)
    where TValue : notnull
{
    public static DictionarySnapshot<TValue> Empty { get; } = new(
        0, ImmutableDictionary.Create<string, StoredValue<TValue>>(StringComparer.Ordinal),
        ImmutableDictionary.Create<string, UnreadableValue>(StringComparer.Ordinal));

    /// <summary>
    /// Cancelled when the cluster from which this snapshot was read has been restored from a backup or replaced, so
    /// that <see cref="Revision"/> cannot be compared with its revisions.
    /// </summary>
    public CancellationToken Replaced { get; init; }

    /// <summary>
    /// The last readable value of each key that has since been overwritten with an unreadable one. It is kept to report
    /// the key's removal.
    /// </summary>
    public ImmutableDictionary<string, StoredValue<TValue>> Overwritten { get; init; } =
        ImmutableDictionary.Create<string, StoredValue<TValue>>(StringComparer.Ordinal);

    /// <summary>Returns the changes from an earlier snapshot to this one, in revision order.</summary>
    public List<DictionaryChange<TValue>> Since(DictionarySnapshot<TValue> earlier)
    {
        var changes = new List<DictionaryChange<TValue>>();
        foreach (var (key, now) in Values)
        {
            var before = earlier.Values.GetValueOrDefault(key);
            if (before?.Revision != now.Revision || (earlier.Replaced != Replaced && !before.Value.Equals(now.Value)))
            {
                changes.Add(new DictionaryChange<TValue>(key, now.Value, IsRemoved: false, now.Revision));
            }
        }

        foreach (var (key, before) in earlier.Values.Concat(earlier.Overwritten))
        {
            if (!Values.ContainsKey(key) && !Overwritten.ContainsKey(key))
            {
                changes.Add(new DictionaryChange<TValue>(key, before.Value, IsRemoved: true, Revision));
            }
        }

        changes.Sort(static (left, right) => left.Revision.CompareTo(right.Revision));
        return changes;
    }
}
