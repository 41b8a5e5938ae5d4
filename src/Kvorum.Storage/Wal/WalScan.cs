namespace Kvorum.Storage;

/// <summary>A segment as it was found, read through a window: it may be larger than memory.</summary>
internal sealed class WalScan(WalSegment segment, WalSegmentHeader header, WalWindow window)
{
    private long? _written;

    public WalSegment Segment => segment;

    public WalSegmentHeader Header => header;

    /// <summary>The record before <see cref="End"/>; null when there is none.</summary>
    public WalRecordHeader? Last { get; set; }

    /// <summary>Where the records end; a sealed record is not counted.</summary>
    public long End { get; set; } = WalSegmentHeader.Bytes;

    /// <summary>Checksum of the last record, of the header when there is none.</summary>
    public uint Chain => Last?.Checksum ?? segment.Salt;

    public bool IsSealed { get; set; }

    /// <summary>
    /// The lowest segment that belongs to the log, by the last checkpoint in here; 0 when there is none.
    /// </summary>
    public ulong FirstSegment { get; set; }

    /// <summary>Where the last byte that is not zero ends. The first call reads the whole file.</summary>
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

    /// <summary>Whether a header that belongs here stands at this place; see <see cref="IsWhole"/>.</summary>
    public bool TryReadAt(long offset, out WalRecordHeader record) => WalRecordHeader.TryRead(
        Read(offset, WalRecordHeader.Bytes).Span, segment.Size - offset, segment.Sequence, (uint)offset, out record);

    public bool IsWhole(in WalRecordHeader record) =>
        record.Matches(segment.Salt, Read(record.Offset, record.PaddedLength).Span);

    /// <summary>Valid until the next read.</summary>
    public ReadOnlyMemory<byte> BodyOf(in WalRecordHeader record) =>
        Read(record.Offset, record.Length)[WalRecordHeader.Bytes..];

    /// <summary>Fewer bytes at the end of the file; valid until the next read.</summary>
    public ReadOnlyMemory<byte> Read(long offset, int length) =>
        window.Read(segment.File, segment.Size, offset, length);
}

/// <summary>The one buffer through which all segments are read; it grows to the largest record.</summary>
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
            (_file, _start, _count) = (null, offset, (int)Math.Min(Math.Max(length, Bytes), fileBytes - offset));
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
