namespace Kvorum.Client;

/// <summary>Tracks the callers that wait for a dictionary's local copy to reach a revision.</summary>
internal sealed class RevisionWaiters
{
    private readonly Lock _lock = new();
    private readonly PriorityQueue<TaskCompletionSource, long> _waiting = new();
    private long _reached;
    private CancellationToken _replaced;
    private bool _hasEnded;

    /// <summary>Completes when the copy reaches the revision, or is cancelled if the copy stops updating.</summary>
    public Task For(long revision)
    {
        lock (_lock)
        {
            if (revision <= _reached && !_replaced.IsCancellationRequested)
            {
                return Task.CompletedTask;
            }

            var waiter = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
            if (_hasEnded)
            {
                waiter.SetCanceled();
            }
            else
            {
                _waiting.Enqueue(waiter, revision);
            }

            return waiter.Task;
        }
    }

    /// <param name="replaced">
    /// Cancelled when the cluster is restored from a backup or replaced. From then on, <c>revision</c> is out of date
    /// and does not complete any wait.
    /// </param>
    public void Reached(long revision, CancellationToken replaced = default)
    {
        lock (_lock)
        {
            _reached = revision;
            _replaced = replaced;
            while (!replaced.IsCancellationRequested
                && _waiting.TryPeek(out var waiter, out var wanted) && wanted <= _reached)
            {
                waiter.SetResult();
                _waiting.Dequeue();
            }
        }
    }

    public void End()
    {
        lock (_lock)
        {
            _hasEnded = true;
            while (_waiting.TryDequeue(out var waiter, out _))
            {
                waiter.SetCanceled();
            }
        }
    }
}
