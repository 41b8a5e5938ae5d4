using K4os.Compression.LZ4;
using Kvorum.Storage;

namespace Kvorum.RocksDb;

/// <summary>
/// Chooses how new values and files are compressed, and measures the result. The reasons are in DESIGN.md.
/// </summary>
internal sealed class Compression(Database database, string path, RocksOptions options)
{
    /// <summary>Half a block. Shorter values compress better together, and gain no time.</summary>
    public const int ValueBytesMin = 8 << 10;

    /// <summary>Bounds the buffer, and the time that the writer spends on one value.</summary>
    public const int ValueBytesMax = 2 << 20;

    private byte[] _buffer = [];

    /// <summary>Whether the last level uses LZ4; null while it has used Zstandard since the start.</summary>
    private bool? _isLastLevelFast;

    /// <summary>What a stored byte takes in the files: the average of live rows, history and waste.</summary>
    private double _fileRatio = 1;

    /// <summary>The size of the files when that was measured.</summary>
    private long _fileBytes;

    /// <summary>What a byte of the data takes in the files, at most 1. Any thread.</summary>
    public double RatioOf(DataSizes sizes) => Volatile.Read(ref _fileRatio) * sizes.StoredShare;

    /// <summary>Any thread.</summary>
    public void Measure(long fileBytes)
    {
        if (!options.IsCompressed || Interlocked.Exchange(ref _fileBytes, fileBytes) == fileBytes)
        {
            return;
        }

        var raw = database.SumOfTables("raw key size", "raw value size");
        Volatile.Write(ref _fileRatio, fileBytes > 0 && fileBytes < raw ? (double)fileBytes / raw : 1);
    }

    /// <summary>
    /// New files of the last level use LZ4 while the uncompressed data is below a quarter of its limit. Beyond that
    /// they use Zstandard until a restart, so that a store of this size does not switch back and forth.
    /// </summary>
    /// <param name="limit">Its largest value means that the disk was not measured yet.</param>
    public void ChooseForLastLevel(long dataBytes, long limit)
    {
        var hasRoom = limit < long.MaxValue && dataBytes < limit / 4;
        var isDue = hasRoom ? _isLastLevelFast is null : _isLastLevelFast is true;

        // RocksDB saves its options, and a write that fails stops the node. A disk that fills up needs Zstandard most.
        var freeBytesMin = hasRoom ? options.WriteBuffersMax * options.WriteBufferBytes : 1 << 20;
        if (isDue && options.IsCompressed && DiskSpace.Of(path).FreeBytes >= freeBytesMin)
        {
            database.CompressLastLevel(isZstandard: !hasRoom);
            _isLastLevelFast = hasRoom;
        }
    }

    /// <summary>
    /// Compresses a value, unless the store fits into the cache, which would serve it without decompression, or the
    /// last level uses Zstandard, which needs the original to do better.
    /// </summary>
    /// <returns>The value, or an LZ4 block that saves an eighth of it and is valid until the next call.</returns>
    public ReadOnlySpan<byte> Compress(ReadOnlySpan<byte> value, long dataBytes)
    {
        if (_isLastLevelFast is not true || dataBytes < (options.CachedDataBytesMax ?? options.BlockCacheBytes)
            || value.Length is < ValueBytesMin or > ValueBytesMax)
        {
            return value;
        }

        if (_buffer.Length < value.Length)
        {
            _buffer = LargeArray.Allocate(Math.Min(2 * value.Length, ValueBytesMax));
        }

        var length = LZ4Codec.Encode(value, _buffer.AsSpan(0, value.Length - (value.Length / 8)));
        return length > 0 ? _buffer.AsSpan(0, length) : value;
    }
}
