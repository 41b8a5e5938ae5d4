namespace Kvorum.Kv;

/// <summary>
/// Reconstructs a list value that is stored as a chain of append deltas. It starts at a delta row and follows the links
/// to the key's older versions, so the list is filled in from its end to its start.
/// </summary>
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
