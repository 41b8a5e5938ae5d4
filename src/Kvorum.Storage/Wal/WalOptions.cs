using Kvorum.Raft;

namespace Kvorum.Storage;

/// <summary>Settings of the write-ahead log.</summary>
public sealed record WalOptions
{
    /// <summary>The smallest segment, in bytes.</summary>
    public const long SegmentBytesMin = 512;

    /// <summary>The largest segment, in bytes.</summary>
    public const long SegmentBytesMax = 1024L * 1024 * 1024;

    /// <summary>
    /// The size in bytes up to which segment files grow. Each is zero-filled before use. Default 64 MiB.
    /// </summary>
    public long SegmentBytes { get; init; } = 64L * 1024 * 1024;

    /// <summary>
    /// The size of the first segment. Each later one is twice as large, up to <see cref="SegmentBytes"/>, so that a new
    /// node starts quickly and uses little disk space.
    /// </summary>
    internal long FirstSegmentBytes { get; init; } = 1024 * 1024;

    /// <summary>
    /// Whether to treat a torn final write as corruption. Set it if corruption was found earlier, because corruption
    /// near the end of the log can look like a torn write.
    /// </summary>
    public bool RefusesTornTail { get; init; }

    /// <summary>
    /// The cluster's id. Every segment header contains it, so that another cluster's segment is refused.
    /// </summary>
    public required ulong ClusterId { get; init; }

    /// <summary>The node's id, which every segment header contains.</summary>
    public required NodeId Node { get; init; }

    internal long SegmentBytesOf(ulong sequence) =>
        Math.Min(SegmentBytes, FirstSegmentBytes << (int)Math.Min(sequence - 1, 30));
}
