using Kvorum.Kv;

namespace Kvorum.RocksDb;

/// <summary>
/// Finds the large values of a scan, which lie in the order of its rows. A step costs less than a lookup, and a seek
/// costs more, because it reads a block of every level.
/// </summary>
/// <param name="isWalk">
/// The scan reads nearly all versions, so a gap is an exception. Otherwise the first gap ends the use of the cursor:
/// each old version in it would be decompressed in vain.
/// </param>
internal sealed class ValueCursor(Moment moment, KeyRange range, bool isWalk) : IDisposable
{
    /// <summary>Deleted values are a gap too.</summary>
    private const int SkipsMax = 8;

    private readonly int _stepsMax = isWalk ? 4 : 1;
    private readonly byte[] _end = Keys.Bounds(moment.State.Generation, Table.Values, range).End;
    private Iterator? _cursor;
    private bool _hasMoved;
    private bool _isAtKey;
    private bool _isOver;

    /// <returns>A cursor at the value; null if the caller is to look it up.</returns>
    public Iterator? MoveTo(ReadOnlySpan<byte> stored)
    {
        // Many scans read only one value.
        var isFirst = !_hasMoved;
        _hasMoved = true;
        if (isFirst || _isOver)
        {
            return null;
        }

        var maySeek = isWalk || _cursor is null;
        _cursor ??= moment.Iterate(stored, _end, SkipsMax, isWalk);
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
