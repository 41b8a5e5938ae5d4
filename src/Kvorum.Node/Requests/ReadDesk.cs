using Kvorum.Raft;

namespace Kvorum.Node;

/// <summary>
/// The replica's side of linearizable reads: gathers them into one barrier per turn and asks again when a barrier was
/// refused.
/// Replica thread only.
/// </summary>
/// <param name="lastRequestId">
/// Where numbering goes on; differs from start to start, so that a late answer to an earlier process is nobody's.
/// </param>
internal sealed class ReadDesk(PendingReads pending, Completions completions, NodeMetrics metrics, ulong lastRequestId)
{
    private readonly List<PendingRead> _held = [];
    private ulong _lastRequestId = lastRequestId;
    private bool _isWaitingForTick;

    /// <summary>Reads that wait, in whatever stage.</summary>
    public int Count => _held.Count + pending.Count;

    public void Add(List<PendingRead> reads) => _held.AddRange(reads);

    /// <summary>A barrier for everything held; null when there is nothing, or nobody to confirm it.</summary>
    public ReadBarrier? Next(bool hasLeader)
    {
        if (_held.Count == 0 || !hasLeader || _isWaitingForTick)
        {
            return null;
        }

        // A fresh number for each attempt: a late confirmation never counts for a retry (thesis §6.4).
        var barrier = new ReadBarrier(++_lastRequestId);
        pending.Asked(barrier.RequestId, _held.ToArray());
        _held.Clear();
        return barrier;
    }

    /// <summary>A barrier nobody waits for: it makes the leader ask its peers.</summary>
    public ReadBarrier Probe() => new(++_lastRequestId);

    public void OnOutcome(ReadOutcome outcome)
    {
        if (outcome.Accepted)
        {
            metrics.ReadsConfirmed += pending.Confirm(outcome.RequestId, outcome.Index, completions);
            completions.Flush();
            return;
        }

        _held.AddRange(pending.TakeRefused(outcome.RequestId));

        // Asking again at once would spin while the leader hands over.
        _isWaitingForTick = true;
    }

    /// <summary>Releases the reads that waited for a snapshot, now that the replica has adopted its members.</summary>
    public void OnInstalled(LogIndex last)
    {
        pending.Applied(last, completions);
        completions.Flush();
    }

    /// <param name="reason">Null for a timeout.</param>
    public void Expire(long tick, KvorumException? reason = null)
    {
        _isWaitingForTick = false;
        pending.Expire(tick, completions, reason);
        for (var i = _held.Count - 1; i >= 0; i--)
        {
            if (_held[i].DeadlineTick <= tick)
            {
                completions.Fail(_held[i], reason ?? new ReadTimeoutException());
                _held.RemoveAt(i);
            }
        }

        completions.Flush();
    }

    public void FailAll(Exception error)
    {
        foreach (var read in _held)
        {
            completions.Fail(read, error);
        }

        _held.Clear();
        pending.FailAll(error, completions);
        completions.Flush();
    }
}
