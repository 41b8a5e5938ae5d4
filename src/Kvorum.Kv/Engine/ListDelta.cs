using System.Buffers.Binary;
using System.Numerics;

namespace Kvorum.Kv;

/// <summary>
/// The change that one append makes to a list value: the new list is the first <see cref="Offset"/> bytes of the
/// previous one, followed by <see cref="Suffix"/>. Engines and snapshots share the encoding (docs/internals/formats.md,
/// "List deltas").
/// </summary>
internal readonly ref struct ListDelta(ReadOnlySpan<byte> encoded)
{
    internal const int HeaderBytes = 4 + 4;

    public ReadOnlySpan<byte> Encoded { get; } = encoded;

    public int Offset => BinaryPrimitives.ReadInt32LittleEndian(Encoded);

    /// <summary>
    /// The appended JSON text: a comma unless the list was empty, the quoted item, and the closing bracket.
    /// </summary>
    public ReadOnlySpan<byte> Suffix => Encoded[HeaderBytes..];

    /// <summary>
    /// The number of items in the new list. It is stored so that the next append need not parse the list.
    /// </summary>
    internal int ItemCount => BinaryPrimitives.ReadInt32LittleEndian(Encoded[4..]);

    /// <summary>The length in bytes of the complete list after this delta.</summary>
    public int ListLength => Offset + Suffix.Length;

    /// <summary>
    /// Completes an encoded delta by writing its header into a buffer that already holds the appended text.
    /// </summary>
    internal static ListDelta Complete(Span<byte> encoded, int offset, int itemCount)
    {
        BinaryPrimitives.WriteInt32LittleEndian(encoded, offset);
        BinaryPrimitives.WriteInt32LittleEndian(encoded[4..], itemCount);
        return new ListDelta(encoded);
    }

    /// <summary>
    /// Whether the delta keeps all of the previous value except its closing bracket. Only such deltas are stored.
    /// </summary>
    internal bool Extends(int previousLength) => Offset > 0 && Offset == previousLength - 1;

    /// <summary>
    /// Whether to store this append as a delta. If not, the complete list is stored, and starts a new chain of deltas.
    /// </summary>
    /// <remarks>
    /// The number of appends between full copies grows with the list's size, so the amortized cost of the copies per
    /// append is constant. The decision depends only on replicated state, so that all replicas write identical
    /// snapshots. The key's hash is mixed in so that lists which grow at the same rate are not all copied at the same
    /// time.
    /// </remarks>
    internal bool ContinuesChain(in Row previous, int listBytesPerDelta)
    {
        var interval = BitOperations.RoundUpToPowerOf2((uint)(Offset / (listBytesPerDelta + previous.Key.Length)));
        return interval > 1 && Extends(previous.ValueLength)
            && unchecked(StateHash.Of(0, previous.Key) + (ulong)previous.Header.Version) % interval != 0;
    }
}
