using Kvorum.Kv;
using Kvorum.Server;
using Kvorum.Server.Rest;

namespace Kvorum.Harness.Verify;

/// <summary>Sizes of keys, values and responses for 'verify cluster' and for the tests, in bytes.</summary>
internal static class SizeScale
{
    /// <summary>
    /// The largest combined size of a key and value that is sent in one request. It leaves a margin because, as in
    /// etcd, the request's other fields count toward the limit too.
    /// </summary>
    public const int PayloadBytesMax = KvLimits.ValueBytesMax - 256;

    /// <summary>The smallest length at which a byte array is allocated on the large object heap.</summary>
    private const int LargeObjectBytes = 85_000 - 24;

    /// <summary>
    /// A size drawn at a boundary may be reduced by up to this many bytes, so that a value together with its
    /// surrounding fields (an entire row or response) sometimes hits the boundary too.
    /// </summary>
    private const int EnvelopeBytesMax = 64;

    /// <summary>
    /// Every buffer size and limit up to the largest value. Most are powers of two, as are the steps of a varint's
    /// length. SizeScaleTests fails if the code has a constant that is missing here.
    /// </summary>
    public static IReadOnlyList<int> Boundaries { get; } =
    [
        .. Enumerable.Range(1, 20).Select(power => 1 << power).Union(
        [
            KvLimits.KeyBytesMax, KvLimits.ValueBytesMax, ServerLimits.SliceBytes, ServerLimits.SocketBufferBytes,
            MemoryCosts.ConnectionBytes, MemoryCosts.StreamBytes, RestLimits.RequestLineBytesMax, KeyText.SegmentBytes,
            PayloadBytesMax, LargeObjectBytes,
        ]).Order(),
    ];

    /// <summary>
    /// Returns each boundary size and the sizes one byte below and above it, if they lie in [min, max].
    /// </summary>
    public static IEnumerable<int> Edges(int min, int max) => Boundaries
        .SelectMany(boundary => Enumerable.Range(boundary - 1, 3)).Distinct().Where(size => size >= min && size <= max);

    /// <summary>Draws a key size that fits in one request with a value of this size; at least 1.</summary>
    public static int DrawKey(Random random, int valueBytes) =>
        Draw(random, 1, Math.Clamp(PayloadBytesMax - valueBytes, 1, KvLimits.KeyBytesMax));

    /// <summary>Draws a size: half of the time log-uniformly, and otherwise close to a boundary.</summary>
    public static int Draw(Random random, int min, int max)
    {
        int[] edges = [.. Edges(min, max)];
        if (edges.Length == 0 || random.Next(2) == 0)
        {
            return (int)Math.Min(max, min * Math.Pow((max + 1.0) / min, random.NextDouble()));
        }

        return Math.Max(min, edges[random.Next(edges.Length)] - (random.Next(2) * random.Next(EnvelopeBytesMax)));
    }
}
