using Kvorum.Kv;
using Kvorum.Raft;

namespace Kvorum.Node;

/// <summary>
/// Tracks the proposals that are waiting for their log entries to be applied. The replica's thread registers each batch
/// of proposals before its entries can be applied, and the applier's thread completes them.
/// </summary>
/// <remarks>
/// If the entry applied at a proposal's index has the expected term, it is that proposal's entry. Otherwise another
/// leader overwrote the entry (Raft paper §5.3), and the proposal had no effect.
/// </remarks>
internal sealed class PendingProposals
{
    private readonly Lock _lock = new();
    private readonly List<Batch> _batches = [];
    private LogIndex _settled;

    public int Count { get; private set; }

    /// <summary>
    /// Registers proposals to be completed when their entries are applied. The proposals occupy consecutive log
    /// entries, starting at <paramref name="first"/>.
    /// </summary>
    /// <returns>
    /// False if this node has already applied the first index, because the leader's reply with that index arrived late.
    /// The outcome of the proposals is then unknown.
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
    /// Completes the tasks that are waiting for these applied entries. <paramref name="results"/> has one item for each
    /// of <paramref name="entries"/>.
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
    /// Fails the pending proposals up to <paramref name="index"/> with an "outcome unknown" error. This node installed
    /// a snapshot instead of applying their entries, so it does not have their results.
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
    /// Removes and returns the proposal that is waiting for this entry, or returns null if there is none. The caller
    /// must complete the returned proposal.
    /// </summary>
    public PendingProposal? Take(EntryId entry)
    {
        lock (_lock)
        {
            return _batches.FindLast(batch => batch.Awaits(entry))?.Take(entry.Index);
        }
    }

    /// <summary>Fails each proposal whose deadline has passed, with an "outcome unknown" error.</summary>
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
                    // This proposal's entry is not applied yet. Its index cannot be below 'from', because entries are
                    // applied in order.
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
