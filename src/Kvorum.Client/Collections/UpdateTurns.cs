namespace Kvorum.Client;

/// <summary>
/// Serializes one dictionary's updates per key, in order of arrival, so that they do not conflict with each other in
/// the cluster. Correctness rests on compare-and-swap, not on these turns. Thread-safe.
/// </summary>
/// <param name="timeout">How long an update waits behind others that fail in an outage or give up.</param>
internal sealed class UpdateTurns(TimeProvider time, TimeSpan timeout)
{
    /// <summary>The maximum number of pending updates of one key. Further ones are refused.</summary>
    public const int PendingMax = 100_000;

    /// <summary>
    /// The number of consecutive writes after which the next update pauses. Without the pause, a process with a long
    /// queue would win every conflict, because other processes are backing off while it starts its next update.
    /// </summary>
    public const int WritesBetweenPauses = 8;

    /// <summary>The length of that pause, in durations of the last attempt.</summary>
    public const int PauseAttempts = 3;

    /// <summary>The longest that a pause or an application's function delays the next update.</summary>
    public static readonly TimeSpan DelayMax = TimeSpan.FromSeconds(1);

    private readonly TimeProvider _time = time;
    private readonly Lock _lock = new();
    private readonly Dictionary<string, KeyQueue> _queues = [];

    /// <summary>The number of keys with pending updates.</summary>
    public int Count
    {
        get
        {
            lock (_lock)
            {
                return _queues.Count;
            }
        }
    }

    /// <summary>Waits until the key's earlier updates have ended.</summary>
    /// <exception cref="KvorumUnavailableException">
    /// Too many updates are pending, or the wait lasted for the timeout and the previous update failed in an outage.
    /// </exception>
    /// <exception cref="KvorumContentionException">
    /// The wait lasted for the timeout, and the previous update gave up after its conflicts.
    /// </exception>
    public async Task<Turn> TakeAsync(string key, CancellationToken cancellationToken)
    {
        var began = _time.GetTimestamp();
        var queue = Join(key);
        Turn? turn = null;
        try
        {
            await queue.Gate.WaitAsync(cancellationToken).ConfigureAwait(false);
            turn = new Turn(this, key, queue);

            // Otherwise the waiting updates would time out or give up one after another.
            if (queue.Failure is { } failure && _time.GetElapsedTime(began) >= timeout)
            {
                var message = $"Key '{key}': timed out behind another update, which failed. Nothing was written.";
                if (failure is KvorumContentionException)
                {
                    throw new KvorumContentionException($"{message} Retry later, or reduce contention on this key.");
                }

                throw new KvorumUnavailableException(message, failure) { Causes = failure.Causes };
            }

            await Task.Delay(queue.Pause, _time, cancellationToken).ConfigureAwait(false);
            queue.Pause = TimeSpan.Zero;
            return turn;
        }
        catch
        {
            if (turn is null)
            {
                Leave(key, queue);
            }

            turn?.Dispose();
            throw;
        }
    }

    private KeyQueue Join(string key)
    {
        lock (_lock)
        {
            var queue = _queues.GetValueOrDefault(key) ?? new KeyQueue();
            if (queue.PendingCount == PendingMax)
            {
                throw new KvorumUnavailableException(
                    $"Key '{key}': {PendingMax} updates are already pending. Nothing was written.");
            }

            queue.PendingCount++;
            _queues[key] = queue;
            return queue;
        }
    }

    private void Leave(string key, KeyQueue queue)
    {
        lock (_lock)
        {
            queue.PendingCount--;
            if (queue.PendingCount == 0)
            {
                _queues.Remove(key);
            }
        }
    }

    /// <summary>The right to update a key. Only the first call that ends it has an effect.</summary>
    internal sealed class Turn(UpdateTurns turns, string key, KeyQueue queue) : IDisposable
    {
        private int _hasEnded;

        /// <summary>
        /// Runs the application's function, and ends the turn after <see cref="DelayMax"/>. A function that blocks, or
        /// that waits for another update, therefore cannot cause a deadlock.
        /// </summary>
        public T Run<T>(Func<T> function)
        {
            using var timer = turns._time.CreateTimer(_ => Dispose(), state: null, DelayMax, Timeout.InfiniteTimeSpan);
            return function();
        }

        /// <param name="attempt">The duration of the successful read and write.</param>
        public void EndAfterWrite(TimeSpan attempt) => End(() =>
        {
            queue.Failure = null;
            queue.WriteCount++;
            if (queue.WriteCount % WritesBetweenPauses == 0)
            {
                // Round up, because a delay of less than a millisecond completes at once.
                queue.Pause = TimeSpan.FromMilliseconds(
                    Math.Min(Math.Ceiling(attempt.TotalMilliseconds * PauseAttempts), DelayMax.TotalMilliseconds));
            }
        });

        public void EndAfterFailure(KvorumClientException failure) => End(() => queue.Failure = failure);

        public void Dispose() => End(record: null);

        private void End(Action? record)
        {
            if (Interlocked.Exchange(ref _hasEnded, 1) == 0)
            {
                record?.Invoke();
                turns.Leave(key, queue);
                queue.Gate.Release();
            }
        }
    }

    /// <summary>One key's pending updates. The lock guards their count, and the gate guards the rest.</summary>
    internal sealed class KeyQueue
    {
        public SemaphoreSlim Gate { get; } = new(1);

        public int PendingCount { get; set; }

        public long WriteCount { get; set; }

        /// <summary>How long the next update waits before it starts.</summary>
        public TimeSpan Pause { get; set; }

        /// <summary>The last failure from an outage or from contention; null once a write has succeeded.</summary>
        public KvorumClientException? Failure { get; set; }
    }
}
