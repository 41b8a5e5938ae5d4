using Kvorum.Raft;

namespace Kvorum.Node;

/// <summary>
/// Coordinates linearizable reads: batches all queued reads into one read index request, and retries if it is refused.
/// Used only on the replica's thread.
/// </summary>
/// <param name="lastRequestId">
/// The initial value of the counter for request ids. It differs at each restart, so that a late response to a request
/// from before the restart does not match any new request.
/// </param>
internal sealed class ReadCoordinator(
    PendingReads pending, CompletionBatcher completions, NodeMetrics metrics, ulong lastRequestId)
{
    private readonly List<PendingRead> _held = [];
    private ulong _lastRequestId = lastRequestId;
    private bool _isWaitingForTick;

    /// <summary>The number of pending reads, whether or not their read index has been requested yet.</summary>
    public int Count => _held.Count + pending.Count;

    public void Add(List<PendingRead> reads) => _held.AddRange(reads);

    /// <summary>
    /// Returns one read index request that covers all queued reads. Returns null if no reads are queued, no leader is
    /// known, or a retry must wait for the next tick.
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

    /// <summary>
    /// Returns a read index request that has no reads attached. It only makes the leader confirm its leadership with a
    /// quorum and report a read index.
    /// </summary>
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
    /// Runs the pending reads whose read index is covered by a snapshot that has just been installed. Call it only
    /// after the replica has published the snapshot's membership, so that a status query after such a read shows that
    /// membership.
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
