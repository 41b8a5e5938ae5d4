namespace Kvorum.Kv;

/// <summary>
/// Checks that a transaction puts no key twice, and no key into a range that the same branch deletes (etcd v3 API,
/// TxnRequest). Only one branch of a nested transaction runs, so its two branches may use the same keys.
/// </summary>
/// <remarks>
/// As in etcd, the order of operations on one level does not matter. Among nested transactions, a delete conflicts only
/// with later puts: a put in an earlier sibling is legal.
/// </remarks>
internal static class TxnKeys
{
    public static bool HasDuplicate(Txn txn) => !IsClean(txn.Then) || !IsClean(txn.Else);

    private static bool IsClean(IReadOnlyList<TxnOperation> branch)
    {
        if (branch.Count == 0 || (branch.Count == 1 && branch[0].Txn is null))
        {
            return true;
        }

        return TryCollect(branch, out _, out _);
    }

    private static bool TryCollect(
        IReadOnlyList<TxnOperation> branch, out SortedSet<ReadOnlyMemory<byte>> puts, out KeyRanges deletes)
    {
        puts = new SortedSet<ReadOnlyMemory<byte>>(ByteOrder.Instance);
        deletes = new KeyRanges();
        foreach (var operation in branch)
        {
            if (operation.DeleteRange is { } deleteRange)
            {
                deletes.Add(deleteRange.Key, deleteRange.RangeEnd);
            }
        }

        foreach (var operation in branch)
        {
            if (operation.Txn is { } nested && !TryAddNested(nested, puts, deletes))
            {
                return false;
            }
        }

        foreach (var operation in branch)
        {
            if (operation.TryGetPutKey(out var key) && (deletes.Overlaps(key, default) || !puts.Add(key)))
            {
                return false;
            }
        }

        return true;
    }

    private static bool TryAddNested(Txn nested, SortedSet<ReadOnlyMemory<byte>> puts, KeyRanges deletes)
    {
        if (!TryCollect(nested.Then, out var putsThen, out var deletesThen)
            || !TryCollect(nested.Else, out var putsElse, out var deletesElse))
        {
            return false;
        }

        putsThen.UnionWith(putsElse);
        foreach (var key in putsThen)
        {
            if (deletes.Overlaps(key, default) || !puts.Add(key))
            {
                return false;
            }
        }

        deletes.Add(deletesThen);
        deletes.Add(deletesElse);
        return true;
    }

    private sealed class ByteOrder : IComparer<ReadOnlyMemory<byte>>
    {
        public static readonly ByteOrder Instance = new();

        public int Compare(ReadOnlyMemory<byte> x, ReadOnlyMemory<byte> y) => x.Span.SequenceCompareTo(y.Span);
    }
}
