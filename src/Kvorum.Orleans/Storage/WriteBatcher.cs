using System.Diagnostics;
using Kvorum.Client;

namespace Kvorum.Orleans;

/// <summary>
/// Batches concurrent writes into one request of nested transactions, each of which succeeds or fails independently.
/// This saves the per-request overhead, which far exceeds the cost of a write. Writes are never delayed by a timer:
/// they accumulate only while earlier requests are in flight, and at most one batch is waiting at a time.
/// </summary>
internal sealed class WriteBatcher(KvorumClient client)
{
    private const int InFlightMax = 2;

    /// <summary>
    /// The most writes in one batch. It is half of a node's default <c>--max-txn-ops</c>, because nested transactions
    /// count against the same limit.
    /// </summary>
    private const int BatchWritesMax = 64;
    private const int BatchBytesMax = 128 * 1024;

    private readonly Lock _lock = new();
    private readonly Dictionary<Bytes, Write> _waiting = [];
    private int _waitingBytes;
    private int _inFlight;

    /// <summary>Commits a transaction that changes only <paramref name="key"/>.</summary>
    /// <param name="bytes">The transaction's size.</param>
    public Task<TransactionResult> CommitAsync(
        Bytes key, Transaction change, int bytes, CancellationToken cancellationToken)
    {
        cancellationToken.ThrowIfCancellationRequested();

        // Send a write alone if it is too large for a batch, or if its trace is sampled, because a request can belong
        // to only one trace.
        var isAlone = Activity.Current is { Recorded: true } || bytes > BatchBytesMax;
        return !isAlone && TryAdd(key, new Write(change, cancellationToken), bytes) is { } added
            ? added.WaitAsync(cancellationToken)
            : client.CommitAsync(change, cancellationToken: cancellationToken);
    }

    /// <returns>
    /// The write's task; null if the waiting batch already has this key, because a transaction may write each key only
    /// once.
    /// </returns>
    private Task<TransactionResult>? TryAdd(Bytes key, Write write, int bytes)
    {
        Write[] batch;
        lock (_lock)
        {
            if (!_waiting.TryAdd(key, write))
            {
                return null;
            }

            _waitingBytes += bytes;
            batch = Take();
        }

        Send(batch);
        return write.Task;
    }

    /// <summary>
    /// Removes and returns the waiting writes if a batch should be sent now. The caller must hold the lock.
    /// </summary>
    private Write[] Take()
    {
        var isFull = _waiting.Count >= BatchWritesMax || _waitingBytes >= BatchBytesMax;
        if (_waiting.Count == 0 || (_inFlight >= InFlightMax && !isFull))
        {
            return [];
        }

        Write[] batch = [.. _waiting.Values];
        _waiting.Clear();
        _waitingBytes = 0;
        _inFlight++;
        return batch;
    }

    private void Send(Write[] batch)
    {
        if (batch.Length > 0)
        {
            _ = SendAsync(batch);
        }
    }

    private async Task SendAsync(Write[] batch)
    {
        await CompleteAsync(batch).ConfigureAwait(false);
        Activity.Current = null; // Detach from the trace, because the next batch belongs to other callers.
        lock (_lock)
        {
            _inFlight--;
            batch = Take();
        }

        Send(batch);
    }

    /// <summary>
    /// Commits the writes that have not been cancelled, and completes each write's task with its result or exception.
    /// Never throws.
    /// </summary>
    private async Task CompleteAsync(Write[] batch)
    {
        // Skip cancelled writes. The caller may have made a later change since cancelling, and this write must not be
        // applied after that change.
        batch = Array.FindAll(batch, write => !write.IsCancelled);
        if (batch.Length == 0)
        {
            return;
        }

        try
        {
            if (batch is [var only])
            {
                only.SetResult(await client.CommitAsync(only.Change).ConfigureAwait(false));
                return;
            }

            var all = new Transaction().Then([.. batch.Select(write => Step.Run(write.Change))]);
            var steps = (await client.CommitAsync(all).ConfigureAwait(false)).Steps;
            for (var i = 0; i < batch.Length; i++)
            {
                batch[i].SetResult(steps[i].Inner ?? throw new UnreachableException("A nested result is missing."));
            }
        }
        catch (KvorumRefusedException) when (batch.Length > 1)
        {
            // Nothing was applied. Retry each write alone: the cause may be one write, or a limit that only the batch
            // exceeds.
            await Task.WhenAll(batch.Select(write => CompleteAsync([write]))).ConfigureAwait(false);
        }
        catch (Exception e)
        {
            Array.ForEach(batch, write => write.TrySetException(e));
            // Mark each task's exception as observed, because a caller that has cancelled will never await its task.
            Array.ForEach(batch, write => _ = write.Task.Exception);
        }
    }

    private sealed class Write(Transaction change, CancellationToken cancellationToken)
        : TaskCompletionSource<TransactionResult>(TaskCreationOptions.RunContinuationsAsynchronously)
    {
        public Transaction Change => change;

        public bool IsCancelled => cancellationToken.IsCancellationRequested;
    }
}
