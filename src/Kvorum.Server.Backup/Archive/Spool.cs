using System.Buffers;
using Kvorum.Server.Backup.Snapshots;
using Kvorum.Server.Settings;

namespace Kvorum.Server.Backup.Archive;

/// <summary>
/// Buffers an archive file until it is uploaded. The end of the file is kept in memory, and the rest on the data disk.
/// As a result, a slow upload neither uses much memory nor keeps a snapshot of the storage engine open.
/// </summary>
internal sealed class Spool(ServerOptions options) : Stream
{
    private const int MemoryBytes = 2 << 20;

    /// <summary>
    /// The disk space that this buffer's temporary file must leave free, as a multiple of the WAL segment size.
    /// </summary>
    private const int ReservedSegments = 2;

    private byte[] _tail = ArrayPool<byte>.Shared.Rent(MemoryBytes);
    private int _tailLength;
    private ScratchFile? _head;

    public override bool CanRead => true;

    public override bool CanSeek => true;

    public override bool CanWrite => false;

    public override long Length => HeadLength + _tailLength;

    public override long Position { get; set; }

    private long HeadLength => _head?.Length ?? 0;

    /// <param name="bytes">At most <see cref="ArchiveFormat.FrameBytesMax"/>.</param>
    public void Append(ReadOnlySpan<byte> bytes)
    {
        if (_tailLength + bytes.Length > MemoryBytes)
        {
            _head ??= new ScratchFile(options.DataPath, ReservedSegments * options.Node.WalSegmentBytes);
            _head.Append(_tail.AsSpan(0, _tailLength));
            _tailLength = 0;
        }

        bytes.CopyTo(_tail.AsSpan(_tailLength));
        _tailLength += bytes.Length;
    }

    public override int Read(Span<byte> buffer)
    {
        var count = (int)Math.Clamp((Position < HeadLength ? HeadLength : Length) - Position, 0, buffer.Length);
        if (Position < HeadLength)
        {
            _head?.Read(buffer[..count], Position);
        }
        else if (count > 0)
        {
            _tail.AsSpan((int)(Position - HeadLength), count).CopyTo(buffer);
        }

        Position += count;
        return count;
    }

    public override int Read(byte[] buffer, int offset, int count) => Read(buffer.AsSpan(offset, count));

    public override long Seek(long offset, SeekOrigin origin) =>
        Position = offset + (origin is SeekOrigin.Begin ? 0 : origin is SeekOrigin.Current ? Position : Length);

    public override void Flush()
    {
    }

    public override void SetLength(long value) => throw new NotSupportedException();

    public override void Write(byte[] buffer, int offset, int count) => throw new NotSupportedException();

    protected override void Dispose(bool disposing)
    {
        if (Interlocked.Exchange(ref _tail, []) is { Length: > 0 } tail)
        {
            ArrayPool<byte>.Shared.Return(tail);
        }

        _head?.Dispose();
        base.Dispose(disposing);
    }
}
