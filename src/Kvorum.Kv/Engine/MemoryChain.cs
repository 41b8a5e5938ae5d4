namespace Kvorum.Kv;

/// <summary>Assembles a list back to front, following the links from a delta row to its older versions.</summary>
internal sealed class MemoryChain(Arena rows, ulong deltaRow) : DeltaChain
{
    public override void CopyTo(Span<byte> prefix)
    {
        for (var row = deltaRow; !prefix.IsEmpty;)
        {
            row = Volatile.Read(ref rows.Head(row).Older);
            ref readonly var head = ref rows.Head(row);
            var stored = rows.Body(row)[head.KeyLength..];
            var part = (head.Kind == RowKind.Delta ? new ListDelta(stored).Suffix : stored)[..^1];
            part.CopyTo(prefix[^part.Length..]);
            prefix = prefix[..^part.Length];
        }
    }
}
