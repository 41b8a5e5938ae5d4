using System.Buffers.Binary;

namespace Kvorum.Client;

/// <summary>A stored cache entry: its expiration settings and its payload (docs/layouts.md, "Cache values").</summary>
/// <param name="Sliding">The sliding expiration; zero for none.</param>
/// <param name="End">The absolute expiration; null for none.</param>
internal readonly record struct CacheValue(TimeSpan Sliding, DateTimeOffset? End, ReadOnlyMemory<byte> Bytes)
{
    private const byte Version = 1;
    private const int SlidingAt = 1;
    private const int EndAt = SlidingAt + sizeof(long);
    private const int HeaderBytes = EndAt + sizeof(long);

    public byte[] Encode()
    {
        var encoded = new byte[HeaderBytes + Bytes.Length];
        encoded[0] = Version;
        BinaryPrimitives.WriteInt64LittleEndian(encoded.AsSpan(SlidingAt), (long)Sliding.TotalMilliseconds);
        BinaryPrimitives.WriteInt64LittleEndian(encoded.AsSpan(EndAt), End?.ToUnixTimeMilliseconds() ?? 0);
        Bytes.CopyTo(encoded.AsMemory(HeaderBytes));
        return encoded;
    }

    /// <returns>Null if the bytes are not a valid cache entry.</returns>
    public static CacheValue? Decode(ReadOnlyMemory<byte> encoded)
    {
        if (encoded.Length < HeaderBytes || encoded.Span[0] != Version)
        {
            return null;
        }

        var slidingMs = BinaryPrimitives.ReadInt64LittleEndian(encoded.Span[SlidingAt..]);
        var endMs = BinaryPrimitives.ReadInt64LittleEndian(encoded.Span[EndAt..]);
        return slidingMs is < 0 or > int.MaxValue * 1000L
            || endMs < 0 || endMs > DateTimeOffset.MaxValue.ToUnixTimeMilliseconds()
            ? null
            : new CacheValue(
                TimeSpan.FromMilliseconds(slidingMs),
                endMs == 0 ? null : DateTimeOffset.FromUnixTimeMilliseconds(endMs), encoded[HeaderBytes..]);
    }
}
