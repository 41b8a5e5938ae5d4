using System.Buffers.Binary;
using System.Text;
using Microsoft.Win32.SafeHandles;

namespace Kvorum.Server.Backup.Snapshots;

/// <summary>
/// Reads a bbolt database file. The file is untrusted, so every offset and length is validated before use.
/// </summary>
internal sealed class BoltReader
{
    /// <summary>The length that includes both meta pages' content, at any page size.</summary>
    public const int MetaEndMax = PageBytesMax + BoltFormat.PageHeaderBytes + BoltFormat.MetaBytes;

    private const int PageBytesMin = 1 << 10;
    private const int PageBytesMax = 1 << 16;

    /// <summary>The largest accepted page, including its overflow pages. bbolt itself limits values to 2 GiB.</summary>
    private const long LongPageBytesMax = 1L << 30;

    /// <summary>
    /// The maximum depth of a tree. No valid tree reaches it, as each branch has at least two children.
    /// </summary>
    private const int DepthMax = 64;

    private readonly SafeFileHandle _file;
    private readonly string _path;
    private readonly int _pageBytes;
    private readonly BoltExtent _extent;

    /// <exception cref="IOException">The file cannot be read.</exception>
    /// <exception cref="InvalidDataException">The file is not a bbolt database.</exception>
    public BoltReader(FileStream file, string path)
    {
        _path = path;
        _file = file.SafeFileHandle;
        (_pageBytes, _extent) = ReadMeta(_file) ?? throw new InvalidDataException(
            $"{path}: expected a snapshot of etcd, found "
            + $"{SnapshotFormat.Describe(SnapshotFormat.HeadOf(file), path)}.");
    }

    /// <summary>The database's length according to its meta page. The file may be longer, or truncated.</summary>
    public long End => (long)_extent.PageCount * _pageBytes;

    /// <summary>The bytes read so far. A page that is read twice counts twice.</summary>
    public long BytesRead { get; private set; }

    /// <summary>Whether a file begins as a database. Its first <see cref="MetaEndMax"/> bytes decide that.</summary>
    public static bool HasMeta(FileStream file) => ReadMeta(file.SafeFileHandle) is not null;

    /// <summary>Returns a bucket's rows in key order; none if the bucket does not exist.</summary>
    /// <exception cref="InvalidDataException">The file is damaged.</exception>
    public IEnumerable<BucketRow> Read(string bucket)
    {
        var name = Encoding.ASCII.GetBytes(bucket);
        var value = ReadOnlyMemory<byte>.Empty;
        var offset = 0L;
        foreach (var row in Walk(_extent.RootPage))
        {
            if (row.Key.Span.SequenceEqual(name))
            {
                value = row.Value;
                offset = row.ValueOffset;
                break;
            }
        }

        if (value.IsEmpty)
        {
            return [];
        }

        Require(value.Length >= BoltFormat.BucketBytes, $"a complete bucket '{bucket}'", $"{value.Length} bytes");
        var root = BinaryPrimitives.ReadUInt64LittleEndian(value.Span);

        // Root 0 means an inline bucket, whose only page is stored in the value itself.
        return root == 0
            ? RowsOf(Check(value[BoltFormat.BucketBytes..], 0, offset + BoltFormat.BucketBytes))
            : Walk(root);
    }

    /// <summary>Reads the value of a row again, from its <see cref="BucketRow.ValueOffset"/>.</summary>
    /// <exception cref="InvalidDataException">The file has become shorter.</exception>
    public void ReadValue(Span<byte> value, long offset)
    {
        ReadAt(value, (ulong)(offset / _pageBytes), offset);
        BytesRead += value.Length;
    }

    /// <summary>
    /// Reads the newest intact one of the file's two meta pages. The offset of the second meta page depends on the page
    /// size, which is not known yet, so every possible page size is tried.
    /// </summary>
    private static (int PageBytes, BoltExtent Extent)? ReadMeta(SafeFileHandle file)
    {
        (int PageBytes, BoltExtent Extent, ulong Transaction)? newest = null;
        for (var pageBytes = PageBytesMin; pageBytes <= PageBytesMax; pageBytes *= 2)
        {
            foreach (var offset in new[] { 0, pageBytes })
            {
                var meta = new byte[BoltFormat.PageHeaderBytes + BoltFormat.MetaBytes];
                if (RandomAccess.Read(file, meta, offset) == meta.Length
                    && BoltFormat.TryReadMeta(meta, out var size, out var extent, out var transaction)
                    && size == pageBytes && (newest is null || transaction > newest.Value.Transaction))
                {
                    newest = (size, extent, transaction);
                }
            }
        }

        return newest is { } found ? (found.PageBytes, found.Extent) : null;
    }

    private IEnumerable<BucketRow> Walk(ulong root)
    {
        var path = new Stack<(Page Page, int Next)>();
        path.Push((ReadPage(root), 0));
        var pagesRead = 1UL;
        while (path.TryPop(out var position))
        {
            if (position.Page.IsLeaf)
            {
                foreach (var row in RowsOf(position.Page))
                {
                    yield return row;
                }
            }
            else if (position.Next < position.Page.Count)
            {
                pagesRead++;
                path.Push((position.Page, position.Next + 1));
                Require(path.Count <= DepthMax && pagesRead <= _extent.PageCount, "a tree", "a page cycle");
                path.Push((ReadPage(ChildOf(position.Page, position.Next)), 0));
            }
        }
    }

    private static ulong ChildOf(Page page, int position)
    {
        var element = page.Bytes.Span.Slice(
            BoltFormat.PageHeaderBytes + (position * BoltFormat.ElementBytes), BoltFormat.ElementBytes);
        return BinaryPrimitives.ReadUInt64LittleEndian(element[8..]);
    }

    private IEnumerable<BucketRow> RowsOf(Page page)
    {
        Require(page.IsLeaf, "a leaf", "a branch");
        for (var position = 0; position < page.Count; position++)
        {
            var start = BoltFormat.PageHeaderBytes + (position * BoltFormat.ElementBytes);
            var element = page.Bytes.Span.Slice(start, BoltFormat.ElementBytes);
            var key = start + (long)BinaryPrimitives.ReadUInt32LittleEndian(element[4..]);
            var keyLength = BinaryPrimitives.ReadUInt32LittleEndian(element[8..]);
            var valueLength = BinaryPrimitives.ReadUInt32LittleEndian(element[12..]);
            Require(
                key + keyLength + valueLength <= page.Bytes.Length,
                $"rows within {NameOf(page.Number)}", "one that is longer");
            yield return new BucketRow(
                page.Bytes.Slice((int)key, (int)keyLength),
                page.Bytes.Slice((int)(key + keyLength), (int)valueLength))
            {
                ValueOffset = page.Offset + key + keyLength,
            };
        }
    }

    private Page ReadPage(ulong number)
    {
        Require(number >= 2 && number < _extent.PageCount, $"a page below {_extent.PageCount}", $"page {number}");
        var header = new byte[BoltFormat.PageHeaderBytes];
        var offset = (long)number * _pageBytes;
        ReadAt(header, number, offset);
        var found = BinaryPrimitives.ReadUInt64LittleEndian(header);
        Require(found == number, NameOf(number), $"page {found} in its place");
        var pages = 1 + (ulong)BinaryPrimitives.ReadUInt32LittleEndian(header.AsSpan(12));
        Require(
            number + pages <= _extent.PageCount && pages * (ulong)_pageBytes <= LongPageBytesMax,
            $"{NameOf(number)} within the file", $"{pages} pages");
        var bytes = new byte[(int)pages * _pageBytes];
        ReadAt(bytes, number, offset);
        BytesRead += bytes.Length;
        return Check(bytes, number, offset);
    }

    private Page Check(ReadOnlyMemory<byte> bytes, ulong number, long offset)
    {
        Require(bytes.Length >= BoltFormat.PageHeaderBytes, NameOf(number), $"{bytes.Length} bytes");
        var kind = BinaryPrimitives.ReadUInt16LittleEndian(bytes.Span[8..]);
        var count = BinaryPrimitives.ReadUInt16LittleEndian(bytes.Span[10..]);
        Require(
            kind is BoltFormat.LeafKind or BoltFormat.BranchKind, $"{NameOf(number)} as a leaf or branch",
            $"kind {kind}");
        Require(
            BoltFormat.PageHeaderBytes + (count * BoltFormat.ElementBytes) <= bytes.Length,
            $"{NameOf(number)} with room for its elements", $"{count} of them");
        return new Page(number, offset, bytes, kind == BoltFormat.LeafKind, count);
    }

    private void ReadAt(Span<byte> buffer, ulong page, long offset)
    {
        while (buffer.Length > 0)
        {
            var read = RandomAccess.Read(_file, buffer, offset);
            Require(read > 0, NameOf(page), $"the end of the file at offset {offset}");
            buffer = buffer[read..];
            offset += read;
        }
    }

    /// <summary>Describes a page for error messages. The number 0 stands for an inline bucket.</summary>
    private string NameOf(ulong page) =>
        page == 0 ? "an inline bucket" : $"page {page} at offset {(long)page * _pageBytes}";

    private void Require(bool condition, string expected, string found)
    {
        if (!condition)
        {
            throw new InvalidDataException($"{_path} is damaged: expected {expected}, found {found}.");
        }
    }

    private sealed record Page(ulong Number, long Offset, ReadOnlyMemory<byte> Bytes, bool IsLeaf, int Count);
}
