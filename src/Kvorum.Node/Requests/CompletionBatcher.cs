using Kvorum.Kv;

namespace Kvorum.Node;

/// <summary>
/// Completes the tasks of waiting callers by queuing work items to the executor, each with up to <see cref="BatchMax"/>
/// tasks. Batching reduces the number of work items, and using the executor keeps callers' continuations from running
/// inside the node's worker loops. Not thread-safe: each component has its own instance.
/// </summary>
internal sealed class CompletionBatcher(
    IExecutor executor, ReadableEngine engine, TimeProvider time, NodeMetrics metrics)
{
    /// <summary>The maximum number of callers' tasks that one work item completes.</summary>
    public const int BatchMax = 256;

    /// <summary>The wait after which etcd considers a read index late.</summary>
    private static readonly TimeSpan SlowRead = TimeSpan.FromMilliseconds(500);

    private ProposalWork? _proposals;
    private ReadWork? _reads;
    private long _now;

    public void Complete(PendingProposal waiter, in CommandResult result)
    {
        Record(metrics.Writes, waiter.AskedAt);
        waiter.Timeline?.AppliedAt = waiter.Timeline.Now;
        Next().Add(waiter, result, null);
    }

    public void Fail(PendingProposal waiter, Exception error)
    {
        metrics.CountFailedProposal(waiter.HasShortTimeout);
        Next().Add(waiter, default, error);
    }

    public void Run(PendingRead read)
    {
        Record(metrics.Reads, read.AskedAt);
        CountIfSlow(read);
        NextRead().Add(read, null);
    }

    public void Fail(PendingRead read, Exception error)
    {
        Interlocked.Increment(ref metrics.ReadsFailed);
        Interlocked.Add(ref metrics.OwnReadsFailed, read.HasShortTimeout ? 0 : 1);
        CountIfSlow(read);
        if (error is not ReadTimeoutException || read.IsConfirmation || IsSlow(read))
        {
            Interlocked.Increment(ref metrics.ReadsUnconfirmed);
        }

        NextRead().Add(read, error);
    }

    /// <summary>Queues the collected completions on the executor.</summary>
    public void Flush()
    {
        _now = 0;
        if (_proposals is not null)
        {
            executor.Queue(_proposals);
            _proposals = null;
        }

        if (_reads is not null)
        {
            executor.Queue(_reads);
            _reads = null;
        }
    }

    private void Record(DurationHistogram durations, long askedAt)
    {
        if (askedAt != 0)
        {
            durations.Record((long)Since(askedAt).TotalMicroseconds);
        }
    }

    private void CountIfSlow(PendingRead read)
    {
        if (IsSlow(read))
        {
            Interlocked.Increment(ref metrics.SlowReads);
        }
    }

    private bool IsSlow(PendingRead read) => read.AskedAt != 0 && Since(read.AskedAt) > SlowRead;

    /// <summary>Returns a request's latency. To save time, the clock is read only once per flush.</summary>
    private TimeSpan Since(long askedAt)
    {
        _now = _now == 0 ? time.GetTimestamp() : _now;
        return time.GetElapsedTime(askedAt, _now);
    }

    private ProposalWork Next()
    {
        if (_proposals is { IsFull: true } full)
        {
            executor.Queue(full);
            _proposals = null;
        }

        return _proposals ??= new ProposalWork(engine);
    }

    private ReadWork NextRead()
    {
        if (_reads is { IsFull: true } full)
        {
            executor.Queue(full);
            _reads = null;
        }

        return _reads ??= new ReadWork(engine);
    }

    private sealed class ProposalWork(ReadableEngine engine) : IThreadPoolWorkItem
    {
        private (PendingProposal Waiter, CommandResult Result, Exception? Error)[] _items =
            new (PendingProposal, CommandResult, Exception?)[8];

        private int _count;

        public bool IsFull => _count == BatchMax;

        public void Add(PendingProposal waiter, in CommandResult result, Exception? error)
        {
            if (_count == _items.Length)
            {
                Array.Resize(ref _items, Math.Min(BatchMax, _count * 4));
            }

            _items[_count++] = (waiter, result, error);
        }

        public void Execute()
        {
            for (var i = 0; i < _count; i++)
            {
                var item = _items[i];
                _items[i] = default;
                if (item is { Result.IsDetailDropped: true, Waiter: { Retryable: { } command, IsDone: false } })
                {
                    item.Result = Restore(command, item.Result);
                }

                if (item.Error is null)
                {
                    item.Waiter.TrySetResult(item.Result);
                }
                else
                {
                    item.Waiter.TrySetException(item.Error);

                    // Mark the exception as observed, because nothing awaits the proposals that the node makes
                    // internally.
                    _ = item.Waiter.Task.Exception;
                }
            }
        }

        private CommandResult Restore(Command command, CommandResult result)
        {
            try
            {
                using var view = engine.TryOpenView();
                return view is null ? result : DroppedDetail.Restore(command, result, view, engine.ResponseBytesMax);
            }
            catch (Exception e) when (e is IOException or EngineCorruptException)
            {
                // The dropped rows could not be read again. Return the result as it is: IsDetailDropped already tells
                // the caller that they are missing. Corruption need not be reported here, because the engine reports
                // it.
                return result;
            }
        }
    }

    /// <summary>
    /// Runs a batch of linearizable reads on one shared view, which is opened after all their read indexes are applied.
    /// </summary>
    private sealed class ReadWork(ReadableEngine engine) : IThreadPoolWorkItem
    {
        private (PendingRead Read, Exception? Error)[] _items = new (PendingRead, Exception?)[8];
        private int _count;

        public bool IsFull => _count == BatchMax;

        public void Add(PendingRead read, Exception? error)
        {
            if (_count == _items.Length)
            {
                Array.Resize(ref _items, Math.Min(BatchMax, _count * 4));
            }

            _items[_count++] = (read, error);
        }

        public void Execute()
        {
            using var view = engine.TryOpenView();
            var isCorrupt = engine.IsCorrupt();
            for (var i = 0; i < _count; i++)
            {
                var (read, error) = _items[i];
                _items[i] = default; // Do not let the batch keep a large response alive.
                error ??= isCorrupt && !read.IsConfirmation ? new ClusterCorruptException() : null;
                RangeResult? result = null;
                try
                {
                    result = error is null && view is not null
                        ? read.Query.Execute(view, engine.ResponseBytesMax)
                        : null;
                }
#pragma warning disable CA1031 // A query's exception goes to its caller, and the other reads continue.
                catch (Exception e)
#pragma warning restore CA1031
                {
                    error = e;
                }

                if (i == _count - 1)
                {
                    // The caller continues on this thread and may stop the node, which a view would keep from closing.
                    view?.Dispose();
                }

                _ = result is null
                    ? read.TrySetException(error ?? new NodeStoppedException("it closed before the read ran."))
                    : read.TrySetResult(result);
            }
        }
    }
}
