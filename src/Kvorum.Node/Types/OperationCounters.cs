using Kvorum.Kv;

namespace Kvorum.Node;

/// <summary>Counts the reads, transactions and lease expiries of one node. Thread-safe and allocation-free.</summary>
internal sealed class OperationCounters
{
    private long _ranges;
    private long _txns;
    private long _leasesExpired;
    private ulong _expiryTerm;

    /// <summary>The clients' reads of a key or a range, including those inside transactions.</summary>
    public long Ranges => Volatile.Read(ref _ranges);

    public long Txns => Volatile.Read(ref _txns);

    /// <summary>The leases that this node expired as the leader. The sum over all nodes counts each once.</summary>
    public long LeasesExpired => Volatile.Read(ref _leasesExpired);

    public void CountRange() => Interlocked.Increment(ref _ranges);

    public void CountIfTxn(in CommandResult result)
    {
        if (result.Detail is TxnResult txn)
        {
            Interlocked.Increment(ref _txns);
            Interlocked.Add(ref _ranges, RangesIn(txn));
        }
    }

    public void OnExpiryProposed(ulong term) => Volatile.Write(ref _expiryTerm, term);

    /// <summary>Counts an applied expiry if this node proposed it, which only the term's leader can do.</summary>
    public void OnExpired(ulong term)
    {
        if (term == Volatile.Read(ref _expiryTerm))
        {
            Interlocked.Increment(ref _leasesExpired);
        }
    }

    private static int RangesIn(TxnResult txn)
    {
        var ranges = 0;
        for (var i = 0; i < txn.Results.Count; i++)
        {
            ranges += txn.Results[i] switch
            {
                RangeResult => 1,
                CommandResult { Detail: TxnResult nested } => RangesIn(nested),
                _ => 0,
            };
        }

        return ranges;
    }
}
