using System.Collections.Concurrent;
using System.Runtime.CompilerServices;

namespace Kvorum.Client;

/// <summary>
/// Manages all distributed locks that use the same client and the same options. These locks share one lease, and their
/// operations are batched into shared transactions. Thread-safe.
/// </summary>
internal sealed partial class LockSession
{
    private static readonly TimeSpan RetryPause = TimeSpan.FromMilliseconds(500);

    private static readonly ConditionalWeakTable<KvorumClient, ConcurrentDictionary<(string, TimeSpan), LockSession>>
        Sessions = [];

    private readonly KvorumClient _client;
    private readonly TimeSpan _ttl;
    private readonly Lock _gate = new();
    private readonly Dictionary<string, TicketQueue> _queues = new(StringComparer.Ordinal);

    private LockSession(KvorumClient client, string keyPrefix, TimeSpan ttl)
    {
        _client = client;
        _ttl = ttl;
        KeyPrefix = keyPrefix;
    }

    public string KeyPrefix { get; }

    public static LockSession Of(KvorumClient client, string keyPrefix, TimeSpan ttl) =>
        Sessions.GetOrCreateValue(client).GetOrAdd((keyPrefix, ttl), _ => new LockSession(client, keyPrefix, ttl));

    public Ticket Enqueue(Admission admission, bool isTimedOut)
    {
        lock (_gate)
        {
            if (!_queues.TryGetValue(admission.Prefix, out var queue))
            {
                queue = new TicketQueue(this, admission.Prefix);
                _queues[admission.Prefix] = queue;
            }

            var ticket = new Ticket(admission, queue);
            queue.Add(ticket);
            if (isTimedOut)
            {
                queue.TimeOut(ticket);
            }

            Schedule(queue);
            return ticket;
        }
    }

    public void TimeOut(Ticket ticket)
    {
        lock (_gate)
        {
            if (!ticket.Admitted.Task.IsCompleted)
            {
                ticket.Queue.TimeOut(ticket);
                Schedule(ticket.Queue);
            }
        }
    }

    /// <summary>
    /// Ends a ticket's wait for the lock without confirmation from the cluster. Called when the wait has timed out and
    /// the cluster does not respond.
    /// </summary>
    public void GiveUp(Ticket ticket)
    {
        lock (_gate)
        {
            _ = ticket.Queue.IsKnownHeld ? ticket.Admitted.TrySetResult(false) : ticket.Admitted.TrySetException(
                new KvorumUnavailableException(
                    "The cluster did not respond until the timeout; nothing is held, and it is safe to retry. "
                    + "A new process under a small CPU limit may need a longer wait for its first call."));
        }
    }

    /// <summary>
    /// Releases the lock if the ticket holds it, or otherwise removes the ticket from the waiters. It never fails, and
    /// may be called repeatedly.
    /// </summary>
    public Task LeaveAsync(Ticket ticket)
    {
        lock (_gate)
        {
            var left = ticket.Queue.LeaveAsync(ticket);
            Schedule(ticket.Queue);
            return left;
        }
    }

    /// <summary>
    /// Starts watching the key of a ticket that holds the lock. If the key is deleted, the holder is told that it has
    /// lost the lock.
    /// </summary>
    public void Monitor(Ticket holder)
    {
        lock (_gate)
        {
            holder.Queue.Monitor(holder);
        }
    }

    /// <summary>
    /// Watches a key range on behalf of a ticket. When a key in the range is deleted, it schedules a new read of the
    /// keys of the distributed lock that the ticket is for. The caller must hold <c>_gate</c>.
    /// </summary>
    public void Watch(Ticket ticket, KeyRange range, long fromRevision)
    {
        var stop = (ticket.Watch = new CancellationTokenSource()).Token;
        Detach(async () =>
        {
            var isDeleted = await WaitForDeleteAsync(range, fromRevision, stop).ConfigureAwait(false);
            lock (_gate)
            {
                if (stop.IsCancellationRequested)
                {
                    return;
                }

                if (isDeleted && ticket.IsHolder)
                {
                    Ticket.SignalLoss([ticket]);
                }

                ticket.Watch = null;
                ticket.Queue.MarkStale();
                Schedule(ticket.Queue);
            }
        });
    }

    /// <summary>
    /// Runs <c>work</c> on the thread pool, so that it neither holds <c>_gate</c> nor appears in the caller's
    /// distributed trace.
    /// </summary>
    private static void Detach(Func<Task> work) =>
        ThreadPool.UnsafeQueueUserWorkItem(static work => _ = RunUntracedAsync(work), work, preferLocal: false);

    private static async Task RunUntracedAsync(Func<Task> work)
    {
        BackgroundCalls.Begin();
        await work().ConfigureAwait(false);
    }

    /// <returns>False if the watch ended without seeing a delete.</returns>
    private async Task<bool> WaitForDeleteAsync(KeyRange range, long fromRevision, CancellationToken stop)
    {
        try
        {
            var options = new WatchOptions { FromRevision = fromRevision, SkipsPuts = true, SurvivesCompaction = true };
            await using var changes = _client.Watch(range, options).GetAsyncEnumerator(stop);
            return await changes.MoveNextAsync().ConfigureAwait(false);
        }
        catch (KvorumCompactedException)
        {
            return false;
        }
        catch (Exception)
        {
            // Wait, and then return so that the caller reads the lock's keys again. If the failure is permanent, such
            // as a disposed client, that read reports it. If only watches fail, this makes the session fall back to
            // polling.
            await Task.Delay(RetryPause, stop).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            return false;
        }
    }
}
