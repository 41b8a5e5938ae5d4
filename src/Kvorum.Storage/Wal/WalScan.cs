namespace Kvorum.Storage;

/// <summary>
/// The state of a scan of one segment. It reads through a fixed window, since a segment may not fit in memory.
/// </summary>
internal sealed class WalScan(WalSegment segment, WalSegmentHeader header, WalWindow window)
{
    private long? _written;

    public WalSegment Segment => segment;

    public WalSegmentHeader Header => header;

    /// <summary>The record before <see cref="End"/>; null when there is none.</summary>
    public WalRecordHeader? Last { get; set; }

    /// <summary>The offset after the last record, excluding the record that seals the segment.</summary>
    public long End { get; set; } = WalSegmentHeader.Bytes;

    /// <summary>The checksum of the last record, or of the header if there is no record.</summary>
    public uint Chain => Last?.Checksum ?? segment.Salt;

    public bool IsSealed { get; set; }

    /// <summary>
    /// The sequence number of the log's first segment, as recorded in this segment's last checkpoint record; 0 if this
    /// segment has no checkpoint.
    /// </summary>
    public ulong FirstSegment { get; set; }

    /// <summary>Returns the offset after the last non-zero byte. The first call reads the entire file.</summary>
    public long FindWritten()
    {
        if (_written is { } known)
        {
            return known;
        }

        long written = 0;
        for (long offset = 0; offset < segment.Size; offset += WalWindow.Bytes)
        {
            var last = Read(offset, WalWindow.Bytes).Span.LastIndexOfAnyExcept((byte)0);
            written = last < 0 ? written : offset + last + 1;
        }

        _written = written;
        return written;
    }

    /// <summary>
    /// Reads a record header that is valid for this offset. <see cref="IsIntact"/> verifies the checksum.
    /// </summary>
    public bool TryReadAt(long offset, out WalRecordHeader record) => WalRecordHeader.TryRead(
        Read(offset, WalRecordHeader.Bytes).Span, segment.Size - offset, segment.Sequence, (uint)offset, out record);

    public bool IsIntact(in WalRecordHeader record) =>
        record.Matches(segment.Salt, Read(record.Offset, record.PaddedLength).Span);

    /// <summary>Returns a record's body, which is valid until the next read.</summary>
    public ReadOnlyMemory<byte> BodyOf(in WalRecordHeader record) =>
        Read(record.Offset, record.Length)[WalRecordHeader.Bytes..];

    /// <summary>Reads bytes of the segment, or fewer at its end. They are valid until the next read.</summary>
    public ReadOnlyMemory<byte> Read(long offset, int length) =>
        window.Read(segment.File, segment.Size, offset, length);
}

/// <summary>The read buffer that the scans of all segments share. It grows to fit the largest record.</summary>
internal sealed class WalWindow
{
    public const int Bytes = 1024 * 1024;

    private byte[] _buffer = [];
    private IDiskFile? _file;
    private long _start;
    private int _count;

    /// <exception cref="WalCorruptException">The bytes cannot be read.</exception>
    public ReadOnlyMemory<byte> Read(IDiskFile file, long fileBytes, long offset, int length)
    {
        length = (int)Math.Min(length, fileBytes - offset);
        if (file != _file || offset < _start || offset + length > _start + _count)
        {
            _file = null;
            _start = offset;
            _count = (int)Math.Min(Math.Max(length, Bytes), fileBytes - offset);
            if (_buffer.Length < _count)
            {
                _buffer = LargeArray.Allocate(_count);
            }

            WalReader.ReadExactly(file, _buffer.AsSpan(0, _count), offset);
            _file = file;
        }

        return _buffer.AsMemory((int)(offset - _start), length);
    }
}
