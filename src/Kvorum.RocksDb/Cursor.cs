using Kvorum.Kv;

namespace Kvorum.RocksDb;

/// <summary>
/// Iterates over the stored keys in [start, end), and skips long sequences of RocksDB deletion markers efficiently. The
/// native iterator gives up after <c>SkipsMax</c> markers. The cursor then consults a cache of key ranges that are
/// known to be deleted, and searches only the gaps between them. Afterwards it adds the entire range that it skipped to
/// that cache.
/// </summary>
internal sealed class Cursor(PublishedRocksState published, byte[] start, byte[] end, bool isFullScan = false)
    : IForwardCursor
{
    /// <summary>
    /// How many deletion markers and old versions the native iterator may step over before it gives up. Stepping over
    /// this many costs about as much as one seek.
    /// </summary>
    private const int SkipsMax = 128;

    /// <summary>
    /// The native iterator. For a full scan, it may step over any number of deletion markers, because seeking past them
    /// instead would discard the data that it has read ahead.
    /// </summary>
    private readonly Iterator _iterator = published.Iterate(start, end, isFullScan ? null : SkipsMax, isFullScan);

    /// <summary>
    /// A copy of the current key. The cursor resumes from it if the native iterator gives up after too many deletion
    /// markers.
    /// </summary>
    private byte[] _key = [];

    private int _keyLength;

    public ReadOnlySpan<byte> Key => _key.AsSpan(0, _keyLength);

    public ReadOnlySpan<byte> Value => _iterator.Value;

    private DeletedRanges Markers => published.Caches.MarkersOf(Keys.TableOf(start));

    private DeletedRangeSet Known => published.KnownMarkers(Keys.TableOf(start));

    public bool SeekFirst() => Seek(start);

    public bool SeekLast() => SeekBefore(end);

    public bool Seek(ReadOnlySpan<byte> key) =>
        _iterator.Seek(Known.Find(key, published.Number)?.End ?? key) ? CopyKey()
        : _iterator.HasReachedSkipLimit && MoveTo(FirstFrom([.. key]));

    /// <summary>Moves to the last key before <paramref name="key"/>. Returns false if there is none.</summary>
    public bool SeekBefore(ReadOnlySpan<byte> key) =>
        _iterator.SeekBefore(key) ? CopyKey() : _iterator.HasReachedSkipLimit && MoveTo(LastBefore([.. key]));

    public bool MoveNext() =>
        _iterator.MoveNext() ? CopyKey() : _iterator.HasReachedSkipLimit && MoveTo(FirstFrom([.. Key, 0]));

    public bool MovePrevious() =>
        _iterator.MovePrevious() ? CopyKey() : _iterator.HasReachedSkipLimit && MoveTo(LastBefore([.. Key]));

    public void Dispose() => _iterator.Dispose();

    private static bool IsBefore(byte[] left, byte[] right) => left.AsSpan().SequenceCompareTo(right) < 0;

    private byte[]? FirstFrom(byte[] from)
    {
        byte[]? found = null;
        for (var at = from; found is null && IsBefore(at, end);)
        {
            var known = Known.FindNext(at);
            var gapEnd = known is not null && IsBefore(known.Start, end) ? known.Start : end;
            if (IsBefore(at, gapEnd))
            {
                using var gap = published.Iterate(at, gapEnd);
                found = gap.Seek(at) ? gap.Key.ToArray() : null;
            }

            at = known?.End ?? end;
        }

        Markers.Add(new DeletedRange(from, found ?? end, published.Number), published.State.Revision);
        return found;
    }

    private byte[]? LastBefore(byte[] before)
    {
        byte[]? found = null;
        for (var at = before; found is null && IsBefore(start, at);)
        {
            var known = Known.FindPrevious(at);
            var gapStart = known is not null && IsBefore(start, known.End) ? known.End : start;
            if (IsBefore(gapStart, at))
            {
                using var gap = published.Iterate(gapStart, at);
                found = gap.SeekBefore(at) ? gap.Key.ToArray() : null;
            }

            at = known?.Start ?? start;
        }

        var run = new DeletedRange(found is null ? start : [.. found, 0], before, published.Number);
        Markers.Add(run, published.State.Revision);
        return found;
    }

    private bool MoveTo(byte[]? key)
    {
        if (key is null)
        {
            return false;
        }

        Raft.Invariant.Holds(_iterator.Seek(key), "A seek to a key of the same snapshot passes no marker.");
        return CopyKey();
    }

    private bool CopyKey()
    {
        var key = _iterator.Key;
        _key = _key.Length < key.Length ? new byte[2 * key.Length] : _key;
        key.CopyTo(_key);
        _keyLength = key.Length;
        return true;
    }
}
