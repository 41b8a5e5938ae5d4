namespace Kvorum.Kv;

/// <summary>One version of a key; spans point into the engine.</summary>
public readonly ref struct Row(ReadOnlySpan<byte> key, ReadOnlySpan<byte> value, RowHeader header)
{
    private readonly ReadOnlySpan<byte> _stored = value;
    private readonly DeltaChain? _chain;

    /// <summary>A row of an <see cref="IDeltaEngine"/>. Its value is assembled only if it is read.</summary>
    /// <param name="stored">An encoded <see cref="ListDelta"/>, or the value if there is no chain.</param>
    public Row(ReadOnlySpan<byte> key, ReadOnlySpan<byte> stored, RowHeader header, DeltaChain? chain)
        : this(key, stored, header) => _chain = chain;

    public ReadOnlySpan<byte> Key { get; } = key;

    public ReadOnlySpan<byte> Value => _chain is null ? _stored : _chain.Value ??= CopyValue();

    /// <summary>The length of <see cref="Value"/>, without assembling it.</summary>
    public int ValueLength => _chain is null ? _stored.Length : Delta.ListLength;

    public RowHeader Header { get; } = header;

    /// <summary>Whether reading <see cref="Value"/> has to assemble a list.</summary>
    public bool IsDelta => _chain is not null;

    /// <summary>Meaningful only if <see cref="IsDelta"/>.</summary>
    internal ListDelta Delta => new(_stored);

    /// <summary>Whether this is a delta whose previous version is still visible after a compaction.</summary>
    internal bool IsDeltaAfter(long compactedRevision) => IsDelta && Header.Mod.Main > compactedRevision;

    internal byte[] CopyValue()
    {
        if (_chain is null)
        {
            return LargeArray.Copy(_stored);
        }

        var copy = LargeArray.Allocate(ValueLength);
        CopyValueTo(copy);
        return copy;
    }

    internal void CopyValueTo(Span<byte> destination)
    {
        if (_chain is null)
        {
            _stored.CopyTo(destination);
            return;
        }

        _chain.CopyTo(destination[..Delta.Offset]);
        Delta.Suffix.CopyTo(destination[Delta.Offset..]);
    }
}
