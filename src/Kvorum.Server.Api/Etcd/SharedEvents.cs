using System.Collections.Concurrent;
using Kvorum.Kv;

namespace Kvorum.Server.Api.Etcd;

/// <summary>
/// Caches recently sent watch events, so that encoding an event and reading its key's previous value happen once, not
/// once per watcher. Events are looked up by reference, because all up-to-date watchers receive the same event object.
/// Thread-safe.
/// </summary>
internal sealed class SharedEvents(long bytesMax)
{
    private readonly ConcurrentDictionary<KeyEvent, SharedEvent> _plain = new(ReferenceEqualityComparer.Instance);

    private readonly ConcurrentDictionary<KeyEvent, SharedEvent> _withPrevious =
        new(ReferenceEqualityComparer.Instance);

    private readonly Lock _lock = new();
    private readonly Queue<SharedEvent> _oldestFirst = new();

    /// <summary>The number of events encoded so far, for tests.</summary>
    internal long Encodings { get; private set; }

    internal long Bytes { get; private set; }

    /// <param name="readBefore">Reads a key as it was before a revision; null if no previous value is wanted.</param>
    public SharedEvent Of(KeyEvent change, Func<ReadOnlyMemory<byte>, long, KeyValue?>? readBefore)
    {
        if (readBefore is not null && (change.IsDelete || change.Row.Version > 1))
        {
            if (_withPrevious.TryGetValue(change, out var known))
            {
                return known;
            }

            if (readBefore(change.Row.Key, change.Revision) is { } previous)
            {
                return Add(change, previous);
            }
        }

        return _plain.TryGetValue(change, out var plain) ? plain : Add(change, previous: null);
    }

    private SharedEvent Add(KeyEvent change, KeyValue? previous)
    {
        var table = TableOf(previous);
        lock (_lock)
        {
            if (table.TryGetValue(change, out var shared))
            {
                return shared;
            }

            shared = new SharedEvent(change, previous);
            table[change] = shared;
            _oldestFirst.Enqueue(shared);
            Encodings++;
            Bytes += shared.Bytes;
            while (Bytes > bytesMax)
            {
                var oldest = _oldestFirst.Dequeue();
                TableOf(oldest.Previous).TryRemove(oldest.Change, out _);
                Bytes -= oldest.Bytes;
            }

            return shared;
        }
    }

    private ConcurrentDictionary<KeyEvent, SharedEvent> TableOf(KeyValue? previous) =>
        previous is null ? _plain : _withPrevious;
}
