using Kvorum.Kv;

namespace Kvorum.Node;

/// <summary>Hands linearizable reads to the replica, and other queries to the applier. Thread-safe.</summary>
internal sealed class ReplicaQueries(
    CurrentParts parts, Deadlines deadlines, ImpairmentDetector detector, ReplicaInbox inbox, IWorker replica,
    IWorker applier)
{
    /// <summary>Completes when this node has applied every entry that was committed before the call.</summary>
    public Task CatchUpAsync(TimeSpan timeout, CancellationToken cancel) =>
        ReadAsync(PendingRead.Confirmation(deadlines.TickOf(timeout), deadlines.IsShort(timeout)), cancel);

    public Task<RangeResult> ReadAsync(PendingRead pending, CancellationToken cancel)
    {
        if (detector.Refusal(isWrite: false, pending.DeadlineTick - (parts.Running?.Replica.Now ?? 0)) is { } refusal)
        {
            return Task.FromException<RangeResult>(refusal);
        }

        inbox.Add(pending);
        replica.Wake(Handoff.AfterCallers);
        return Cancellable.WaitAsync(pending, cancel);
    }

    public Task<T> AskApplierAsync<T>(ApplierQuery<T> pending, CancellationToken cancel)
    {
        if (parts.Running is not { } running)
        {
            return Task.FromException<T>(new NoLeaderException()); // The log is being repaired.
        }

        running.Applier.Ask(pending);
        applier.Wake();
        return pending.Task.WaitAsync(cancel);
    }
}
