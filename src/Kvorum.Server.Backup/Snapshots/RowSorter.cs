using System.Buffers.Binary;
using System.Runtime.InteropServices;
using Kvorum.Kv;
using Kvorum.Storage;

namespace Kvorum.Server.Backup.Snapshots;

/// <summary>
/// An external sort of rows from key order into revision order. It sorts batches in memory and writes each to a file as
/// a run; <see cref="SortedRows"/> merges the runs.
/// </summary>
internal sealed class RowSorter(ScratchFile file, BlockCodec codec, int batchBytes, CancellationToken cancel)
    : IRowVisitor
{
    /// <summary>
    /// The total size of the rows that are sorted in memory at one time. The sort index may need the same amount of
    /// memory in addition.
    /// </summary>
    public const int BatchBytes = 16 << 20;

    /// <summary>A row's header in the file: value length (u32), stored length (u32), revision length (u8).</summary>
    public const int HeadBytes = 9;

    /// <summary>
    /// The range of value sizes that are compressed. Shorter values gain too little, and longer ones would need a large
    /// second buffer.
    /// </summary>
    private const int CompressedBytesMin = 1 << 10;

    private const int CompressedBytesMax = 1 << 20;

    private const int WriteBytes = 1 << 20;

    private readonly List<SortedRun> _runs = [];
    private readonly List<RowLocation> _locations = [];
    private byte[] _batch = new byte[batchBytes];
    private byte[] _value = [];
    private int _used;

    public bool Visit(in Row row)
    {
        cancel.ThrowIfCancellationRequested();
        var bytesNeeded = HeadBytes + EtcdRow.RevisionBytesMax + EtcdRow.ValueBytesMax(row);
        if (_batch.Length - _used < bytesNeeded)
        {
            WriteRun();
            if (_batch.Length < bytesNeeded)
            {
                _batch = new byte[bytesNeeded];
            }
        }

        var output = _batch.AsSpan(_used);
        var revisionLength = EtcdRow.WriteRevision(output[HeadBytes..], row.Header.Mod, row.Header.IsTombstone);
        var valueLength = EtcdRow.WriteValue(output[(HeadBytes + revisionLength)..], row);
        BinaryPrimitives.WriteInt32LittleEndian(output, valueLength);
        var storedLength = Compress(output.Slice(HeadBytes + revisionLength, valueLength));
        BinaryPrimitives.WriteInt32LittleEndian(output[sizeof(int)..], storedLength);
        output[HeadBytes - 1] = (byte)revisionLength;
        var length = HeadBytes + revisionLength + storedLength;
        _locations.Add(new RowLocation(row.Header.Mod, _used, length));
        _used += length;
        return true;
    }

    /// <summary>Writes the final run. Call it after the last row.</summary>
    public SortedRows End()
    {
        WriteRun();
        _batch = [];
        return new SortedRows(file, _runs);
    }

    /// <summary>Compresses a value in place, if its size is in the range that is worth compressing.</summary>
    /// <returns>The value's new length.</returns>
    private int Compress(Span<byte> value)
    {
        if (value.Length is < CompressedBytesMin or > CompressedBytesMax)
        {
            return value.Length;
        }

        if (_value.Length < value.Length)
        {
            _value = new byte[Math.Min(2 * value.Length, CompressedBytesMax)];
        }

        value.CopyTo(_value);
        return codec.Encode(_value.AsSpan(0, value.Length), value);
    }

    private void WriteRun()
    {
        if (_locations.Count == 0)
        {
            return;
        }

        var locations = CollectionsMarshal.AsSpan(_locations);
        locations.Sort();
        var start = file.Length;
        var output = new byte[WriteBytes];
        var written = 0;
        foreach (var location in locations)
        {
            var row = _batch.AsSpan(location.Offset, location.Length);
            if (output.Length - written < row.Length)
            {
                file.Append(output.AsSpan(0, written));
                written = 0;
            }

            if (output.Length < row.Length)
            {
                file.Append(row);
                continue;
            }

            row.CopyTo(output.AsSpan(written));
            written += row.Length;
        }

        file.Append(output.AsSpan(0, written));
        _runs.Add(new SortedRun(start, file.Length));
        _locations.Clear();
        _used = 0;
    }

    private readonly record struct RowLocation(Revision Revision, int Offset, int Length) : IComparable<RowLocation>
    {
        public int CompareTo(RowLocation other) => Revision.CompareTo(other.Revision);
    }
}

/// <summary>The byte range of one sorted run in the scratch file.</summary>
internal readonly record struct SortedRun(long Start, long End);
