using Kvorum.Kv;

namespace Kvorum.RocksDb;

/// <summary>
/// A hash of every stored key and value: rows, records and indexes. The running state hash is one of the records, and
/// cannot be computed from rows, so this digest ties it to them.
/// </summary>
internal static class RowDigest
{
    private const int ProgressBytes = 1 << 20;

    /// <param name="progress">Called after each mebibyte.</param>
    /// <exception cref="EngineCorruptException">A block is damaged.</exception>
    public static ulong Of(Moment moment, Action? progress = null)
    {
        var (hash, unreported, start) = (default(StateHash), 0L, Keys.Generation(0));
        using var cursor = moment.Iterate(start, Keys.Generation(uint.MaxValue), isWalk: true);
        for (var isAtKey = cursor.Seek(start); isAtKey; isAtKey = cursor.MoveNext())
        {
            var value = cursor.Value;
            hash.Add(cursor.Key);
            hash.Add(value);
            if ((unreported += cursor.Key.Length + value.Length) >= ProgressBytes)
            {
                unreported = 0;
                progress?.Invoke();
            }
        }

        return hash.Value;
    }
}
