namespace Kvorum.Kv;

/// <summary>One version of a key. Its spans point into the engine's memory.</summary>
internal readonly ref struct Row(ReadOnlySpan<byte> key, ReadOnlySpan<byte> value, RowHeader header)
{
    private readonly ReadOnlySpan<byte> _stored = value;
    private readonly DeltaChain? _chain;
    private readonly LazyValue? _lazy;

    /// <summary>
    /// Creates a row of an <see cref="IDeltaEngine"/>, which may store a list as the change from its previous version.
    /// The full value is assembled only if it is read.
    /// </summary>
    /// <param name="stored">
    /// An encoded <see cref="ListDelta"/>; or the full value, if <paramref name="chain"/> is null.
    /// </param>
    public Row(ReadOnlySpan<byte> key, ReadOnlySpan<byte> stored, RowHeader header, DeltaChain? chain)
        : this(key, stored, header) => _chain = chain;

    /// <summary>A row whose value is fetched only if it is read.</summary>
    public Row(ReadOnlySpan<byte> key, RowHeader header, LazyValue value)
        : this(key, default, header) => _lazy = value;

    public ReadOnlySpan<byte> Key { get; } = key;

    public ReadOnlySpan<byte> Value => _lazy is not null ? _lazy.Value ??= CopyValue()
        : _chain is not null ? _chain.Value ??= CopyValue()
        : _stored;

    /// <summary>The length of <see cref="Value"/>, without fetching or assembling it.</summary>
    public int ValueLength => _lazy?.Length ?? (_chain is null ? _stored.Length : Delta.ListLength);

    public RowHeader Header { get; } = header;

    /// <summary>
    /// Whether the row stores only what was appended to a list, so that reading <see cref="Value"/> must assemble the
    /// whole list from earlier versions of the key.
    /// </summary>
    public bool IsDelta => _chain is not null;

    /// <summary>The row's stored delta; meaningful only if <see cref="IsDelta"/> is true.</summary>
    internal ListDelta Delta => new(_stored);

    /// <summary>
    /// Whether this row is a list delta that was written after the compacted revision. Compaction then keeps the
    /// previous version, on which the delta builds.
    /// </summary>
    internal bool IsDeltaAfter(long compactedRevision) => IsDelta && Header.Mod.Main > compactedRevision;

    public byte[] CopyValue()
    {
        var copy = LargeArray.Allocate(ValueLength);
        CopyValueTo(copy);
        return copy;
    }

    /// <summary>Writes <see cref="Value"/> without an intermediate copy.</summary>
    public void CopyValueTo(Span<byte> destination)
    {
        if (_lazy is not null)
        {
            _lazy.CopyTo(Key, Header.Mod, destination[.._lazy.Length]);
        }
        else if (_chain is not null)
        {
            _chain.CopyTo(destination[..Delta.Offset]);
            Delta.Suffix.CopyTo(destination[Delta.Offset..]);
        }
        else
        {
            _stored.CopyTo(destination);
        }
    }
}

/// <summary>
/// A value that a storage engine keeps separately from its row and fetches on demand. This object is valid only as long
/// as the spans of its <c>Row</c> are valid.
/// </summary>
internal abstract class LazyValue(int length)
{
    public int Length => length;

    /// <summary>The value, once it has been fetched.</summary>
    internal byte[]? Value { get; set; }

    /// <summary>Copies the value of the row that has this key and revision.</summary>
    public abstract void CopyTo(ReadOnlySpan<byte> key, Revision revision, Span<byte> destination);
}
