using Kvorum.Client;

namespace Kvorum.Commands.Undo;

/// <summary>
/// Watches for keys that are deleted after an undo's preview. If another client creates and deletes a key in that time,
/// the undo must not recreate it. A transaction's compare cannot detect this, because the key is missing both before
/// and after.
/// </summary>
internal sealed class LaterDeletes : IAsyncDisposable
{
    private static readonly TimeSpan AskInterval = TimeSpan.FromMilliseconds(50);

    private readonly CancellationTokenSource _end = new();
    private readonly Dictionary<Bytes, long> _deleted = [];
    private readonly KvorumClient _cluster;
    private readonly KeyRange _range;
    private readonly Func<Bytes, bool> _matters;
    private Watcher _watcher;
    private IAsyncEnumerator<KeyChanges> _batches;
    private Task<bool>? _next;
    private long _revision;

    /// <param name="matters">
    /// Selects the keys whose deletes are recorded, so that memory use is bounded by the number of keys to undo.
    /// </param>
    public LaterDeletes(KvorumClient cluster, KeyRange range, long previewed, Func<Bytes, bool> matters)
    {
        _cluster = cluster;
        _range = range;
        _revision = previewed;
        _matters = matters;
        (_watcher, _batches) = Watch();
    }

    /// <summary>
    /// Whether deletes may have been missed, because revisions after the undo's preview were compacted before the watch
    /// had read them.
    /// </summary>
    public bool IsIncomplete { get; private set; }

    /// <summary>
    /// Whether the watch has seen a delete of the key at a revision after the undo's preview and below
    /// <paramref name="before"/>.
    /// </summary>
    public bool Has(Bytes key, long before = long.MaxValue) => _deleted.TryGetValue(key, out var at) && at < before;

    public async Task CatchUpAsync(long revision, CancellationToken cancel)
    {
        for (var silence = TimeSpan.Zero; _revision < revision;)
        {
            _next ??= _batches.MoveNextAsync().AsTask();
            if (!_next.IsCompleted)
            {
                await _watcher.RequestProgressAsync().ConfigureAwait(false);
            }

            try
            {
                await _next.WaitAsync(AskInterval, cancel).ConfigureAwait(false);
                _next = null;
                silence = TimeSpan.Zero;
                Take(_batches.Current);
            }
            catch (TimeoutException)
            {
                silence = silence < _cluster.Options.Timeout
                    ? silence + AskInterval
                    : throw new KvorumUnavailableException("No node reported the changes since the preview in time.");
            }
            catch (KvorumCompactedException e) when (!e.IsClusterReplaced)
            {
                await _batches.DisposeAsync().ConfigureAwait(false);
                IsIncomplete = true;
                _next = null;
                _revision = Math.Max(_revision + 1, (e.CompactedRevision ?? revision) - 1);
                (_watcher, _batches) = Watch();
            }
        }
    }

    public async ValueTask DisposeAsync()
    {
        await _end.CancelAsync().ConfigureAwait(false);
        await (_next ?? Task.CompletedTask).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        await _batches.DisposeAsync().ConfigureAwait(false);
        _end.Dispose();
    }

    private (Watcher, IAsyncEnumerator<KeyChanges>) Watch()
    {
        var watcher = _cluster.Watch(
            _range, new WatchOptions { FromRevision = _revision + 1, SkipsPuts = true, TellsProgress = true });
        return (watcher, watcher.GetAsyncEnumerator(_end.Token));
    }

    private void Take(KeyChanges batch)
    {
        foreach (var item in batch.Changes.Select(change => change.Current).Where(item => _matters(item.Key)))
        {
            _deleted.TryAdd(item.Key.ToArray(), item.ModRevision);
        }

        _revision = Math.Max(_revision, batch.Revision);
    }
}
