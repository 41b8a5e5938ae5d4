using Kvorum.Raft;

namespace Kvorum.Node;

/// <summary>
/// Tracks pending linearizable reads. A read first waits for its read index, and then waits until this node has applied
/// the log up to that index. The replica (the Raft loop) ends the first wait and the applier ends the second, so both
/// use this object.
/// </summary>
internal sealed class PendingReads
{
    private readonly Lock _lock = new();
    private readonly List<(ulong RequestId, PendingRead[] Reads)> _asked = [];
    private readonly List<(LogIndex Index, PendingRead[] Reads)> _confirmed = [];
    private LogIndex _applied;
    private int _count;

    public int Count
    {
        get
        {
            lock (_lock)
            {
                return _count;
            }
        }
    }

    public void Asked(ulong requestId, PendingRead[] reads)
    {
        lock (_lock)
        {
            _asked.Add((requestId, reads));
            _count += reads.Length;
        }
    }

    /// <summary>Removes and returns the reads of a refused request, so that they can be retried.</summary>
    public PendingRead[] TakeRefused(ulong requestId)
    {
        lock (_lock)
        {
            return Take(requestId);
        }
    }

    /// <summary>
    /// Records the read index that the leader has confirmed for a batch of reads, and returns the number of reads in
    /// the batch. The reads run at once if <paramref name="index"/> is already applied, and otherwise in a later call
    /// of <see cref="Applied"/>.
    /// </summary>
    public int Confirm(ulong requestId, LogIndex index, CompletionBatcher completions)
    {
        lock (_lock)
        {
            var reads = Take(requestId);
            if (index <= _applied)
            {
                Run(reads, completions);
            }
            else
            {
                _confirmed.Add((index, reads));
                _count += reads.Length;
            }

            return reads.Length;
        }
    }

    /// <summary>
    /// Runs the reads whose read index is at most <paramref name="applied"/>. Call it only once the entries up to that
    /// index are visible in newly opened engine views.
    /// </summary>
    public void Applied(LogIndex applied, CompletionBatcher completions)
    {
        lock (_lock)
        {
            _applied = LogIndex.Max(_applied, applied);
            var kept = 0;
            for (var i = 0; i < _confirmed.Count; i++)
            {
                if (_confirmed[i].Index <= _applied)
                {
                    Run(_confirmed[i].Reads, completions);
                    _count -= _confirmed[i].Reads.Length;
                }
                else
                {
                    _confirmed[kept++] = _confirmed[i];
                }
            }

            _confirmed.RemoveRange(kept, _confirmed.Count - kept);
        }
    }

    public void Expire(long tick, CompletionBatcher completions, KvorumException? reason = null)
    {
        lock (_lock)
        {
            for (var i = _asked.Count - 1; i >= 0; i--)
            {
                if (ExpireAll(_asked[i].Reads, tick, completions, reason))
                {
                    _count -= _asked[i].Reads.Length;
                    _asked.RemoveAt(i);
                }
            }

            for (var i = _confirmed.Count - 1; i >= 0; i--)
            {
                if (ExpireAll(_confirmed[i].Reads, tick, completions, reason))
                {
                    _count -= _confirmed[i].Reads.Length;
                    _confirmed.RemoveAt(i);
                }
            }
        }
    }

    public void FailAll(Exception error, CompletionBatcher completions)
    {
        lock (_lock)
        {
            foreach (var (_, reads) in _asked)
            {
                FailAll(reads, error, completions);
            }

            foreach (var (_, reads) in _confirmed)
            {
                FailAll(reads, error, completions);
            }

            _asked.Clear();
            _confirmed.Clear();
            _count = 0;
        }
    }

    private static void Run(PendingRead[] reads, CompletionBatcher completions)
    {
        foreach (var read in reads)
        {
            completions.Run(read);
        }
    }

    private static void FailAll(PendingRead[] reads, Exception error, CompletionBatcher completions)
    {
        foreach (var read in reads)
        {
            completions.Fail(read, error);
        }
    }

    /// <returns>Whether all of these reads have completed or expired.</returns>
    private static bool ExpireAll(
        PendingRead[] reads, long tick, CompletionBatcher completions, KvorumException? reason)
    {
        var waiting = 0;
        foreach (var read in reads)
        {
            if (read.Task.IsCompleted)
            {
                continue;
            }

            if (read.DeadlineTick <= tick)
            {
                completions.Fail(read, reason ?? new ReadTimeoutException());
            }
            else
            {
                waiting++;
            }
        }

        return waiting == 0;
    }

    private PendingRead[] Take(ulong requestId)
    {
        for (var i = 0; i < _asked.Count; i++)
        {
            if (_asked[i].RequestId == requestId)
            {
                var reads = _asked[i].Reads;
                _count -= reads.Length;
                _asked.RemoveAt(i);
                return reads;
            }
        }

        return [];
    }
}
