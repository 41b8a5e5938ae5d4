using Kvorum.Kv;

namespace Kvorum.RocksDb;

/// <summary>
/// Fetches a scan's large values, which are stored separately from its rows but in the same order. Advancing an
/// iterator is cheaper than a point lookup. Seeking the iterator costs more than a point lookup, because it reads a
/// block from every level.
/// </summary>
/// <param name="isFullScan">
/// Whether the scan reads nearly all versions, so that it rarely skips a value. Other scans switch to point lookups as
/// soon as they have to skip values, to avoid decompressing old versions that they do not need.
/// </param>
internal sealed class ValueCursor(PublishedRocksState published, KeyRange range, bool isFullScan) : IDisposable
{
    /// <summary>
    /// The number of RocksDB deletion markers that one move of the iterator may skip before it gives up. A long run of
    /// deleted values is then handled like any other run of values that the scan does not need.
    /// </summary>
    private const int SkipsMax = 8;

    private readonly int _stepsMax = isFullScan ? 4 : 1;
    private readonly byte[] _end = Keys.Bounds(published.State.Generation, Table.Values, range).End;
    private Iterator? _cursor;
    private bool _hasMoved;
    private bool _isAtKey;
    private bool _isOver;

    /// <returns>An iterator positioned at the value; null if the caller must use a point lookup.</returns>
    public Iterator? MoveTo(ReadOnlySpan<byte> stored)
    {
        // Open no iterator for the first value, because many scans read only one.
        var isFirst = !_hasMoved;
        _hasMoved = true;
        if (isFirst || _isOver)
        {
            return null;
        }

        var maySeek = isFullScan || _cursor is null;
        _cursor ??= published.Iterate(stored, _end, SkipsMax, isFullScan);
        for (var steps = 0; _isAtKey && steps < _stepsMax && _cursor.Key.SequenceCompareTo(stored) < 0; steps++)
        {
            _isAtKey = _cursor.MoveNext();
        }

        if (maySeek && !IsAt(_cursor, stored))
        {
            _isAtKey = _cursor.Seek(stored);
        }

        _isOver = !IsAt(_cursor, stored);
        return _isOver ? null : _cursor;
    }

    public void Dispose()
    {
        _isOver = true;
        _cursor?.Dispose();
    }

    private bool IsAt(Iterator cursor, ReadOnlySpan<byte> stored) => _isAtKey && cursor.Key.SequenceEqual(stored);
}
