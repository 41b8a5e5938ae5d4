using System.Text;

namespace Kvorum.Protocol.Resp;

/// <summary>The type of a RESP value. Each number is the type's first byte on the wire.</summary>
public enum RespKind : byte
{
    /// <summary>No value, as in a <c>default</c> instance.</summary>
    None = 0,

    /// <summary>A short text without line breaks, such as <c>OK</c>.</summary>
    Simple = (byte)'+',

    /// <summary>An error message, without line breaks.</summary>
    Error = (byte)'-',

    Integer = (byte)':',

    /// <summary>Any bytes, or null.</summary>
    Bulk = (byte)'$',

    /// <summary>Values of any kind, or null.</summary>
    Array = (byte)'*',
}

/// <summary>One value of the Redis serialization protocol, version 2 (redis.io, "RESP protocol spec").</summary>
public readonly struct RespValue
{
    private readonly ReadOnlyMemory<byte> _bytes;
    private readonly IReadOnlyList<RespValue>? _items;

    private RespValue(
        RespKind kind, bool isNull, long integer, ReadOnlyMemory<byte> bytes, IReadOnlyList<RespValue>? items)
    {
        Kind = kind;
        IsNull = isNull;
        Integer = integer;
        _bytes = bytes;
        _items = items;
    }

    public RespKind Kind { get; }

    /// <summary>Whether this is a null bulk string or a null array.</summary>
    public bool IsNull { get; }

    /// <summary>The value of a <see cref="RespKind.Integer"/>; otherwise 0.</summary>
    public long Integer { get; }

    /// <summary>The content of a string or an error; otherwise empty.</summary>
    public ReadOnlyMemory<byte> Bytes => _bytes;

    /// <summary>The items of an array; otherwise empty.</summary>
    public IReadOnlyList<RespValue> Items => _items ?? [];

    public bool IsError => Kind is RespKind.Error;

    /// <summary>
    /// The content as UTF-8 text, or an integer in decimal, for display and for comparison with keywords.
    /// </summary>
    public string Text => Kind is RespKind.Integer
        ? Integer.ToString("D", null)
        : Encoding.UTF8.GetString(_bytes.Span);

    public static RespValue NullBulk => new(RespKind.Bulk, isNull: true, 0, default, null);

    public static RespValue NullArray => new(RespKind.Array, isNull: true, 0, default, null);

    public static RespValue OfInteger(long integer) => new(RespKind.Integer, isNull: false, integer, default, null);

    public static RespValue OfBulk(ReadOnlyMemory<byte> bytes) => new(RespKind.Bulk, isNull: false, 0, bytes, null);

    public static RespValue OfArray(IReadOnlyList<RespValue> items) =>
        new(RespKind.Array, isNull: false, 0, default, items);

    /// <param name="text">Must not contain line breaks, or writing the value fails.</param>
    public static RespValue OfSimple(ReadOnlyMemory<byte> text) => new(RespKind.Simple, isNull: false, 0, text, null);

    /// <param name="text">One line that begins with an upper-case word, such as <c>ERR</c>.</param>
    public static RespValue OfError(ReadOnlyMemory<byte> text) => new(RespKind.Error, isNull: false, 0, text, null);
}
