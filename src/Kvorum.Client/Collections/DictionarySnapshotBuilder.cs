using System.Collections.Immutable;

namespace Kvorum.Client;

/// <summary>Builds a dictionary's next snapshot, and records the changes that lead to it.</summary>
internal sealed class DictionarySnapshotBuilder<TValue>(
    DictionarySnapshot<TValue> before, DictionaryCodec<TValue> codec)
    where TValue : notnull
{
    private readonly ImmutableDictionary<string, StoredValue<TValue>>.Builder _values = before.Values.ToBuilder();
    private readonly ImmutableDictionary<string, UnreadableValue>.Builder _unreadable = before.Unreadable.ToBuilder();

    public List<DictionaryChange<TValue>> Changes { get; } = [];

    /// <summary>The values that this update could not deserialize.</summary>
    public List<UnreadableValue> Problems { get; } = [];

    public void Put(KeyValue found)
    {
        var key = codec.NameOf(found.Key, out var isForeign);
        Exception? problem = null;
        if (!isForeign && codec.TryDecode(found, out problem) is { } value)
        {
            _unreadable.Remove(key);
            _values[key] = value;
            Record(new DictionaryChange<TValue>(key, value.Value, IsRemoved: false, found.ModRevision));
            return;
        }

        Remove(key, found.ModRevision);
        var reason = problem?.Message ?? "the key is empty or not valid UTF-8";
        _unreadable[key] = new UnreadableValue(found.Key, found.ModRevision, reason);
        Problems.Add(_unreadable[key]);
    }

    public void Apply(KeyChange change)
    {
        if (change.IsDelete)
        {
            Remove(codec.NameOf(change.Key, out _), change.Revision);
        }
        else
        {
            Put(change.Current);
        }
    }

    public DictionarySnapshot<TValue> ToSnapshot(long revision) =>
        new(revision, _values.ToImmutable(), _unreadable.ToImmutable()) { Replaced = before.Replaced };

    private void Remove(string key, long revision)
    {
        _unreadable.Remove(key);
        if (_values.TryGetValue(key, out var last))
        {
            _values.Remove(key);
            Record(new DictionaryChange<TValue>(key, last.Value, IsRemoved: true, revision));
        }
    }

    /// <summary>
    /// Records a change, except during a full load, whose changes are not needed and may be numerous.
    /// </summary>
    private void Record(DictionaryChange<TValue> change)
    {
        if (before.Revision > 0)
        {
            Changes.Add(change);
        }
    }
}
