using System.Buffers.Text;
using System.Text;

namespace Kvorum.Protocol.Resp;

/// <summary>
/// An incremental RESP2 parser that accepts input in chunks of any size. It never rescans earlier input, and its memory
/// grows only with the bytes received. Not thread-safe.
/// </summary>
/// <remarks>Inline commands (as typed into telnet) and RESP3 types are rejected.</remarks>
public sealed class RespReader
{
    private const int BufferBytesMin = 4096;

    /// <summary>How many bytes of invalid input an error message quotes.</summary>
    private const int ShownBytesMax = 32;

    private readonly RespLimits _limits;
    private readonly List<OpenArray> _open = [];
    private byte[] _buffer = [];
    private int _start;
    private int _end;
    private int _searched;
    private int _awaitedBulk = -1;
    private long _valueBytes;
    private int _valueItems;

    public RespReader(RespLimits? limits = null) => _limits = limits ?? new RespLimits();

    /// <summary>Whether all input has been consumed, and it ended with a complete value.</summary>
    public bool IsAtStart => _start == _end && _open.Count == 0 && _awaitedBulk < 0;

    /// <summary>Copies received bytes into the parser's buffer, so the caller may reuse their memory.</summary>
    public void Add(ReadOnlySpan<byte> received)
    {
        if (_buffer.Length - _end < received.Length)
        {
            EnsureCapacity(received.Length);
        }

        received.CopyTo(_buffer.AsSpan(_end));
        _end += received.Length;
    }

    /// <summary>Reads the next complete value.</summary>
    /// <returns>False if more input is needed.</returns>
    /// <exception cref="RespException">
    /// The input is not valid RESP or exceeds a limit. The stream cannot continue.
    /// </exception>
    public bool TryRead(out RespValue value)
    {
        while (TryReadItem(out value))
        {
            if (value.Kind is not RespKind.None && TryClose(ref value))
            {
                _valueBytes = 0;
                _valueItems = 0;
                return true;
            }
        }

        return false;
    }

    /// <summary>
    /// Adds a value to the innermost open array, and closes each array that thereby becomes complete.
    /// </summary>
    /// <returns>Whether a top-level value is complete.</returns>
    private bool TryClose(ref RespValue value)
    {
        while (_open.Count > 0)
        {
            var (items, count) = _open[^1];
            items.Add(value);
            if (items.Count < count)
            {
                return false;
            }

            _open.RemoveAt(_open.Count - 1);
            value = RespValue.OfArray(items);
        }

        return true;
    }

    /// <summary>
    /// Reads a scalar or an array's header. The header of a non-empty array yields <see cref="RespKind.None"/>.
    /// </summary>
    private bool TryReadItem(out RespValue value)
    {
        value = default;
        if (_awaitedBulk >= 0)
        {
            return TryReadBulk(out value);
        }

        if (!TryReadLine(out var line))
        {
            return false;
        }

        if (line.IsEmpty)
        {
            throw new RespException("RESP: expected a value, found an empty line.");
        }

        var rest = line[1..];
        switch ((RespKind)line[0])
        {
            case RespKind.Simple:
                value = RespValue.OfSimple(Counted(rest));
                return true;
            case RespKind.Error:
                value = RespValue.OfError(Counted(rest));
                return true;
            case RespKind.Integer:
                value = RespValue.OfInteger(Number(rest, line));
                return true;
            case RespKind.Bulk when Length(rest, line, _limits.BulkBytesMax) is { } bytes:
                Count(bytes);
                _awaitedBulk = bytes;
                return TryReadBulk(out value);
            case RespKind.Bulk:
                value = RespValue.NullBulk;
                return true;
            case RespKind.Array:
                value = OpenOrEmpty(Length(rest, line, _limits.ItemsMax));
                return true;
            default:
                throw new RespException(
                    $"RESP: expected a value that begins with +, -, :, $ or *, found {Shown(line)}.");
        }
    }

    /// <summary>Returns a null or empty array at once. Otherwise it opens an array for the items to come.</summary>
    private RespValue OpenOrEmpty(int? count)
    {
        if (count is not > 0)
        {
            return count is null ? RespValue.NullArray : RespValue.OfArray([]);
        }

        _valueItems += count.Value;
        if (_valueItems > _limits.ItemsMax || _valueItems < 0)
        {
            throw new RespException($"RESP: expected at most {_limits.ItemsMax} items in a value, found more.");
        }

        if (_open.Count == _limits.DepthMax)
        {
            throw new RespException($"RESP: expected at most {_limits.DepthMax} arrays in each other, found more.");
        }

        _open.Add(new OpenArray([], count.Value));
        return default;
    }

    private bool TryReadBulk(out RespValue value)
    {
        value = default;
        if (_end - _start < _awaitedBulk + 2)
        {
            return false;
        }

        if (!_buffer.AsSpan(_start + _awaitedBulk, 2).SequenceEqual("\r\n"u8))
        {
            throw new RespException(
                $"RESP: expected a line break after the {_awaitedBulk} bytes of a string, found none.");
        }

        value = RespValue.OfBulk(_buffer.AsSpan(_start, _awaitedBulk).ToArray());
        _start += _awaitedBulk + 2;
        _searched = _start;
        _awaitedBulk = -1;
        return true;
    }

    private bool TryReadLine(out ReadOnlySpan<byte> line)
    {
        line = default;
        var found = _buffer.AsSpan(_searched, _end - _searched).IndexOf((byte)'\n');
        var lineEnd = found < 0 ? _end : _searched + found;
        if (lineEnd - _start > _limits.LineBytesMax + 2)
        {
            throw new RespException(
                $"RESP: expected lines of at most {_limits.LineBytesMax} bytes, found a longer one.");
        }

        _searched = lineEnd;
        if (found < 0)
        {
            return false;
        }

        line = _buffer.AsSpan(_start, lineEnd - _start);
        _start = lineEnd + 1;
        _searched = _start;
        if (line.IndexOf((byte)'\r') != line.Length - 1 || line.IsEmpty)
        {
            throw new RespException($"RESP: expected a line that ends with CR LF, found {Shown(line)}.");
        }

        line = line[..^1];
        return true;
    }

    private byte[] Counted(ReadOnlySpan<byte> text)
    {
        Count(text.Length);
        return text.ToArray();
    }

    private void Count(int bytes)
    {
        _valueBytes += bytes;
        if (_valueBytes > _limits.ValueBytesMax)
        {
            throw new RespException($"RESP: expected at most {_limits.ValueBytesMax} bytes in a value, found more.");
        }
    }

    /// <summary>Parses a length. Returns null for -1, which denotes a null string or array.</summary>
    private static int? Length(ReadOnlySpan<byte> digits, ReadOnlySpan<byte> line, int max) =>
        Number(digits, line) switch
        {
            -1 => null,
            < 0 => throw new RespException($"RESP: expected a length, found {Shown(line)}."),
            var length when length > max =>
                throw new RespException($"RESP: expected a length of at most {max}, found {Shown(line)}."),
            var length => (int)length,
        };

    private static long Number(ReadOnlySpan<byte> digits, ReadOnlySpan<byte> line) =>
        Utf8Parser.TryParse(digits, out long number, out var read) && read == digits.Length
            ? number
            : throw new RespException($"RESP: expected a whole number, found {Shown(line)}.");

    private static string Shown(ReadOnlySpan<byte> line)
    {
        var text = new StringBuilder("'");
        foreach (var letter in line[..Math.Min(line.Length, ShownBytesMax)])
        {
            text.Append(letter is >= 0x20 and < 0x7f ? (char)letter : '.');
        }

        return text.Append(line.Length > ShownBytesMax ? "…'" : "'").ToString();
    }

    /// <summary>Moves the unread bytes to the front, and grows the buffer if it would be more than half full.</summary>
    private void EnsureCapacity(int bytes)
    {
        var unread = _end - _start;
        var needed = checked(unread + bytes);
        var target = needed <= _buffer.Length / 2
            ? _buffer
            : new byte[Math.Max(BufferBytesMin, (int)Math.Min(Array.MaxLength, 2L * needed))];
        _buffer.AsSpan(_start, unread).CopyTo(target);
        _buffer = target;
        _searched -= _start;
        _start = 0;
        _end = unread;
    }

    private readonly record struct OpenArray(List<RespValue> Items, int Count);
}
