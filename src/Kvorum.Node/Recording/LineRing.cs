using System.Buffers;

namespace Kvorum.Node;

/// <summary>
/// A ring buffer of text lines with their sequence numbers and times. It grows to its size limit, and then evicts the
/// oldest lines. Not thread-safe.
/// </summary>
internal sealed class LineRing(int bytesMax)
{
    /// <summary>The memory of one line in addition to its text.</summary>
    private const int LineOverheadBytes = 32;

    private const int FirstBytes = 16 * 1024;
    private const int FirstLines = 128;

    private byte[] _bytes = new byte[Math.Min(FirstBytes, bytesMax)];
    private Line[] _lines = new Line[FirstLines];

    // These counters only increase. The array position is the counter modulo the array's length.
    private long _firstLine;
    private long _nextLine;
    private long _nextByte;

    /// <summary>
    /// The number of the oldest line. Valid numbers run from here up to <see cref="End"/>, exclusive.
    /// </summary>
    public long Begin => _firstLine;

    public long End => _nextLine;

    private long BytesUsed => _firstLine == _nextLine ? 0 : _nextByte - this[_firstLine].Start;

    public ref readonly Line this[long number] => ref _lines[number % _lines.Length];

    /// <summary>Adds a line that is the concatenation of three parts. Their total length must fit the buffer.</summary>
    public void Add(
        long sequence, long micros, bool isFull, ReadOnlySpan<byte> head, ReadOnlySpan<byte> fields,
        ReadOnlySpan<byte> tail)
    {
        var length = head.Length + fields.Length + tail.Length;
        while (_firstLine < _nextLine
            && BytesUsed + length + ((_nextLine - _firstLine + 1) * LineOverheadBytes) > bytesMax)
        {
            _firstLine++;
        }

        EnsureCapacity(length);
        _lines[_nextLine % _lines.Length] = new Line(sequence, micros, _nextByte, length, isFull);
        _nextLine++;
        Put(head);
        Put(fields);
        Put(tail);
    }

    /// <summary>
    /// Returns the position of the first line whose sequence number is above <paramref name="after"/>.
    /// </summary>
    public long FindAfter(long after)
    {
        var low = _firstLine;
        var high = _nextLine;
        while (low < high)
        {
            var middle = low + ((high - low) / 2);
            if (this[middle].Sequence > after)
            {
                high = middle;
            }
            else
            {
                low = middle + 1;
            }
        }

        return low;
    }

    public void CopyTo(in Line line, IBufferWriter<byte> lines)
    {
        var at = (int)(line.Start % _bytes.Length);
        var first = Math.Min(line.Length, _bytes.Length - at);
        lines.Write(_bytes.AsSpan(at, first));
        lines.Write(_bytes.AsSpan(0, line.Length - first));
    }

    private void Put(ReadOnlySpan<byte> part)
    {
        var at = (int)(_nextByte % _bytes.Length);
        var first = Math.Min(part.Length, _bytes.Length - at);
        part[..first].CopyTo(_bytes.AsSpan(at));
        part[first..].CopyTo(_bytes);
        _nextByte += part.Length;
    }

    private void EnsureCapacity(int length)
    {
        if (_nextLine - _firstLine == _lines.Length)
        {
            var lines = new Line[_lines.Length * 2];
            for (var number = _firstLine; number < _nextLine; number++)
            {
                lines[number % lines.Length] = this[number];
            }

            _lines = lines;
        }

        var used = BytesUsed;
        if (used + length <= _bytes.Length)
        {
            return;
        }

        var size = _bytes.Length;
        while (size < used + length)
        {
            size = (int)Math.Min(bytesMax, size * 2L);
        }

        var bytes = new byte[size];
        for (var position = _nextByte - used; position < _nextByte;)
        {
            var from = (int)(position % _bytes.Length);
            var to = (int)(position % size);
            var part = (int)Math.Min(_nextByte - position, Math.Min(_bytes.Length - from, size - to));
            _bytes.AsSpan(from, part).CopyTo(bytes.AsSpan(to));
            position += part;
        }

        _bytes = bytes;
    }

    /// <param name="Micros">The line's timestamp, in microseconds.</param>
    /// <param name="Start">The total bytes that were written to the buffer before this line.</param>
    /// <param name="IsFull">Whether the line is a full state rather than a delta.</param>
    public readonly record struct Line(long Sequence, long Micros, long Start, int Length, bool IsFull);
}
