using System.Collections.Immutable;

namespace Kvorum.Client;

/// <summary>Builds a dictionary's next snapshot, and records the changes that lead to it.</summary>
/// <param name="superseded">For a full load, which begins empty, the snapshot that it replaces.</param>
internal sealed class DictionarySnapshotBuilder<TValue>(
    DictionarySnapshot<TValue> before, DictionaryCodec<TValue> codec, DictionarySnapshot<TValue>? superseded = null)
    where TValue : notnull
{
    private readonly ImmutableDictionary<string, StoredValue<TValue>>.Builder _values = before.Values.ToBuilder();
    private readonly ImmutableDictionary<string, UnreadableValue>.Builder _unreadable = before.Unreadable.ToBuilder();
    private readonly ImmutableDictionary<string, StoredValue<TValue>>.Builder _overwritten =
        before.Overwritten.ToBuilder();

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
            _overwritten.Remove(key);
            _values[key] = value;
            Record(new DictionaryChange<TValue>(key, value.Value, IsRemoved: false, found.ModRevision));
            return;
        }

        // The key still exists, and there is no value to report, so this is not recorded as a change.
        if ((_values.GetValueOrDefault(key) ?? superseded?.Values.GetValueOrDefault(key)
            ?? superseded?.Overwritten.GetValueOrDefault(key)) is { } last)
        {
            _overwritten[key] = last;
        }

        _values.Remove(key);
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
        new(revision, _values.ToImmutable(), _unreadable.ToImmutable())
        {
            Replaced = before.Replaced,
            Overwritten = _overwritten.ToImmutable(),
        };

    private void Remove(string key, long revision)
    {
        _unreadable.Remove(key);
        if (_values.TryGetValue(key, out var last) || _overwritten.TryGetValue(key, out last))
        {
            _values.Remove(key);
            _overwritten.Remove(key);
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
