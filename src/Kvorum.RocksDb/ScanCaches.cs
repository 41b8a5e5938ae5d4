using Kvorum.Kv;

namespace Kvorum.RocksDb;

/// <summary>
/// The caches that speed up scans and counts. The writer reports every created and deleted key to them, and a snapshot
/// load replaces them.
/// </summary>
internal sealed class ScanCaches(long revision)
{
    private const int DeletesPerProbe = 1_024;

    /// <summary>
    /// For the newest and history tables, the ranges of stored keys that hold only RocksDB deletion markers. Each
    /// records the <see cref="PublishedRocksState.Number"/> since which it is empty.
    /// </summary>
    private readonly DeletedRanges _newestMarkers = new(), _historyMarkers = new();

    /// <summary>The lowest deleted key and the number of deletes since the last <see cref="Probe"/>.</summary>
    private (byte[]? Lowest, int Count) _deletes;

    public KeyCounter Counter { get; } = new(revision);

    /// <summary>
    /// Ranges of deleted keys whose history may still be stored, each with the revision since which it is empty.
    /// </summary>
    public DeletedRanges DeletedKeys { get; } = new();

    public DeletedRanges MarkersOf(Table table) => table is Table.Newest ? _newestMarkers : _historyMarkers;

    /// <param name="storedKey">The stored key of the newest row.</param>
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
    /// After many deletes, scans from the lowest deleted key, which caches the run of deletion markers there. A later
    /// request then need not step over them.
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
