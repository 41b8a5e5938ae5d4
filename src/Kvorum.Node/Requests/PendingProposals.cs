using Kvorum.Kv;
using Kvorum.Raft;

namespace Kvorum.Node;

/// <summary>
/// Maps log indexes to waiting callers. The replica registers a batch before its entries can be applied, and the
/// applier completes it. If the applied entry has the expected term, it is the caller's. Otherwise the command was
/// overwritten (paper §5.3) and had no effect. Shared by those two threads.
/// </summary>
internal sealed class PendingProposals
{
    private readonly Lock _lock = new();
    private readonly List<Batch> _batches = [];
    private LogIndex _settled;

    public int Count { get; private set; }

    /// <summary>
    /// Registers callers whose commands are the consecutive entries from <paramref name="first"/> on.
    /// </summary>
    /// <returns>
    /// False if the first index is already applied, because the leader's response was late. The outcome is then
    /// unknown.
    /// </returns>
    public bool TryRegister(EntryId first, ReadOnlySpan<PendingProposal> waiters)
    {
        lock (_lock)
        {
            if (first.Index <= _settled)
            {
                return false;
            }

            _batches.Add(new Batch(first, waiters.ToArray()));
            Count += waiters.Length;
            return true;
        }
    }

    /// <summary>
    /// Completes the callers of applied entries. <paramref name="results"/> has one item for each of
    /// <paramref name="entries"/>.
    /// </summary>
    public void Settle(
        ReadOnlySpan<LogEntry> entries, ReadOnlySpan<CommandResult> results, CompletionBatcher completions)
    {
        var first = entries[0].Index;
        var last = entries[^1].Index;
        lock (_lock)
        {
            _settled = last;
            for (var i = 0; i < _batches.Count; i++)
            {
                _batches[i].Settle(first, last, entries, results, completions);
            }

            RemoveSettled();
        }
    }

    /// <summary>
    /// Fails the callers up to <paramref name="index"/> with an unknown outcome, because a snapshot skipped their
    /// entries.
    /// </summary>
    public void SettleUnknown(LogIndex index, CompletionBatcher completions)
    {
        lock (_lock)
        {
            _settled = LogIndex.Max(_settled, index);
            foreach (var batch in _batches)
            {
                batch.SettleUnknown(index, "a snapshot replaced the log before it was applied here", completions);
            }

            RemoveSettled();
        }
    }

    /// <summary>
    /// Removes and returns an entry's waiter, which the caller must then complete; null if there is none.
    /// </summary>
    public PendingProposal? Take(EntryId entry)
    {
        lock (_lock)
        {
            return _batches.FindLast(batch => batch.Awaits(entry))?.Take(entry.Index);
        }
    }

    /// <summary>Fails the waiters whose deadline has passed with an unknown outcome.</summary>
    public void Expire(long tick, CompletionBatcher completions)
    {
        lock (_lock)
        {
            foreach (var batch in _batches)
            {
                batch.Expire(tick, completions);
            }
        }
    }

    public PendingProposal[] Waiters()
    {
        lock (_lock)
        {
            return [.. _batches.SelectMany(static batch => batch.Unsettled)];
        }
    }

    /// <summary>Fails all waiters with an unknown outcome, because the replica is stopping.</summary>
    public void FailAll(string why, CompletionBatcher completions)
    {
        lock (_lock)
        {
            foreach (var batch in _batches)
            {
                batch.SettleUnknown(new LogIndex(ulong.MaxValue), why, completions);
            }

            RemoveSettled();
        }
    }

    private void RemoveSettled()
    {
        var kept = 0;
        for (var i = 0; i < _batches.Count; i++)
        {
            if (_batches[i].IsSettled)
            {
                Count -= _batches[i].Length;
            }
            else
            {
                _batches[kept++] = _batches[i];
            }
        }

        _batches.RemoveRange(kept, _batches.Count - kept);
    }

    private sealed class Batch(EntryId first, PendingProposal[] waiters)
    {
        private readonly long _earliestDeadline = waiters.Length == 0 ? 0 : Earliest(waiters);
        private int _settled;

        public int Length => waiters.Length;

        public IEnumerable<PendingProposal> Unsettled => waiters.Skip(_settled);

        public bool IsSettled => _settled == waiters.Length;

        public bool Awaits(EntryId entry) => entry.Term == first.Term
            && entry.Index >= first.Index.Plus((ulong)_settled) && entry.Index < first.Index.Plus((ulong)Length);

        public PendingProposal Take(LogIndex index)
        {
            var at = (int)index.CountSince(first.Index);
            var waiter = waiters[at];
            waiters[at] = new PendingProposal(long.MaxValue);
            return waiter;
        }

        public void Settle(
            LogIndex from, LogIndex to, ReadOnlySpan<LogEntry> entries, ReadOnlySpan<CommandResult> results, CompletionBatcher completions)
        {
            while (_settled < waiters.Length)
            {
                var index = first.Index.Plus((ulong)_settled);
                if (index > to || index < from)
                {
                    // The entry is not applied yet. It cannot precede the range, since entries are applied in order.
                    return;
                }

                var at = (int)(index.Value - from.Value);
                if (entries[at].Term == first.Term)
                {
                    completions.Complete(waiters[_settled], results[at]);
                }
                else
                {
                    completions.Fail(waiters[_settled], new ProposalDroppedException());
                }

                _settled++;
            }
        }

        public void SettleUnknown(LogIndex upTo, string why, CompletionBatcher completions)
        {
            while (_settled < waiters.Length && first.Index.Plus((ulong)_settled) <= upTo)
            {
                completions.Fail(waiters[_settled++], new OutcomeUnknownException(why));
            }
        }

        public void Expire(long tick, CompletionBatcher completions)
        {
            if (tick < _earliestDeadline)
            {
                return;
            }

            for (var i = _settled; i < waiters.Length; i++)
            {
                if (waiters[i].DeadlineTick <= tick && !waiters[i].IsDone)
                {
                    completions.Fail(waiters[i], new OutcomeUnknownException("no quorum stored it in time"));
                }
            }
        }

        private static long Earliest(PendingProposal[] waiters)
        {
            var earliest = long.MaxValue;
            foreach (var waiter in waiters)
            {
                earliest = Math.Min(earliest, waiter.DeadlineTick);
            }

            return earliest;
        }
    }
}
