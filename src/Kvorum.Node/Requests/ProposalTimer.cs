using Kvorum.Raft;

namespace Kvorum.Node;

/// <summary>
/// Records in each <see cref="ProposalTimeline"/> when the proposal reached each stage up to its commit. The timer
/// observes the inputs and effects of Raft without changing them, and stops tracking a proposal when the caller stops
/// waiting for it. Used only on the replica's thread.
/// </summary>
internal sealed class ProposalTimer
{
    private readonly List<Flight> _flights = [];

    /// <summary>Updates the timelines after a Raft step, before its effects are carried out.</summary>
    /// <param name="proposed">The batch, if the input is a proposal.</param>
    public void Stepped(RaftNode raft, Input input, Effects effects, ProposalBatch? proposed)
    {
        if (input is Propose propose && proposed is not null
            && effects.Proposed is { Result: ProposeResult.Appended or ProposeResult.Forwarded } outcome)
        {
            for (var i = 0; i < proposed.Count; i++)
            {
                if (proposed.Waiters[i] is { Timeline: { } timeline } waiter)
                {
                    _flights.Add(new Flight(waiter, timeline, propose.RequestId, i, outcome));
                }
            }
        }

        var kept = 0;
        for (var i = 0; i < _flights.Count; i++)
        {
            if (_flights[i].Advance(raft, input, effects))
            {
                _flights[kept++] = _flights[i];
            }
        }

        _flights.RemoveRange(kept, _flights.Count - kept);
    }

    private sealed class Flight
    {
        private readonly PendingProposal _waiter;
        private readonly ProposalTimeline _timeline;
        private readonly ulong _requestId;
        private readonly int _offset;
        private EntryId? _entry;
        private WriteId? _write;

        public Flight(
            PendingProposal waiter, ProposalTimeline timeline, ulong requestId, int offset, ProposeOutcome outcome)
        {
            _waiter = waiter;
            _timeline = timeline;
            _requestId = requestId;
            _offset = offset;
            timeline.ProposedAt = timeline.Now;
            timeline.ForwardedTo = outcome.Result is ProposeResult.Forwarded ? outcome.Leader?.Value : null;
            if (outcome.Result is ProposeResult.Appended)
            {
                SetEntry(outcome.First, offset);
            }
        }

        /// <returns>False once there is nothing more to observe.</returns>
        public bool Advance(RaftNode raft, Input input, Effects effects)
        {
            if (_waiter.IsDone || (_entry is null && IsRefused(effects.Forwarded)))
            {
                return false; // Stop tracking. If a refused command is proposed again, tracking starts afresh.
            }

            if (_entry is not { } entry)
            {
                return true;
            }

            if (_write is null && effects.Append is [var first, ..] appended
                && first.Index <= entry.Index && entry.Index <= appended[^1].Index)
            {
                _write = effects.Write;
                _timeline.AppendedAt = _timeline.Now;
            }
            else if (input is Persisted persisted && persisted.Id >= _write && _timeline.SyncedAt == 0)
            {
                _timeline.SyncedAt = _timeline.Now;
            }
            else if (input is Receive { Message: AppendReply { Accepted: true } reply }
                && reply.Term == entry.Term && reply.Match >= entry.Index)
            {
                Acknowledge(reply.From.Value);
            }

            if (raft.CommitIndex < entry.Index)
            {
                return true;
            }

            _timeline.CommittedAt = _timeline.Now;
            return false;
        }

        /// <summary>
        /// Returns true if one of the leader's responses refuses this forwarded command. If a response accepts the
        /// command, records the command's log index.
        /// </summary>
        private bool IsRefused(IReadOnlyList<ForwardOutcome> responses)
        {
            for (var i = 0; i < responses.Count; i++)
            {
                var response = responses[i];
                var offset = _offset - responses[i].Offset;
                if (response.RequestId == _requestId && offset >= 0 && offset < response.Count)
                {
                    if (response.Accepted)
                    {
                        SetEntry(response.First, offset);
                    }

                    return !response.Accepted;
                }
            }

            return false;
        }

        private void SetEntry(EntryId first, int offset)
        {
            var index = first.Index.Plus((ulong)offset);
            _entry = new EntryId(first.Term, index);
            _timeline.Term = first.Term.Value;
            _timeline.Index = index.Value;
            _timeline.PlacedAt = _timeline.Now;
        }

        private void Acknowledge(ulong follower)
        {
            if (_timeline.Acknowledgements.All(known => known.Node != follower))
            {
                // Copy the list, because a caller that has given up may be reading the old one.
                _timeline.Acknowledgements = [.. _timeline.Acknowledgements, (follower, _timeline.Now)];
            }
        }
    }
}
