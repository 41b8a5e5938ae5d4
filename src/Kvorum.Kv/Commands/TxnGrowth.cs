namespace Kvorum.Kv;

/// <summary>
/// Checks, before a transaction runs, that its net change in keys and bytes fits every prefix quota. Because only the
/// net change counts, a transaction can move a key within a prefix whose quota is full.
/// </summary>
internal sealed class TxnGrowth(KvTransaction kv)
{
    private readonly List<(ReadOnlyMemory<byte> Key, PrefixUse Use, Growth Growth)> _writes = [];
    private readonly KeyRanges _deletes = new();

    /// <summary>The prefix quotas that the writes fall under, in order of first use.</summary>
    private readonly List<PrefixUse> _uses = [];

    /// <summary>The net growth per quota. It is never enumerated, because its order is not deterministic.</summary>
    private readonly Dictionary<PrefixUse, Growth> _sums = [];

    /// <param name="length">The length of the new value; null if the value is kept.</param>
    public void AddWrite(ReadOnlyMemory<byte> key, int? length)
    {
        if (length is not null && kv.Quotas.State.Find(key.Span) is { } use)
        {
            _writes.Add((key, use, Growth.Of(key.Length, kv.LengthOf(key.Span), length)));
        }
    }

    public void AddDelete(DeleteRange delete) => _deletes.Add(delete.Key, delete.RangeEnd);

    /// <returns>The prefix quota violation that the transaction would cause; null if there is none.</returns>
    public QuotaExcess? Check()
    {
        // Skip keys that are also deleted: a nested transaction may delete a key that an earlier one put.
        foreach (var (_, innermost, growth) in _writes.Where(write => !_deletes.Overlaps(write.Key, default)))
        {
            for (var use = innermost; use is not null; use = use.Parent)
            {
                if (_sums.TryAdd(use, default))
                {
                    _uses.Add(use);
                }

                _sums[use] += growth;
            }
        }

        if (FirstExcess() is null)
        {
            return null;
        }

        var deleted = new Deleted(kv.Quotas.State, _sums);
        foreach (var (start, end) in _deletes.All)
        {
            kv.Scan(end.IsEmpty ? KeyRange.From(start.Span) : KeyRange.Between(start.Span, end.Span), ref deleted);
        }

        return FirstExcess();
    }

    private QuotaExcess? FirstExcess() =>
        _uses.Select(use => use.Check(_sums[use])).FirstOrDefault(static excess => excess is not null);

    private readonly struct Deleted(QuotaState quotas, Dictionary<PrefixUse, Growth> sums) : IRowVisitor
    {
        public bool Visit(in Row row)
        {
            for (var use = row.Header.IsTombstone ? null : quotas.Find(row.Key); use is not null; use = use.Parent)
            {
                if (sums.TryGetValue(use, out var sum))
                {
                    sums[use] = sum + Growth.Of(row.Key.Length, row.ValueLength, null);
                }
            }

            return true;
        }
    }
}
