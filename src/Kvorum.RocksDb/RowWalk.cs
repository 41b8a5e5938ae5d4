using System.Buffers.Binary;
using Kvorum.Kv;

namespace Kvorum.RocksDb;

/// <summary>
/// Walks over all stored versions of a range, by key, then rising revision: the history and the newest rows side by
/// side.
/// </summary>
internal sealed class RowWalk
{
    /// <summary>A seek costs about as much as this many steps.</summary>
    private const int StepsPerSeek = 32;

    private readonly RowReader _reader;
    private readonly Cursor _history;
    private readonly Cursor _newest;

    /// <summary>The first key behind the range; null when it has no end.</summary>
    private readonly byte[]? _end;

    private byte[] _historyKey = [];
    private int _historyKeyLength;
    private bool _hasHistory;
    private bool _hasNewest;
    private bool _isStarted;
    private bool _isAtHistory;

    public RowWalk(Cursor history, Cursor newest, RowReader reader, in KeyRange range)
    {
        _history = history;
        _newest = newest;
        _reader = reader;
        _end = range.IsUnbounded ? null : range.End.ToArray();
        _hasHistory = HoldsHistory(history.Seek(Keys.HistoryStart(reader.Generation, range.Start).AsSpan()[..^2]));
        _hasNewest = HoldsNewest(newest.Seek(Keys.Plain(reader.Generation, Table.Newest, range.Start)));
    }

    /// <summary>Valid until the next move, like the row.</summary>
    public ReadOnlySpan<byte> Key => _isAtHistory ? HistoryKey : NewestKey;

    public Row Row => _reader.Read(Key, _isAtHistory ? _history.Value[8..] : _newest.Value, Header.IsTombstone);

    public RowHeader Header { get; private set; }

    /// <summary>
    /// From which main revision on the row is not the key's last; never for the newest one, unknown of tombstones.
    /// </summary>
    public long Since { get; private set; }

    public long Steps { get; private set; }

    private ReadOnlySpan<byte> HistoryKey => _historyKey.AsSpan(0, _historyKeyLength);

    private ReadOnlySpan<byte> NewestKey => _newest.Key[Keys.PrefixBytes..];

    /// <param name="fromRevision">Rows below it may be skipped.</param>
    public bool MoveNext(long fromRevision = 0)
    {
        Steps++;
        if (_isStarted && _isAtHistory)
        {
            _hasHistory = HoldsHistory(Header.Mod.Main < fromRevision && Steps % StepsPerSeek == 0
                ? _history.Seek(Keys.History(_reader.Generation, HistoryKey, new Revision(fromRevision, 0)))
                : _history.MoveNext());
        }
        else if (_isStarted)
        {
            _hasNewest = HoldsNewest(_newest.MoveNext());
        }

        _isStarted = true;
        _isAtHistory = _hasHistory && (!_hasNewest || HistoryKey.SequenceCompareTo(NewestKey) <= 0);
        if (_isAtHistory)
        {
            var stored = _history.Value;
            Since = BinaryPrimitives.ReadInt64LittleEndian(stored);
            var isTombstone = Since == Rows.Tombstone;
            Since = isTombstone ? long.MaxValue : Since;
            Header = Rows.Header(stored[8..], isTombstone);
        }
        else if (_hasNewest)
        {
            Since = long.MaxValue;
            Header = Rows.Header(_newest.Value);
        }

        return _isAtHistory || _hasNewest;
    }

    private bool IsPast(ReadOnlySpan<byte> key) => _end is not null && key.SequenceCompareTo(_end) >= 0;

    private bool HoldsNewest(bool isAtKey) =>
        isAtKey && Keys.IsIn(_newest.Key, _reader.Generation, Table.Newest) && !IsPast(NewestKey);

    private bool HoldsHistory(bool isAtKey)
    {
        if (!isAtKey || !Keys.IsIn(_history.Key, _reader.Generation, Table.History))
        {
            return false;
        }

        var stored = _history.Key;
        if (_historyKey.Length < stored.Length)
        {
            _historyKey = new byte[stored.Length * 2];
        }

        _historyKeyLength = Keys.ReadHistory(stored, _historyKey, out _);
        return !IsPast(HistoryKey);
    }
}
