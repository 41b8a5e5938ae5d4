using System.Buffers.Binary;
using Kvorum.Kv;

namespace Kvorum.RocksDb;

/// <summary>
/// Iterates over all stored versions of the keys in a range, ordered by key and then by revision. It merges the
/// <c>History</c> table (earlier versions) with the <c>Newest</c> table (current versions).
/// </summary>
internal sealed class RowWalk : IDisposable
{
    /// <summary>A seek costs about as much as this many steps.</summary>
    private const int StepsPerSeek = 32;

    private readonly uint _generation;
    private readonly Cursor _history;
    private readonly Cursor _newest;

    /// <summary>The key that the history cursor seeks to on the next move; null to advance normally.</summary>
    private byte[]? _sought;

    private byte[] _historyKey = [];
    private byte[] _previousKey = [];
    private int _historyKeyLength;

    /// <summary>The number of the current key's history rows stepped over since the last seek.</summary>
    private int _versions;

    private bool _hasHistory;
    private bool _hasNewest;
    private bool _isAtHistory;

    /// <param name="isFullScan">
    /// Whether this is a full scan, which reads ahead and does not fill the block cache.
    /// </param>
    /// <param name="firstRevision">For the range's first key, versions before this revision may be skipped.</param>
    public RowWalk(
        PublishedRocksState published, in KeyRange range, bool isFullScan = false, Revision firstRevision = default)
    {
        _generation = published.State.Generation;
        _history = published.OpenCursor(Table.History, range, isFullScan);
        _newest = published.OpenCursor(Table.Newest, range, isFullScan);
        _sought = Keys.History(_generation, range.Start, firstRevision);
    }

    /// <summary>The current row's key, valid until the next move.</summary>
    public ReadOnlySpan<byte> Key => _isAtHistory ? HistoryKey : NewestKey;

    public RowHeader Header { get; private set; }

    /// <summary>
    /// The main revision at which the current row's key was next changed or deleted. It is <see cref="long.MaxValue"/>
    /// if the row is the key's latest version, and also for a tombstone, because the next change is not recorded for
    /// tombstones.
    /// </summary>
    public long Since { get; private set; }

    public long Steps { get; private set; }

    private ReadOnlySpan<byte> HistoryKey => _historyKey.AsSpan(0, _historyKeyLength);

    private ReadOnlySpan<byte> NewestKey => _newest.Key[Keys.PrefixBytes..];

    public Row Read(RowReader reader) =>
        reader.Read(Key, _isAtHistory ? _history.Value[Rows.HistoryPrefixBytes..] : _newest.Value, Header.IsTombstone);

    /// <param name="fromRevision">Rows superseded before this revision may be skipped or repeated.</param>
    /// <param name="toRevision">Rows after this revision may be skipped.</param>
    public bool MoveNext(long fromRevision = 0, long toRevision = long.MaxValue)
    {
        Steps++;
        if (Steps == 1)
        {
            _hasNewest = _newest.SeekFirst();
        }
        else if (!_isAtHistory)
        {
            _hasNewest = _newest.MoveNext();
        }

        if (_sought is not null || _isAtHistory)
        {
            _hasHistory = ReadKey(_sought is null ? MoveHistory(fromRevision, toRevision) : _history.Seek(_sought));
            _sought = null;
        }

        _isAtHistory = _hasHistory && (!_hasNewest || HistoryKey.SequenceCompareTo(NewestKey) <= 0);
        if (_isAtHistory)
        {
            var stored = _history.Value;
            Since = BinaryPrimitives.ReadInt64LittleEndian(stored);
            var isTombstone = Since == Rows.Tombstone;
            Since = isTombstone ? long.MaxValue : Since;
            Header = Rows.Header(stored[Rows.HistoryPrefixBytes..], isTombstone);
        }
        else if (_hasNewest)
        {
            Since = long.MaxValue;
            Header = Rows.Header(_newest.Value);
        }

        return _isAtHistory || _hasNewest;
    }

    /// <summary>
    /// Makes the next <c>MoveNext</c> skip ahead to this key's first row in the <c>History</c> table. The skipped keys
    /// must not currently exist, that is, have a row in the <c>Newest</c> table.
    /// </summary>
    public void SkipTo(ReadOnlySpan<byte> key) => _sought = Keys.HistoryStart(_generation, key);

    public void Dispose()
    {
        _history.Dispose();
        _newest.Dispose();
    }

    /// <summary>
    /// Advances the history cursor. If a key has many unwanted versions, it seeks past them instead of stepping.
    /// </summary>
    private bool MoveHistory(long fromRevision, long toRevision)
    {
        _versions++;
        if (_versions < StepsPerSeek || (Since >= fromRevision && Header.Mod.Main <= toRevision))
        {
            return _history.MoveNext();
        }

        _versions = 0;
        return Since < fromRevision
            ? _history.SeekBefore(Keys.History(_generation, HistoryKey, new Revision(fromRevision, 0)))
            : _history.Seek(Keys.History(_generation, HistoryKey, new Revision(long.MaxValue, int.MaxValue)));
    }

    private bool ReadKey(bool isAtKey)
    {
        if (isAtKey)
        {
            var stored = _history.Key;
            var previous = HistoryKey;
            (_historyKey, _previousKey) = (_previousKey, _historyKey);
            if (_historyKey.Length < stored.Length)
            {
                _historyKey = new byte[stored.Length * 2];
            }

            _historyKeyLength = Keys.ReadHistory(stored, _historyKey);
            _versions = HistoryKey.SequenceEqual(previous) ? _versions : 0;
        }

        return isAtKey;
    }
}
