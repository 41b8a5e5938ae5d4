using Kvorum.Raft;

namespace Kvorum.Node;

/// <summary>
/// Coordinates linearizable reads: batches all queued reads into one read index request, and retries if it is refused.
/// Used only on the replica's thread.
/// </summary>
/// <param name="lastRequestId">
/// The id after which request ids start. It differs between restarts, so that a late response to an earlier process
/// matches no request.
/// </param>
internal sealed class ReadCoordinator(
    PendingReads pending, CompletionBatcher completions, NodeMetrics metrics, ulong lastRequestId)
{
    private readonly List<PendingRead> _held = [];
    private ulong _lastRequestId = lastRequestId;
    private bool _isWaitingForTick;

    /// <summary>The number of pending reads in all stages.</summary>
    public int Count => _held.Count + pending.Count;

    public void Add(List<PendingRead> reads) => _held.AddRange(reads);

    /// <summary>
    /// Returns one barrier for all queued reads; null if there are none, no leader is known, or a retry must wait.
    /// </summary>
    public ReadBarrier? Next(bool hasLeader)
    {
        if (_held.Count == 0 || !hasLeader || _isWaitingForTick)
        {
            return null;
        }

        // Each attempt gets a new id, so that a late confirmation never counts for a retry (thesis §6.4).
        var barrier = new ReadBarrier(++_lastRequestId);
        pending.Asked(barrier.RequestId, _held.ToArray());
        _held.Clear();
        return barrier;
    }

    /// <summary>Returns a barrier without reads, which only makes the leader run a confirmation round.</summary>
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

        // Retry in the next tick, because an immediate retry would spin while leadership changes.
        _isWaitingForTick = true;
    }

    /// <summary>
    /// Runs the reads whose read index an installed snapshot covers. Call it only after the replica has published the
    /// snapshot's membership, so that the status after such a read includes it.
    /// </summary>
    public void OnInstalled(LogIndex last)
    {
        pending.Applied(last, completions);
        completions.Flush();
    }

    /// <param name="reason">The error to fail the reads with; null for a timeout.</param>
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
