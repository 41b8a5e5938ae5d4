using Kvorum.Kv;
using Kvorum.Server.Http;
using Kvorum.Server.Load;
using Kvorum.Server.Settings;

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
    /// A size that was picked at one of the <c>Boundaries</c> may be reduced by up to this many bytes. That way, the
    /// entire row or response that contains the value sometimes has exactly the boundary size too.
    /// </summary>
    private const int EnvelopeBytesMax = 64;

    /// <summary>
    /// The sizes worth testing: powers of two, which include those at which a varint needs another byte, and the buffer
    /// sizes and limits that apply to keys, values and responses. SizeScaleTests fails if such a constant of 1 KiB or
    /// more is missing here.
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
    /// Returns each of the <c>Boundaries</c>, and the sizes one byte below and above it, if they lie in [min, max].
    /// </summary>
    public static IEnumerable<int> Edges(int min, int max) => Boundaries
        .SelectMany(boundary => Enumerable.Range(boundary - 1, 3)).Distinct().Where(size => size >= min && size <= max);

    /// <summary>
    /// Picks a random key size of at least 1, such that the key and a value of <c>valueBytes</c> fit in one request.
    /// </summary>
    public static int DrawKey(Random random, int valueBytes) =>
        Draw(random, 1, Math.Clamp(PayloadBytesMax - valueBytes, 1, KvLimits.KeyBytesMax));

    /// <summary>
    /// Picks a random size. Half of the time it uses a log-uniform distribution, and otherwise a size close to one of
    /// the <c>Boundaries</c>.
    /// </summary>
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
