using System.Buffers.Binary;

namespace Kvorum.Server.Backup.Snapshots;

/// <summary>
/// bbolt's file format, version 2. A file consists of fixed-size pages, each with its number, kind and count of
/// overflow pages. All integers are little-endian.
/// </summary>
internal static class BoltFormat
{
    public const int PageBytes = 4096;

    /// <summary>A page header: page number (u64), kind (u16), element count (u16), overflow pages (u32).</summary>
    public const int PageHeaderBytes = 16;

    /// <summary>The size of an element of a leaf or branch page, without its key and value.</summary>
    public const int ElementBytes = 16;

    /// <summary>
    /// The size of a bucket's header (root page and sequence), which is stored under the bucket's name.
    /// </summary>
    public const int BucketBytes = 16;

    public const ushort BranchKind = 0x01;
    public const ushort LeafKind = 0x02;
    public const ushort MetaKind = 0x04;
    public const ushort FreelistKind = 0x10;

    /// <summary>The flag of a leaf element whose value is a bucket.</summary>
    public const uint BucketFlag = 0x01;

    /// <summary>The size of a meta page's content, after the page header.</summary>
    public const int MetaBytes = 64;

    private const uint Magic = 0xED0C_DAED;
    private const uint Version = 2;

    public static void WritePageHeader(Span<byte> page, ulong number, ushort kind, int count, int overflowPages)
    {
        BinaryPrimitives.WriteUInt64LittleEndian(page, number);
        BinaryPrimitives.WriteUInt16LittleEndian(page[8..], kind);
        BinaryPrimitives.WriteUInt16LittleEndian(page[10..], checked((ushort)count));
        BinaryPrimitives.WriteUInt32LittleEndian(page[12..], (uint)overflowPages);
    }

    /// <summary>
    /// Writes one of the two meta pages that begin a file. Readers use the valid one with the higher transaction id.
    /// </summary>
    /// <param name="page">A zeroed buffer.</param>
    public static void WriteMeta(Span<byte> page, ulong number, in BoltExtent extent, ulong freelistPage)
    {
        WritePageHeader(page, number, MetaKind, 0, 0);
        var meta = page.Slice(PageHeaderBytes, MetaBytes);
        BinaryPrimitives.WriteUInt32LittleEndian(meta, Magic);
        BinaryPrimitives.WriteUInt32LittleEndian(meta[4..], Version);
        BinaryPrimitives.WriteUInt32LittleEndian(meta[8..], PageBytes);
        BinaryPrimitives.WriteUInt64LittleEndian(meta[16..], extent.RootPage);
        BinaryPrimitives.WriteUInt64LittleEndian(meta[32..], freelistPage);
        BinaryPrimitives.WriteUInt64LittleEndian(meta[40..], extent.PageCount);
        BinaryPrimitives.WriteUInt64LittleEndian(meta[48..], number); // The transaction id.
        BinaryPrimitives.WriteUInt64LittleEndian(meta[56..], Fnv1A(meta[..56]));
    }

    /// <param name="page">At least the page header and the following <see cref="MetaBytes"/> bytes.</param>
    /// <returns>False if this is not an intact meta page.</returns>
    public static bool TryReadMeta(
        ReadOnlySpan<byte> page, out int pageBytes, out BoltExtent extent, out ulong transaction)
    {
        var meta = page.Slice(PageHeaderBytes, MetaBytes);
        pageBytes = (int)BinaryPrimitives.ReadUInt32LittleEndian(meta[8..]);
        extent = new BoltExtent(
            BinaryPrimitives.ReadUInt64LittleEndian(meta[16..]), BinaryPrimitives.ReadUInt64LittleEndian(meta[40..]));
        transaction = BinaryPrimitives.ReadUInt64LittleEndian(meta[48..]);
        return BinaryPrimitives.ReadUInt32LittleEndian(meta) == Magic
            && BinaryPrimitives.ReadUInt32LittleEndian(meta[4..]) == Version
            && BinaryPrimitives.ReadUInt64LittleEndian(meta[56..]) == Fnv1A(meta[..56]);
    }

    /// <summary>Computes the 64-bit FNV-1a hash.</summary>
    private static ulong Fnv1A(ReadOnlySpan<byte> bytes)
    {
        var hash = 0xCBF2_9CE4_8422_2325;
        foreach (var one in bytes)
        {
            hash = (hash ^ one) * 0x0000_0100_0000_01B3;
        }

        return hash;
    }
}

/// <summary>The fields of the meta pages that are known only after the rest of the file is written.</summary>
/// <param name="RootPage">The root of the tree of bucket names.</param>
/// <param name="PageCount">The total number of pages.</param>
internal readonly record struct BoltExtent(ulong RootPage, ulong PageCount)
{
    public long Bytes => (long)PageCount * BoltFormat.PageBytes;
}
