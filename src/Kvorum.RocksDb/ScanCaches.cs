using Kvorum.Kv;

namespace Kvorum.RocksDb;

/// <summary>What the scans of one generation have learned. The writer tells it of every new and deleted key.</summary>
internal sealed class ScanCaches(long revision)
{
    private const int DeletesPerProbe = 1_024;

    /// <summary>Ranges of stored keys that have only deletion markers, since a <see cref="Moment.Number"/>.</summary>
    private readonly DeletedRanges _newestMarkers = new(), _historyMarkers = new();

    /// <summary>Of the deletes since the last probe.</summary>
    private (byte[]? Lowest, int Count) _deletes;

    public KeyCounter Counter { get; } = new(revision);

    /// <summary>Keys that are deleted since a revision, and whose history may still be there.</summary>
    public DeletedRanges DeletedKeys { get; } = new();

    public DeletedRanges MarkersOf(Table table) => table is Table.Newest ? _newestMarkers : _historyMarkers;

    /// <param name="place">The stored key of the newest row.</param>
    public void OnCreated(byte[] place, long revision)
    {
        Counter.Record(place.AsSpan(Keys.PrefixBytes), revision, isCreated: true);
        DeletedKeys.OnCreated(place.AsSpan(Keys.PrefixBytes), revision);
        _newestMarkers.OnCreated(place, revision);
    }

    /// <inheritdoc cref="OnCreated"/>
    public void OnDeleted(byte[] place, long revision)
    {
        Counter.Record(place.AsSpan(Keys.PrefixBytes), revision, isCreated: false);
        var lowest = _deletes.Lowest is { } other && other.AsSpan().SequenceCompareTo(place) < 0 ? other : place;
        _deletes = (lowest, _deletes.Count + 1);
    }

    /// <summary>After many deletes, passes the run of markers at the lowest one before a request does.</summary>
    public void Probe(Moment moment)
    {
        if (_deletes is ({ } lowest, >= DeletesPerProbe))
        {
            _deletes = default;
            using var cursor = moment.OpenCursor(Table.Newest, KeyRange.From(lowest.AsSpan(Keys.PrefixBytes)));
            cursor.SeekFirst();
        }
    }
}
