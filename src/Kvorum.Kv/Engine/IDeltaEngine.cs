namespace Kvorum.Kv;

/// <summary>
/// An engine that can store an append to a list value as a <see cref="ListDelta"/>. Other engines receive the complete
/// new value.
/// </summary>
/// <remarks>
/// A chain is a row with a complete value, plus the delta rows that follow it. Compaction hides a chain's old rows as
/// usual, but may free them only together with its last row, since each delta depends on the rows before it.
/// </remarks>
internal interface IDeltaEngine : IEngine
{
    internal const int ListBytesPerDeltaDefault = 256;

    /// <summary>
    /// Limits how many consecutive deltas are stored before the next complete copy of a list: about one delta per this
    /// many bytes of the list. A higher value stores complete copies more often, which makes reads faster but uses more
    /// space.
    /// </summary>
    int ListBytesPerDelta { get; }

    /// <summary>
    /// Stages a new version of a key as a delta against its latest row; see <see cref="IEngine.Put"/>.
    /// </summary>
    void PutDelta(ReadOnlySpan<byte> key, ListDelta delta, in RowHeader header);

    /// <summary>
    /// Loads a snapshot row as a delta against the row loaded before it; see <see cref="IEngine.Load"/>.
    /// </summary>
    void LoadDelta(ReadOnlySpan<byte> key, ListDelta delta, in RowHeader header);
}

/// <summary>
/// Gives access to the earlier rows that are needed to rebuild the full list value of a row that stores only a delta.
/// This object is valid only as long as that row's spans are valid.
/// </summary>
internal abstract class DeltaChain
{
    /// <summary>The row's value, once it has been assembled.</summary>
    internal byte[]? Value { get; set; }

    /// <summary>
    /// Copies the previous version of the encoded list into <paramref name="prefix"/>, except for its last byte, which
    /// the append overwrites.
    /// </summary>
    public abstract void CopyTo(Span<byte> prefix);
}
