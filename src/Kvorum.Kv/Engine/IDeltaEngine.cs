namespace Kvorum.Kv;

/// <summary>
/// An engine that can store a version of a list as a <see cref="ListDelta"/>. Other engines receive whole values.
/// </summary>
/// <remarks>
/// A chain is a whole value and the deltas that follow it. Compaction hides its rows as usual, but may free them only
/// together with the last one.
/// </remarks>
public interface IDeltaEngine : IEngine
{
    internal const int ListBytesPerDeltaDefault = 256;

    /// <summary>
    /// The list bytes per delta, which bounds a chain's length. A higher value makes reads faster but uses more space.
    /// </summary>
    int ListBytesPerDelta => ListBytesPerDeltaDefault;

    /// <summary>Like <see cref="IEngine.Put"/>, for a delta to the key's latest row.</summary>
    void PutDelta(ReadOnlySpan<byte> key, ListDelta delta, in RowHeader header);

    /// <summary>Like <see cref="IEngine.Load"/>, for a delta to the row loaded last.</summary>
    void LoadDelta(ReadOnlySpan<byte> key, ListDelta delta, in RowHeader header);
}

/// <summary>The stored rows that precede one delta. Valid as long as the spans of that delta's row.</summary>
public abstract class DeltaChain
{
    /// <summary>The row's value, once it has been assembled.</summary>
    internal byte[]? Value { get; set; }

    /// <summary>Fills <paramref name="prefix"/> with the previous version of the list, without its last byte.</summary>
    public abstract void CopyTo(Span<byte> prefix);
}
