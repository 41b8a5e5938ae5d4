using System.Collections.Concurrent;
using System.Runtime.CompilerServices;

namespace Kvorum.Client;

/// <summary>All locks of one client with the same options. They share a lease and transactions. Thread-safe.</summary>
internal sealed partial class LockSession
{
    private static readonly TimeSpan RetryPause = TimeSpan.FromMilliseconds(500);

    private static readonly ConditionalWeakTable<KvorumClient, ConcurrentDictionary<(string, TimeSpan), LockSession>>
        Sessions = [];

    private readonly KvorumClient _client;
    private readonly TimeSpan _ttl;
    private readonly object _gate = new();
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

    /// <summary>Ends a timed-out wait locally, because the cluster does not respond.</summary>
    public void GiveUp(Ticket ticket)
    {
        lock (_gate)
        {
            _ = ticket.Queue.IsKnownHeld ? ticket.Admitted.TrySetResult(false) : ticket.Admitted.TrySetException(
                new KvorumUnavailableException(
                    "The cluster did not respond until the timeout; nothing is held, and it is safe to retry."));
        }
    }

    /// <summary>Releases a holder or withdraws a waiter. Never fails, and may be repeated.</summary>
    public Task LeaveAsync(Ticket ticket)
    {
        lock (_gate)
        {
            var left = ticket.Queue.LeaveAsync(ticket);
            Schedule(ticket.Queue);
            return left;
        }
    }

    /// <summary>Starts watching a holder's key, so that its deletion signals the loss of the lock.</summary>
    public void Monitor(Ticket holder)
    {
        lock (_gate)
        {
            holder.Queue.Monitor(holder);
        }
    }

    /// <summary>
    /// Watches a range, and after the next delete in it lists the keys of the ticket's lock again. The caller must hold
    /// the session's lock.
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

    /// <summary>Runs work outside the lock, and outside the trace of whichever caller caused it.</summary>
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
            var watch = _client.Watch(range, new WatchOptions { FromRevision = fromRevision, SkipsPuts = true });
            await using var changes = watch.GetAsyncEnumerator(stop);
            return await changes.MoveNextAsync().ConfigureAwait(false);
        }
        catch (KvorumCompactedException)
        {
            return false;
        }
        catch (Exception)
        {
            // Pause, and then let the caller list the keys again. That listing reports a permanent failure, such as a
            // disposed client. If only watching fails, the session thus falls back to polling.
            await Task.Delay(RetryPause, stop).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            return false;
        }
    }
}
