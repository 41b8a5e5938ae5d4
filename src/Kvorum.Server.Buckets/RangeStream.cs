namespace Kvorum.Server.Buckets;

/// <summary>
/// Reads an S3 object with one range request per part, so that each request can have a timeout and no connection is
/// left idle in the middle of a response.
/// </summary>
/// <param name="readPart">Returns <paramref name="partBytes"/> from an offset, or fewer at the end.</param>
internal sealed class RangeStream(Func<long, byte[]> readPart, int partBytes) : Stream
{
    private ReadOnlyMemory<byte> _unread;
    private long _offset;
    private bool _hasEnded;

    public override bool CanRead => true;

    public override bool CanSeek => false;

    public override bool CanWrite => false;

    public override long Length => throw new NotSupportedException();

    public override long Position
    {
        get => throw new NotSupportedException();
        set => throw new NotSupportedException();
    }

    public override int Read(Span<byte> buffer)
    {
        if (_unread.IsEmpty && !_hasEnded)
        {
            _unread = readPart(_offset);
            _offset = _offset + _unread.Length;
            _hasEnded = _unread.Length < partBytes;
        }

        var count = Math.Min(buffer.Length, _unread.Length);
        _unread.Span[..count].CopyTo(buffer);
        _unread = _unread[count..];
        return count;
    }

    public override int Read(byte[] buffer, int offset, int count) => Read(buffer.AsSpan(offset, count));

    public override void Flush()
    {
    }

    public override long Seek(long offset, SeekOrigin origin) => throw new NotSupportedException();

    public override void SetLength(long value) => throw new NotSupportedException();

    public override void Write(byte[] buffer, int offset, int count) => throw new NotSupportedException();
}
