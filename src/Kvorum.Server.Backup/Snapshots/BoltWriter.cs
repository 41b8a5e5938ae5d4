using System.Buffers;
using System.Buffers.Binary;

namespace Kvorum.Server.Backup.Snapshots;

/// <summary>
/// Writes a bbolt database file sequentially. Buckets must come in name order, and their rows in key order. A leaf is
/// written as soon as it is full, and a branch after its children, so only one page per tree level is in memory.
/// </summary>
/// <remarks>
/// The meta pages come first but contain the root page and the file's length. The rows are therefore written twice:
/// once to compute the <see cref="BoltExtent"/>, and again to produce the file.
/// </remarks>
internal sealed class BoltWriter
{
    private const ulong FreelistPage = 2;

    /// <summary>The minimum number of children of a branch page; bbolt's consistency check rejects fewer.</summary>
    private const int ChildrenMin = 2;

    private readonly BoltPage _leaf = new(BoltFormat.LeafKind);

    /// <summary>
    /// The open branch page of each level, lowest first. A level is added when the one below fills a page.
    /// </summary>
    private readonly List<BoltPage> _branches = [];

    private readonly List<(byte[] Name, ulong RootPage)> _buckets = [];
    private ulong _nextPage = FreelistPage + 1;

    /// <param name="extent">
    /// In the second pass, the result of <see cref="End"/> from the first pass. In the first pass, any value.
    /// </param>
    /// <param name="sums">In the second pass, the page checksums from the first pass. In the first pass, null.</param>
    public BoltWriter(BoltExtent extent, BlockChecksums? sums = null)
    {
        var head = Output.GetSpan((int)_nextPage * BoltFormat.PageBytes)[..((int)_nextPage * BoltFormat.PageBytes)];
        head.Clear();
        BoltFormat.WriteMeta(head, 0, extent, FreelistPage);
        BoltFormat.WriteMeta(head[BoltFormat.PageBytes..], 1, extent, FreelistPage);
        BoltFormat.WritePageHeader(head[(2 * BoltFormat.PageBytes)..], FreelistPage, BoltFormat.FreelistKind, 0, 0);
        sums?.WriteTo(head[BlockChecksums.Offset..]);
        Output.Advance(head.Length);
    }

    /// <summary>The finished pages. The caller resets the buffer after consuming them.</summary>
    public ArrayBufferWriter<byte> Output { get; } = new();

    /// <summary>Adds a row to the bucket that is being written.</summary>
    public void Put(ReadOnlySpan<byte> key, ReadOnlySpan<byte> value) => Put(0, key, value);

    /// <summary>Ends a bucket, which holds the rows added since the previous one. It may be empty.</summary>
    public void EndBucket(ReadOnlySpan<byte> name) => _buckets.Add((name.ToArray(), EndTree()));

    /// <summary>Ends the file.</summary>
    public BoltExtent End()
    {
        Span<byte> bucket = stackalloc byte[BoltFormat.BucketBytes];
        bucket.Clear();
        foreach (var (name, rootPage) in _buckets)
        {
            BinaryPrimitives.WriteUInt64LittleEndian(bucket, rootPage);
            Put(BoltFormat.BucketFlag, name, bucket);
        }

        var root = EndTree();
        return new BoltExtent(root, _nextPage);
    }

    private void Put(uint flags, ReadOnlySpan<byte> key, ReadOnlySpan<byte> value)
    {
        if (_leaf.Count > 0 && !_leaf.HasSpaceFor(key.Length, value.Length))
        {
            WritePage(_leaf, _leaf.Count, level: 0);
        }

        _leaf.Add(flags, key, value);
    }

    /// <summary>Writes the last, partly filled page of each level.</summary>
    /// <returns>The page of the root.</returns>
    private ulong EndTree()
    {
        var page = _leaf;
        for (var level = 0; ; level++)
        {
            if (level == _branches.Count)
            {
                var root = _nextPage;
                _nextPage += (ulong)page.Write(page.Count, root, Output);
                _branches.Clear();
                return root;
            }

            WritePage(page, page.Count, level);
            page = _branches[level];
        }
    }

    /// <summary>Writes a page and adds it to its parent branch.</summary>
    private void WritePage(BoltPage page, int count, int level)
    {
        var number = _nextPage;
        var firstKey = page.FirstKey.ToArray();
        _nextPage += (ulong)page.Write(count, number, Output);
        if (level == _branches.Count)
        {
            _branches.Add(new BoltPage(BoltFormat.BranchKind));
        }

        var parent = _branches[level];
        if (parent.Count > ChildrenMin && !parent.HasSpaceFor(firstKey.Length, 0))
        {
            // Keep one child for the next branch page, so that it has at least two.
            WritePage(parent, parent.Count - 1, level + 1);
        }

        parent.Add(number, firstKey, []);
    }
}
