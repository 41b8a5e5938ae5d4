namespace Kvorum.Server.Load;

/// <summary>
/// Passes the input of many connections to the web server in limited batches, called turns, in order of arrival.
/// Thread-safe.
/// </summary>
/// <remarks>
/// The thread pool runs work in the order in which it was queued. Without this class, Kestrel would therefore allocate
/// memory for every request of a burst before the node could refuse the first request. To prevent that, each batch of
/// input is queued behind the work that the previous batch created. A reader waits only for the thread pool, and never
/// for memory or for another client.
/// </remarks>
/// <param name="isActive">Returns whether there are enough connections to need turns.</param>
/// <param name="schedule">Queues a turn behind the work that is already waiting.</param>
internal sealed class ReadGate(Func<bool> isActive, Action<Action> schedule)
{
    public const int TurnBytes = 64 * 1024;

    /// <summary>Shorter input is counted as this many bytes, because even a few bytes can start a request.</summary>
    public const int InputBytesMin = 2 * 1024;

    private readonly Lock _lock = new();

    /// <summary>
    /// The readers that are waiting to process input, at most one per connection. Whenever the queue is not empty, a
    /// call of <c>BeginTurn</c> is scheduled to release more of them.
    /// </summary>
    private readonly Queue<(TaskCompletionSource Turn, long Bytes)> _waiting = new();

    private long _bytesLeft = TurnBytes;

    public bool IsActive => isActive();

    public int Waiters => _waiting.Count;

    /// <summary>Completes when the caller may process this much input.</summary>
    public Task EnterAsync(long bytes)
    {
        bytes = Math.Max(bytes, InputBytesMin);
        lock (_lock)
        {
            if (_bytesLeft > 0)
            {
                _bytesLeft -= bytes;
                return Task.CompletedTask;
            }

            var turn = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);

            // Schedule BeginTurn, which wakes the waiters, before enqueueing this waiter. In the opposite order,
            // running out of memory while scheduling would leave a waiter that is never woken.
            if (_waiting.Count == 0)
            {
                schedule(BeginTurn);
            }

            _waiting.Enqueue((turn, bytes));
            return turn.Task;
        }
    }

    private void BeginTurn()
    {
        lock (_lock)
        {
            _bytesLeft += TurnBytes;
            while (_bytesLeft > 0 && _waiting.Count > 0)
            {
                var (turn, bytes) = _waiting.Dequeue();
                _bytesLeft -= bytes;
                turn.SetResult();
            }

            if (_waiting.Count > 0)
            {
                schedule(BeginTurn);
            }
        }
    }
}
