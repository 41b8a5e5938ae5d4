namespace Kvorum.Protocol.Resp;

/// <summary>Size limits for the values that a <see cref="RespReader"/> accepts.</summary>
public sealed record RespLimits
{
    /// <summary>The maximum bytes in one line, such as a number, a simple string or an error. Default 64 KiB.</summary>
    public int LineBytesMax { get; init; } = 64 << 10;

    /// <summary>The maximum bytes in one bulk string. Default 16 MiB.</summary>
    public int BulkBytesMax { get; init; } = 16 << 20;

    /// <summary>The maximum total bytes of all strings in one value. Default 64 MiB.</summary>
    public long ValueBytesMax { get; init; } = 64L << 20;

    /// <summary>The maximum total number of items in all arrays of one value. Default 1,048,576.</summary>
    public int ItemsMax { get; init; } = 1 << 20;

    /// <summary>The maximum nesting depth of arrays. Default 8.</summary>
    public int DepthMax { get; init; } = 8;
}
