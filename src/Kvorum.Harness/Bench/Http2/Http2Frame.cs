using System.Buffers;
using System.Buffers.Binary;

namespace Kvorum.Harness.Bench.Http2;

/// <summary>Kinds of frames (RFC 9113 §6).</summary>
internal enum FrameKind : byte
{
    Data = 0,
    Headers = 1,
    Reset = 3,
    Settings = 4,
    Ping = 6,
    GoAway = 7,
    WindowUpdate = 8,
}

/// <summary>The identifiers in a SETTINGS frame (RFC 9113 §6.5.2).</summary>
internal enum Setting : ushort
{
    HeaderTableBytes = 1,
    Push = 2,
    StreamsMax = 3,
    StreamWindow = 4,
}

/// <summary>A received frame of HTTP/2, valid as long as the bytes it was read from.</summary>
internal readonly ref struct Http2Frame
{
    public const int EndStream = 0x1;
    public const int Acknowledged = 0x1;
    public const int EndHeaders = 0x4;

    /// <summary>The default maximum size of a frame's payload.</summary>
    public const int ContentBytesMax = 16_384;

    public const int BytesMax = HeaderBytes + ContentBytesMax;

    /// <summary>The initial flow-control window of a connection and of each stream.</summary>
    public const int FirstWindow = 65_535;

    /// <summary>This client's receive window. It exceeds all responses in flight, so updates are rare.</summary>
    public const int ReceiveWindow = 256 * 1024 * 1024;

    public const int HeaderTableBytes = 4096;

    public const int SettingBytes = 6;

    private const int HeaderBytes = 9;
    private const int Padded = 0x8;
    private const int Prioritized = 0x20;
    private const int PriorityBytes = 5;

    private readonly int _flags;

    private Http2Frame(FrameKind kind, int flags, int stream, ReadOnlySpan<byte> content, int bytes)
    {
        Kind = kind;
        _flags = flags;
        Stream = stream;
        Content = content;
        Bytes = bytes;
    }

    public FrameKind Kind { get; }

    public int Stream { get; }

    /// <summary>The payload, without padding and priority fields.</summary>
    public ReadOnlySpan<byte> Content { get; }

    /// <summary>The total size of the frame, including its header.</summary>
    public int Bytes { get; }

    /// <summary>The number of bytes that count against the sender's flow-control window.</summary>
    public int WindowBytes => Bytes - HeaderBytes;

    public bool EndsStream => Kind is FrameKind.Data or FrameKind.Headers && Has(EndStream);

    /// <summary>The 32-bit payload of a WINDOW_UPDATE or RST_STREAM frame.</summary>
    public uint Number => BinaryPrimitives.ReadUInt32BigEndian(Content);

    public bool Has(int flag) => (_flags & flag) != 0;

    /// <returns>False if the frame is still incomplete.</returns>
    /// <exception cref="IOException">The frame is too large, so the data is not HTTP/2.</exception>
    public static bool TryRead(ReadOnlySpan<byte> received, out Http2Frame frame)
    {
        frame = default;
        if (received.Length < HeaderBytes)
        {
            return false;
        }

        var length = BinaryPrimitives.ReadInt32BigEndian(received) >>> 8;
        if (length > ContentBytesMax)
        {
            throw new IOException($"Expected an HTTP/2 frame of at most {ContentBytesMax} bytes, found {length}.");
        }

        if (received.Length < HeaderBytes + length)
        {
            return false;
        }

        var kind = (FrameKind)received[3];
        var flags = received[4];
        var stream = BinaryPrimitives.ReadInt32BigEndian(received[5..]) & int.MaxValue;
        var content = received.Slice(HeaderBytes, length);
        if (kind is FrameKind.Data or FrameKind.Headers)
        {
            content = (flags & Padded) != 0 ? content[1..^content[0]] : content;
            content = kind is FrameKind.Headers && (flags & Prioritized) != 0 ? content[PriorityBytes..] : content;
        }

        frame = new Http2Frame(kind, flags, stream, content, HeaderBytes + length);
        return true;
    }

    public static void Write(
        IBufferWriter<byte> output, FrameKind kind, int flags, int stream, ReadOnlySpan<byte> content)
    {
        var frame = output.GetSpan(HeaderBytes + content.Length);
        BinaryPrimitives.WriteInt32BigEndian(frame, content.Length << 8);
        frame[3] = (byte)kind;
        frame[4] = (byte)flags;
        BinaryPrimitives.WriteInt32BigEndian(frame[5..], stream);
        content.CopyTo(frame[HeaderBytes..]);
        output.Advance(HeaderBytes + content.Length);
    }

    public static void WriteWindowUpdate(IBufferWriter<byte> output, int stream, int bytes)
    {
        Span<byte> more = stackalloc byte[sizeof(int)];
        BinaryPrimitives.WriteInt32BigEndian(more, bytes);
        Write(output, FrameKind.WindowUpdate, 0, stream, more);
    }

    /// <summary>Writes the client's connection preface, settings and initial window update.</summary>
    public static void WritePreface(IBufferWriter<byte> output)
    {
        output.Write("PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n"u8);
        Span<byte> settings = stackalloc byte[2 * SettingBytes];
        BinaryPrimitives.WriteUInt16BigEndian(settings, (ushort)Setting.Push);
        BinaryPrimitives.WriteInt32BigEndian(settings[2..], 0);
        BinaryPrimitives.WriteUInt16BigEndian(settings[SettingBytes..], (ushort)Setting.StreamWindow);
        BinaryPrimitives.WriteInt32BigEndian(settings[(SettingBytes + 2)..], ReceiveWindow);
        Write(output, FrameKind.Settings, 0, 0, settings);
        WriteWindowUpdate(output, 0, ReceiveWindow - FirstWindow);
    }
}
