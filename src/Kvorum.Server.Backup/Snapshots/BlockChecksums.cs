using System.Buffers.Binary;
using System.Numerics;

namespace Kvorum.Server.Backup.Snapshots;

/// <summary>
/// The checksums of a snapshot file's pages. The file's SHA-256 only detects corruption, whereas these checksums show
/// where it is. They are stored in the unused part of the third page, which is bbolt's freelist page, so other programs
/// see only an empty freelist.
/// </summary>
internal sealed class BlockChecksums
{
    /// <summary>
    /// The number of pages at the start of the file that have no checksum. They contain values, such as the file's
    /// length, that are known only after the rest of the file has been written.
    /// </summary>
    public const int HeadPages = 3;

    /// <summary>The file offset of the checksum table, which follows the third page's header.</summary>
    public const int Offset = ((HeadPages - 1) * BoltFormat.PageBytes) + BoltFormat.PageHeaderBytes;

    private const uint Magic = 0x4B76_4253;

    /// <summary>
    /// The table's header: magic, pages per block, block count and the table's own checksum (u32 each).
    /// </summary>
    private const int TableHeaderBytes = 16;

    private const int TableBytesMax = BoltFormat.PageBytes - BoltFormat.PageHeaderBytes;
    private const int BlocksMax = (TableBytesMax - TableHeaderBytes) / sizeof(uint);

    private readonly List<uint> _pages = [];
    private int _headPages;

    /// <summary>
    /// Computes the checksums of the next pages. Pass whole pages in file order, starting with page 0.
    /// </summary>
    public void Add(ReadOnlySpan<byte> pages)
    {
        for (; pages.Length > 0; pages = pages[BoltFormat.PageBytes..])
        {
            if (_headPages < HeadPages)
            {
                _headPages++;
                continue;
            }

            var sum = uint.MaxValue;
            for (var i = 0; i < BoltFormat.PageBytes; i += sizeof(ulong))
            {
                sum = BitOperations.Crc32C(sum, BinaryPrimitives.ReadUInt64LittleEndian(pages[i..]));
            }

            _pages.Add(sum);
        }
    }

    /// <summary>Writes the checksum table, which belongs at <see cref="Offset"/>.</summary>
    public void WriteTo(Span<byte> output)
    {
        var pagesPerBlock = Math.Max(1, (_pages.Count + BlocksMax - 1) / BlocksMax);
        var blocks = Blocks(pagesPerBlock);
        BinaryPrimitives.WriteUInt32LittleEndian(output, Magic);
        BinaryPrimitives.WriteUInt32LittleEndian(output[4..], (uint)pagesPerBlock);
        BinaryPrimitives.WriteUInt32LittleEndian(output[8..], (uint)blocks.Length);
        for (var i = 0; i < blocks.Length; i++)
        {
            BinaryPrimitives.WriteUInt32LittleEndian(output[(TableHeaderBytes + (i * sizeof(uint)))..], blocks[i]);
        }

        BinaryPrimitives.WriteUInt32LittleEndian(output[12..], SumOf(output, blocks.Length));
    }

    /// <summary>Compares the added pages with a file's checksum table.</summary>
    /// <param name="table">The file's bytes at <see cref="Offset"/>.</param>
    /// <returns>The byte range of the first corruption; null if the file has no checksum table.</returns>
    public (long From, long To)? FindDamage(ReadOnlySpan<byte> table)
    {
        const long HeadEnd = HeadPages * BoltFormat.PageBytes;
        var hasMagic = BinaryPrimitives.ReadUInt32LittleEndian(table) == Magic;
        var pagesPerBlock = BinaryPrimitives.ReadUInt32LittleEndian(table[4..]);
        var count = BinaryPrimitives.ReadUInt32LittleEndian(table[8..]);
        var isIntact = count <= BlocksMax && pagesPerBlock is > 0 and <= int.MaxValue
            && BinaryPrimitives.ReadUInt32LittleEndian(table[12..]) == SumOf(table, (int)count);
        if (!hasMagic || !isIntact)
        {
            return hasMagic || isIntact ? (HeadEnd - BoltFormat.PageBytes, HeadEnd) : null;
        }

        var found = Blocks((int)pagesPerBlock);
        var blockBytes = (long)pagesPerBlock * BoltFormat.PageBytes;
        for (var i = 0; i < Math.Min(found.Length, (int)count); i++)
        {
            if (found[i] != BinaryPrimitives.ReadUInt32LittleEndian(table[(TableHeaderBytes + (i * sizeof(uint)))..]))
            {
                var from = HeadEnd + (i * blockBytes);
                return (from, Math.Min(from + blockBytes, HeadEnd + ((long)_pages.Count * BoltFormat.PageBytes)));
            }
        }

        return (0, HeadEnd); // All blocks match, so the corruption must be in the leading pages.
    }

    private uint[] Blocks(int pagesPerBlock) => [.. _pages.Chunk(pagesPerBlock).Select(pages =>
        pages.Aggregate(uint.MaxValue, BitOperations.Crc32C))];

    /// <summary>
    /// Computes the checksum of the checksum table itself. It covers the expected magic number (not the stored one) and
    /// every other field of the table, except the field that stores this checksum.
    /// </summary>
    private static uint SumOf(ReadOnlySpan<byte> table, int blocks)
    {
        var sum = BitOperations.Crc32C(uint.MaxValue, Magic);
        sum = BitOperations.Crc32C(sum, BinaryPrimitives.ReadUInt64LittleEndian(table[4..]));
        for (var i = 0; i < blocks; i++)
        {
            sum = BitOperations.Crc32C(
                sum, BinaryPrimitives.ReadUInt32LittleEndian(table[(TableHeaderBytes + (i * sizeof(uint)))..]));
        }

        return sum;
    }
}
