namespace Kvorum.Kv;

/// <summary>Receives a snapshot's bytes in order.</summary>
internal delegate void ByteSink(ReadOnlySpan<byte> bytes);

/// <summary>Reads the next bytes of a snapshot into the buffer, and returns their count; 0 at the end.</summary>
internal delegate int ByteSource(Span<byte> buffer);
