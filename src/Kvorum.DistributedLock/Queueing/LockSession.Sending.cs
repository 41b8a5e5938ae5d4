namespace Kvorum.Client;

/// <content>Sends the pending operations of all of the session's lock queues, batched into transactions. Only one
/// transaction is in flight at a time.</content>
internal sealed partial class LockSession
{
    /// <summary>The default of --max-txn-ops.</summary>
    private const int StepsMax = 128;

    /// <summary>
    /// The maximum number of steps when one lock queue's operations are retried in a transaction of their own: a
    /// delete, a put and a range read. Such a small transaction is also accepted by a cluster with a low --max-txn-ops.
    /// </summary>
    private const int IsolatedStepsMax = 3;

    private readonly Queue<TicketQueue> _due = [];
    private bool _isSending;

    /// <summary>
    /// Schedules a lock queue for sending if it has pending operations, or removes the queue from the session if it is
    /// empty. Call it after every change to a queue, while holding <c>_gate</c>.
    /// </summary>
    private void Schedule(TicketQueue queue)
    {
        if (queue.IsScheduled)
        {
            return;
        }

        if (queue.IsDue)
        {
            queue.IsScheduled = true;
            _due.Enqueue(queue);
            if (!_isSending)
            {
                _isSending = true;

                // Queue the work directly instead of calling Detach, which suppresses tracing. These requests should be
                // traced, because they are the application's own lock acquisitions and releases.
                ThreadPool.UnsafeQueueUserWorkItem(static self => _ = self.SendAllAsync(), this, preferLocal: false);
            }
        }
        else if (queue.IsEmpty && _queues.GetValueOrDefault(queue.Prefix) == queue)
        {
            _queues.Remove(queue.Prefix);
            if (_queues.Count == 0)
            {
                _idle?.Change(_ttl, Timeout.InfiniteTimeSpan);
            }
        }
    }

    private void Reschedule(TicketQueue queue)
    {
        queue.IsScheduled = false;
        Schedule(queue);
    }

    private async Task SendAllAsync()
    {
        while (true)
        {
            lock (_gate)
            {
                if (_due.Count == 0)
                {
                    _isSending = false;
                    return;
                }
            }

            List<TicketQueue> batch = [];
            try
            {
                await SendAsync(batch).ConfigureAwait(false);
            }
            catch (Exception e)
            {
                OnFailed(batch, e);
            }

            await Task.Yield(); // Let the callers that were just woken join the next transaction.
        }
    }

    private async Task SendAsync(List<TicketQueue> batch)
    {
        var (lease, fence) = await PrepareAsync().ConfigureAwait(false);
        List<Step> steps = [];
        lock (_gate)
        {
            if (lease != _lease)
            {
                return;
            }

            Fill(batch, steps, lease.Id);
        }

        var result = steps.Count == 0 ? null : await _client.CommitAsync(
            new Transaction().If(fence).Then([.. steps])).ConfigureAwait(false);
        if (lease.Left == TimeSpan.Zero)
        {
            // The lease's TTL has run out, so treat it as lost now instead of waiting for its Lost token. The response
            // can arrive before that token is cancelled, if this process was paused or the cluster was restored.
            Lose(lease);
        }

        lock (_gate)
        {
            _fence = result is { Succeeded: false } ? null : _fence;
            foreach (var queue in batch)
            {
                // Send the steps again if the response has no results. That happens when a retried transaction's
                // response was too large for the cluster to cache.
                if (result is { Succeeded: true, Steps.Count: > 0 } && lease == _lease)
                {
                    queue.OnCommitted(result);
                }
                else
                {
                    queue.OnNotCommitted(mayBeApplied: true);
                }

                Reschedule(queue);
            }
        }
    }

    private void Fill(List<TicketQueue> batch, List<Step> steps, long leaseId)
    {
        while (StepsMax - steps.Count >= 2 && _due.TryPeek(out var next)
            && (batch.Count == 0 || !(next.IsIsolated || batch[0].IsIsolated)))
        {
            batch.Add(_due.Dequeue());
            next.AddSteps(steps, next.IsIsolated ? IsolatedStepsMax : StepsMax - steps.Count, _owner, leaseId);
        }
    }

    /// <param name="batch">
    /// The lock queues whose steps were in the failed transaction. It is empty if the failure occurred earlier, while
    /// granting the lease or writing the key that guards the session's transactions.
    /// </param>
    private void OnFailed(List<TicketQueue> batch, Exception failure)
    {
        var isUnknown = failure is KvorumOutcomeUnknownException;
        var isFinal = !isUnknown && failure is not KvorumUnavailableException;
        lock (_gate)
        {
            _fence = isUnknown ? null : _fence;
            batch.ForEach(queue => queue.OnNotCommitted(isUnknown));
            if (failure is KvorumRefusedException && batch is [{ IsIsolated: false }, ..])
            {
                batch.ForEach(queue => queue.IsIsolated = true);
                batch.ForEach(Reschedule);
                return;
            }

            if (batch.Count == 0 || !isFinal)
            {
                batch.AddRange(_due);
                _due.Clear();
            }

            var reported = isFinal ? failure : new KvorumUnavailableException(
                "The cluster was unavailable until the timeout; nothing is held, and it is safe to retry.", failure);
            batch.ForEach(queue => queue.Fail(reported, isFinal));
            batch.FindAll(queue => !queue.IsDue).ForEach(Reschedule);
            batch.RemoveAll(queue => !queue.IsScheduled);
        }

        Detach(async () =>
        {
            await Task.Delay(RetryPause).ConfigureAwait(false);
            lock (_gate)
            {
                batch.ForEach(Reschedule);
            }
        });
    }
}
