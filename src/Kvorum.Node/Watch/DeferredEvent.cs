using Kvorum.Kv;

namespace Kvorum.Node;

/// <summary>
/// A placeholder for the watch event of an append to a list. The real event would contain the key's entire list, so a
/// placeholder is used if no up-to-date watcher is watching the key. A watcher that needs the event later loads it from
/// the store, on that watcher's own thread.
/// </summary>
internal static class DeferredEvent
{
    /// <summary>
    /// The special version that marks an event as a placeholder for a list value that is loaded later. A placeholder's
    /// value holds only the list's length in bytes.
    /// </summary>
    private const long NoVersion = -1;

    private const int LoadedBytesMax = WatchLimits.BatchBytesMax + KvLimits.CommandBytesMax;

    private static readonly Comparer<byte[]> KeyOrder =
        Comparer<byte[]>.Create(static (left, right) => left.AsSpan().SequenceCompareTo(right));

    public static KeyEvent Of(in Row row) => new(
        new KeyValue(row.Key.ToArray(), BitConverter.GetBytes(row.ValueLength), 0, row.Header.Mod.Main, NoVersion, 0),
        IsDelete: false);

    /// <summary>
    /// Returns the size that an event will have when it is delivered. For a placeholder, whose value has not been
    /// loaded yet, this includes the size of that value.
    /// </summary>
    public static int LoadedBytes(KeyEvent change) =>
        change.Bytes + (change.Row.Version == NoVersion ? BitConverter.ToInt32(change.Row.Value) - sizeof(int) : 0);

    /// <summary>
    /// Replaces the placeholders in a batch of complete revisions with the real events, using one query per key.
    /// </summary>
    /// <returns>False if the events are compacted or too large, or the node is stopping.</returns>
    public static bool TryLoad(Span<KeyEvent> batch, WatchOptions options, ReadableEngine readable)
    {
        if (ListsIn(batch) is not { } lists)
        {
            return true;
        }

        using var view = readable.TryOpenView();
        if (view is null || lists.Values.Sum(list => list.Bytes) > LoadedBytesMax)
        {
            return false;
        }

        foreach (var (key, (indexes, bytes)) in lists)
        {
            var query = new HistoryQuery(key, default, batch[indexes[0]].Revision)
            {
                SkipsDeletes = options.SkipsDeletes,
            };
            if (query.Execute(view, (int)bytes)?.Events is not { } stored || stored.Count < indexes.Count)
            {
                return false;
            }

            foreach (var (index, loaded) in indexes.Zip(stored))
            {
                if (loaded.Revision != batch[index].Revision)
                {
                    // Compaction has removed the event: of a key's writes in the compacted revision, only the last is
                    // kept.
                    return false;
                }

                batch[index] = loaded;
            }
        }

        return true;
    }

    /// <summary>
    /// For each key that has a placeholder, returns the positions and total size of all its events in the batch; null
    /// if there is no placeholder.
    /// </summary>
    private static SortedDictionary<byte[], (List<int> Indexes, long Bytes)>? ListsIn(ReadOnlySpan<KeyEvent> batch)
    {
        SortedDictionary<byte[], (List<int> Indexes, long Bytes)>? lists = null;
        foreach (var change in batch)
        {
            if (change.Row.Version == NoVersion)
            {
                (lists ??= new(KeyOrder))[change.Row.Key] = ([], 0);
            }
        }

        for (var i = 0; lists is not null && i < batch.Length; i++)
        {
            if (lists.TryGetValue(batch[i].Row.Key, out var list))
            {
                list.Indexes.Add(i);
                lists[batch[i].Row.Key] = (list.Indexes, list.Bytes + LoadedBytes(batch[i]));
            }
        }

        return lists;
    }
}
