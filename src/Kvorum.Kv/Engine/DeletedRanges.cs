namespace Kvorum.Kv;

/// <summary>
/// A cache of key ranges that hold only tombstones, such as those that a lock or a queue leaves behind. Scans on any
/// thread add the long runs of tombstones that they find, and later scans skip them. The writer splits a range when it
/// creates a key in it.
/// </summary>
internal sealed class DeletedRanges
{
    /// <summary>
    /// The capacity, in bytes, of the log of recently created keys. A full log is replaced by an empty one. A scan that
    /// would need the discarded log to validate the ranges that it found does not cache them.
    /// </summary>
    public const int LogBytes = 256 * 1024;

    private const int AttemptsMax = 4;

    private volatile DeletedRangeSet _known = new([], Latest: 0);

    /// <summary>
    /// Recently created keys, which a running scan may have missed. Logging starts after the first call of
    /// <see cref="Add"/>.
    /// </summary>
    private volatile KeyLog? _log;

    private volatile bool _isLogWanted;
    private long _lastCreation;

    /// <summary>
    /// The cached ranges. They are valid for the revisions published so far; later revisions may create keys in them.
    /// </summary>
    public DeletedRangeSet Known => _known;

    /// <summary>Records a new key. The writer calls it before publishing the key's revision.</summary>
    public void OnCreated(ReadOnlySpan<byte> key, long revision)
    {
        if (_isLogWanted && _log?.TryAppend(key, revision, isCreated: true) is not true)
        {
            var next = new KeyLog(_lastCreation, LogBytes);
            _log = next.TryAppend(key, revision, isCreated: true) ? next : null;
        }

        // Interlocked.Exchange is a full memory barrier. So a concurrent call of Add either sees that this key was
        // created, or has to retry because the loop below replaces _known.
        Interlocked.Exchange(ref _lastCreation, Math.Max(_lastCreation, revision));
        for (var known = _known; !TryReplace(known, known.Without(key));)
        {
            known = _known;
        }
    }

    /// <summary>
    /// Caches a run of tombstones that a scan found, excluding any keys created in it since the scanned revision. If
    /// the log of created keys no longer reaches back that far, nothing is cached.
    /// </summary>
    /// <param name="seenRevision">The scan saw every key that was created up to this revision.</param>
    public void Add(DeletedRange run, long seenRevision)
    {
        _isLogWanted = true;
        if (_known.Covers(run))
        {
            return;
        }

        var log = _log;
        var offset = 0;
        for (var next = 0; log?.TryRead(ref next, out _, out var revision, out _) is true && revision <= seenRevision;)
        {
            offset = next;
        }

        for (var attempt = 0; attempt < AttemptsMax; attempt++)
        {
            var known = _known;
            var announced = known with { IsAdding = true };
            var added = known.With(run);
            if (!TryReplace(known, announced))
            {
                continue;
            }

            if (Volatile.Read(ref _lastCreation) > seenRevision)
            {
                if (log is null || log != _log || log.After > seenRevision)
                {
                    return;
                }

                for (var next = offset; log.TryRead(ref next, out var key, out var revision, out _);)
                {
                    added = revision > seenRevision && run.Contains(key) ? added.Without(key) : added;
                }
            }

            if (TryReplace(announced, added))
            {
                return;
            }
        }
    }

    private bool TryReplace(DeletedRangeSet expected, DeletedRangeSet next) => ReferenceEquals(expected, next)
        || ReferenceEquals(Interlocked.CompareExchange(ref _known, next, expected), expected);
}
