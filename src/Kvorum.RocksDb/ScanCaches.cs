using Kvorum.Kv;

namespace Kvorum.RocksDb;

/// <summary>
/// The caches that speed up range scans and key counts. The engine's writer reports every created and deleted key to
/// them. They are replaced by new ones when a snapshot is loaded.
/// </summary>
internal sealed class ScanCaches(long revision)
{
    private const int DeletesPerProbe = 1_024;

    /// <summary>
    /// The ranges of RocksDB keys that contain only tombstones, for the table of latest versions and for the history
    /// table. Each range records the <see cref="PublishedRocksState.Number"/> from which it has had no live keys.
    /// </summary>
    private readonly DeletedRanges _newestMarkers = new(), _historyMarkers = new();

    /// <summary>The lowest deleted key and the number of deletes since the last <see cref="Probe"/>.</summary>
    private (byte[]? Lowest, int Count) _deletes;

    public KeyCounter Counter { get; } = new(revision);

    /// <summary>
    /// Key ranges that contain only deleted keys, whose history may still be stored. Each range records the revision
    /// since which it has had no live keys.
    /// </summary>
    public DeletedRanges DeletedKeys { get; } = new();

    public DeletedRanges MarkersOf(Table table) => table is Table.Newest ? _newestMarkers : _historyMarkers;

    /// <param name="storedKey">The created key's RocksDB key, with its prefix, in the table of latest versions.</param>
    public void OnCreated(byte[] storedKey, long revision)
    {
        Counter.Record(storedKey.AsSpan(Keys.PrefixBytes), revision, isCreated: true);
        DeletedKeys.OnCreated(storedKey.AsSpan(Keys.PrefixBytes), revision);
        _newestMarkers.OnCreated(storedKey, revision);
    }

    /// <inheritdoc cref="OnCreated"/>
    public void OnDeleted(byte[] storedKey, long revision)
    {
        Counter.Record(storedKey.AsSpan(Keys.PrefixBytes), revision, isCreated: false);
        var lowest = _deletes.Lowest is { } other && other.AsSpan().SequenceCompareTo(storedKey) < 0
            ? other
            : storedKey;
        _deletes = (lowest, _deletes.Count + 1);
    }

    /// <summary>
    /// After many deletes, scans forward from the lowest deleted key, so that the range of RocksDB tombstones there is
    /// cached. Later requests can then skip that range instead of iterating over each tombstone.
    /// </summary>
    public void Probe(PublishedRocksState published)
    {
        if (_deletes is ({ } lowest, >= DeletesPerProbe))
        {
            _deletes = default;
            using var cursor = published.OpenCursor(Table.Newest, KeyRange.From(lowest.AsSpan(Keys.PrefixBytes)));
            cursor.SeekFirst();
        }
    }
}
