namespace Kvorum.Kv;

/// <summary>Receives a snapshot's bytes in order.</summary>
public delegate void ByteSink(ReadOnlySpan<byte> bytes);

/// <summary>Fills the buffer with the next bytes of a snapshot; 0 at the end.</summary>
public delegate int ByteSource(Span<byte> buffer);
