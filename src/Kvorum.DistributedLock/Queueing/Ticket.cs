using System.Collections.Concurrent;
using System.Diagnostics.CodeAnalysis;

namespace Kvorum.Client;

/// <summary>
/// The state of one lock acquisition, from the request until the release. Access it only while holding the mutex of its
/// <c>LockSession</c>.
/// </summary>
[SuppressMessage("Design", "CA1001", Justification = "The source has no timer, and its token outlives the ticket.")]
internal sealed class Ticket
{
    private const int CallbackMillisecondsMax = 5;

    private readonly CancellationTokenSource _lost = new();

    public Ticket(Admission admission, TicketQueue queue)
    {
        Admission = admission;
        Queue = queue;
        Node = new LinkedListNode<Ticket>(this);
    }

    public Admission Admission { get; }

    public TicketQueue Queue { get; }

    /// <summary>
    /// This ticket's linked-list node, for the list of waiters that have not yet put their key in the store.
    /// </summary>
    public LinkedListNode<Ticket> Node { get; }

    /// <summary>Completes with true when the lock is acquired, or with false after a timeout or withdrawal.</summary>
    public TaskCompletionSource<bool> Admitted { get; } = new(TaskCreationOptions.RunContinuationsAsynchronously);

    /// <summary>
    /// Completes when the ticket's key is deleted, or an attempt to delete it fails. It is null until the lock is
    /// released or the request for it is withdrawn.
    /// </summary>
    public TaskCompletionSource? Left { get; set; }

    public CancellationToken Lost => _lost.Token;

    public Bytes Key { get; set; }

    /// <summary>
    /// The fencing token, which is the create revision of the ticket's key; 0 until the put is confirmed.
    /// </summary>
    public long Token { get; set; }

    /// <summary>The last revision at which a read of the lock's queue showed that the ticket's key exists.</summary>
    public long SeenRevision { get; set; }

    /// <summary>Whether a put of the ticket's key was applied or has an unknown outcome.</summary>
    public bool MayHaveKey { get; set; }

    public bool IsHolder { get; set; }

    /// <summary>
    /// Whether the ticket's key was already deleted by a separate transaction. That happens when the session cannot
    /// write its fence key, which its usual transactions check so that delayed ones are not applied.
    /// </summary>
    public bool IsReleased { get; set; }

    /// <summary>
    /// Whether the lock's holder has requested the <see cref="Lost"/> token. If so, the ticket's key must be watched
    /// for deletion.
    /// </summary>
    public bool IsMonitored { get; set; }

    /// <summary>Cancels the ticket's running watch; null if there is none.</summary>
    public CancellationTokenSource? Watch { get; set; }

    /// <summary>
    /// Cancels the holders' <see cref="Lost"/> tokens immediately. Callbacks, such as those of linked tokens, run on a
    /// dedicated thread, so a busy thread pool cannot delay them. If callbacks block, more threads are started for the
    /// remaining tokens.
    /// </summary>
    public static void SignalLoss(IEnumerable<Ticket> holders)
    {
        List<CancellationTokenSource> monitored = [];
        foreach (var holder in holders.Where(holder => !holder._lost.IsCancellationRequested))
        {
            if (holder.IsMonitored)
            {
                monitored.Add(holder._lost);
            }
            else
            {
                _ = holder._lost.CancelAsync();
            }
        }

        var left = new ConcurrentQueue<CancellationTokenSource>(monitored);
        for (var threads = 1; !AreAllSet(); threads = Math.Min(2 * threads, monitored.Count))
        {
            for (var started = 0; started < threads && !left.IsEmpty; started++)
            {
                _ = Task.Factory.StartNew(
                    CancelAll, CancellationToken.None, TaskCreationOptions.LongRunning, TaskScheduler.Default);
            }

            SpinWait.SpinUntil(AreAllSet, CallbackMillisecondsMax);
        }

        // This does not wait for callbacks, because Cancel sets IsCancellationRequested before it runs any of them.
        bool AreAllSet() => monitored.TrueForAll(source => source.IsCancellationRequested);

        void CancelAll()
        {
            while (left.TryDequeue(out var source))
            {
                try
                {
                    source.Cancel();
                }
                catch (AggregateException)
                {
                    // One holder's failing callback must not prevent notifying the others.
                }
            }
        }
    }

    public void StopWatching()
    {
        _ = Watch?.CancelAsync();
        Watch = null;
    }
}
