namespace Kvorum.RocksDb;

/// <summary>
/// Finds the large values of a scan, which lie in the order of its rows. A step costs less than a lookup, and a seek
/// costs more, because it reads a block of every level.
/// </summary>
/// <param name="seeksAgain">
/// The scan reads nearly all versions, so a gap is an exception. Otherwise the first gap ends the use of the cursor:
/// each old version in it would be decompressed in vain.
/// </param>
internal sealed class ValueCursor(Database database, nint reads, bool seeksAgain) : IDisposable
{
    private readonly int _stepsMax = seeksAgain ? 4 : 1;
    private Cursor? _cursor;
    private bool _hasMoved;
    private bool _isAtKey;
    private bool _isOver;

    /// <returns>A cursor at the value; null if the caller is to look it up.</returns>
    public Cursor? MoveTo(ReadOnlySpan<byte> stored)
    {
        // Many scans read only one value.
        var isFirst = !_hasMoved;
        _hasMoved = true;
        if (isFirst || _isOver)
        {
            return null;
        }

        var maySeek = seeksAgain || _cursor is null;
        _cursor ??= database.OpenCursor(reads);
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

    private bool IsAt(Cursor cursor, ReadOnlySpan<byte> stored) => _isAtKey && cursor.Key.SequenceEqual(stored);
}
