using K4os.Compression.LZ4;

namespace Kvorum.RocksDb;

/// <summary>An entry of <see cref="Table.Values"/>: the value, or an LZ4 block if it is shorter than that.</summary>
internal static class StoredValue
{
    /// <summary>False unless the value has exactly as many bytes as the destination.</summary>
    public static bool TryCopy(ReadOnlySpan<byte> stored, Span<byte> destination) => stored.Length < destination.Length
        ? LZ4Codec.Decode(stored, destination) == destination.Length
        : stored.TryCopyTo(destination);
}
