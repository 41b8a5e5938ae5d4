using System.Buffers.Binary;
using System.Runtime.InteropServices;
using Kvorum.Kv;
using Kvorum.Storage;

namespace Kvorum.Server.Etcd.Snapshots;

/// <summary>
/// Brings rows from the order of keys into that of revisions. As many as fit into memory are sorted and written to a
/// file, again and again; <see cref="SortedRows"/> reads them as one.
/// </summary>
internal sealed class RowSorter(ScratchFile file, BlockCodec codec, int batchBytes, CancellationToken cancel)
    : IRowVisitor
{
    /// <summary>Rows sorted at a time; where they lie may take as much again.</summary>
    public const int BatchBytes = 16 << 20;

    /// <summary>Before a row in the file: its value's length and stored length (u32), its revision's (u8).</summary>
    public const int HeadBytes = 9;

    /// <summary>Shorter values gain too little from compression, and longer ones would need a second buffer.</summary>
    private const int CompressedBytesMin = 1 << 10;

    private const int CompressedBytesMax = 1 << 20;

    private const int WriteBytes = 1 << 20;

    private readonly List<SortedRun> _runs = [];
    private readonly List<Place> _places = [];
    private byte[] _batch = new byte[batchBytes];
    private byte[] _value = [];
    private int _used;

    public bool Visit(in Row row)
    {
        cancel.ThrowIfCancellationRequested();
        var room = HeadBytes + EtcdRow.RevisionBytesMax + EtcdRow.ValueBytesMax(row);
        if (_batch.Length - _used < room)
        {
            WriteRun();
            if (_batch.Length < room)
            {
                _batch = new byte[room];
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
        _places.Add(new Place(row.Header.Mod, _used, length));
        _used += length;
        return true;
    }

    /// <summary>After the last row.</summary>
    public SortedRows End()
    {
        WriteRun();
        _batch = [];
        return new SortedRows(file, _runs);
    }

    /// <returns>The length of what has replaced the value.</returns>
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
        if (_places.Count == 0)
        {
            return;
        }

        var places = CollectionsMarshal.AsSpan(_places);
        places.Sort();
        var start = file.Length;
        var output = new byte[WriteBytes];
        var written = 0;
        foreach (var place in places)
        {
            var row = _batch.AsSpan(place.Offset, place.Length);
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
        _places.Clear();
        _used = 0;
    }

    private readonly record struct Place(Revision Revision, int Offset, int Length) : IComparable<Place>
    {
        public int CompareTo(Place other) => Revision.CompareTo(other.Revision);
    }
}

/// <summary>Where rows stand in the file that are in order.</summary>
internal readonly record struct SortedRun(long Start, long End);
