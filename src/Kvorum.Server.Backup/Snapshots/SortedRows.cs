using System.Buffers.Binary;
using Kvorum.Kv;
using Kvorum.Storage;

namespace Kvorum.Server.Backup.Snapshots;

/// <summary>A key and value in a bbolt bucket. The bytes are valid only until the next row is read.</summary>
internal readonly record struct BucketRow(ReadOnlyMemory<byte> Key, ReadOnlyMemory<byte> Value)
{
    /// <summary>Where the value starts in its file, if a <see cref="BoltReader"/> read the row.</summary>
    public long ValueOffset { get; init; }
}

/// <summary>Merges the runs of a <see cref="RowSorter"/> into revision order. It can be read more than once.</summary>
internal sealed class SortedRows(ScratchFile file, IReadOnlyList<SortedRun> runs)
{
    /// <summary>
    /// The total size of the read buffers of all sorted runs. It is exceeded only if that is necessary to give each run
    /// a buffer of <c>ReadAheadBytesPerRunMin</c>.
    /// </summary>
    private const int ReadAheadBytesMax = 8 << 20;

    private const int ReadAheadBytesPerRunMin = 4 << 10;
    private const int ReadAheadBytesPerRunMax = 256 << 10;

    public IEnumerable<BucketRow> Read()
    {
        var readAhead = Math.Clamp(
            ReadAheadBytesMax / Math.Max(1, runs.Count), ReadAheadBytesPerRunMin, ReadAheadBytesPerRunMax);
        var next = new PriorityQueue<Reader, Revision>(runs.Count);
        foreach (var run in runs)
        {
            var reader = new Reader(file, run, readAhead);
            if (reader.MoveNext())
            {
                next.Enqueue(reader, reader.Revision);
            }
        }

        using var codec = new BlockCodec();
        var stored = new byte[readAhead];
        var value = new byte[readAhead];
        while (next.TryPeek(out var reader, out _))
        {
            if (reader.StoredLength == reader.ValueLength)
            {
                reader.Read(EnsureCapacity(ref value, reader.ValueLength));
            }
            else
            {
                reader.Read(EnsureCapacity(ref stored, reader.StoredLength));
                if (!codec.TryDecode(
                    stored.AsSpan(0, reader.StoredLength), EnsureCapacity(ref value, reader.ValueLength)))
                {
                    throw new IOException("Scratch file: a compressed row is corrupt. Check the data disk.");
                }
            }

            yield return new BucketRow(reader.Key, value.AsMemory(0, reader.ValueLength));
            if (reader.MoveNext())
            {
                next.DequeueEnqueue(reader, reader.Revision);
            }
            else
            {
                next.Dequeue();
            }
        }
    }

    private static Span<byte> EnsureCapacity(ref byte[] buffer, int length)
    {
        if (buffer.Length < length)
        {
            buffer = new byte[Math.Max(2 * buffer.Length, length)];
        }

        return buffer.AsSpan(0, length);
    }

    /// <summary>Reads one run, a row at a time: its revision first, then its value.</summary>
    private sealed class Reader(ScratchFile file, SortedRun run, int readAheadBytes)
    {
        private readonly byte[] _buffer = new byte[readAheadBytes];
        private readonly byte[] _key = new byte[EtcdRow.RevisionBytesMax];
        private long _offset = run.Start;
        private int _start;
        private int _end;
        private int _keyLength;

        public ReadOnlyMemory<byte> Key => _key.AsMemory(0, _keyLength);

        public int ValueLength { get; private set; }

        public int StoredLength { get; private set; }

        public Revision Revision => new(
            BinaryPrimitives.ReadInt64BigEndian(_key), (int)BinaryPrimitives.ReadInt64BigEndian(_key.AsSpan(9)));

        public bool MoveNext()
        {
            if (_start == _end && _offset == run.End)
            {
                return false;
            }

            Span<byte> head = stackalloc byte[RowSorter.HeadBytes];
            Read(head);
            ValueLength = BinaryPrimitives.ReadInt32LittleEndian(head);
            StoredLength = BinaryPrimitives.ReadInt32LittleEndian(head[sizeof(int)..]);
            _keyLength = head[^1];
            Read(_key.AsSpan(0, _keyLength));
            return true;
        }

        /// <summary>
        /// Reads the run's next bytes. After each <c>MoveNext</c>, the caller must use this to read the row's stored
        /// value.
        /// </summary>
        public void Read(Span<byte> output)
        {
            while (output.Length > 0)
            {
                if (_start == _end)
                {
                    _start = 0;
                    _end = (int)Math.Min(_buffer.Length, run.End - _offset);
                    file.Read(_buffer.AsSpan(0, _end), _offset);
                    _offset += _end;
                }

                var length = Math.Min(output.Length, _end - _start);
                _buffer.AsSpan(_start, length).CopyTo(output);
                _start += length;
                output = output[length..];
            }
        }
    }
}
