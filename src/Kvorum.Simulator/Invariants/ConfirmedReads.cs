using Kvorum.Raft;

namespace Kvorum.Simulator;

/// <summary>
/// Checks on one replica a precondition of linearizable reads (property K1): a leader may serve a read only after a
/// majority has acknowledged a heartbeat that was sent after the read request arrived (Raft thesis, §6.4). Neither a
/// clock-based lease nor the acknowledgement of an earlier heartbeat is enough.
/// </summary>
internal sealed class ConfirmedReads
{
    private readonly Dictionary<ulong, ulong> _replies = [];
    private readonly Dictionary<(ulong Asker, ulong RequestId), ulong> _asked = [];
    private (int Life, Term Term) _lead;
    private ulong _lastSent;

    /// <summary>Checks the reads that a leader accepted in one Raft step.</summary>
    /// <param name="before">The membership before the newest change; null when that is not known.</param>
    /// <returns>A description of the violation, or null.</returns>
    public string? Check(
        int node, int life, Term term, Membership membership, Membership? before, Input input, Effects effects)
    {
        if (_lead != (life, term))
        {
            _lead = (life, term);
            _lastSent = 0;
            _replies.Clear();
            _asked.Clear();
        }

        Take(term, input);
        var problem = CheckAnswers(node, membership, before, effects);
        for (var i = 0; i < effects.Send.Count; i++)
        {
            if (effects.Send[i] is Heartbeat heartbeat)
            {
                _lastSent = Math.Max(_lastSent, heartbeat.ReadRound);
            }
        }

        return problem;
    }

    private void Take(Term term, Input input)
    {
        switch (input)
        {
            case ReadBarrier barrier:
                _asked.TryAdd((0, barrier.RequestId), _lastSent);
                break;
            case Receive { Message: ReadIndexRequest request }:
                // Record the last heartbeat round that was sent before the request arrived. For a duplicate request,
                // keep the round that was recorded when the request first arrived.
                _asked.TryAdd((request.From.Value, request.RequestId), _lastSent);
                break;
            case Receive { Message: HeartbeatReply reply } when reply.Term == term:
                _replies[reply.From.Value] = Math.Max(
                    _replies.GetValueOrDefault(reply.From.Value), reply.ReadRound);
                break;
            default:
                break;
        }
    }

    private string? CheckAnswers(int node, Membership membership, Membership? before, Effects effects)
    {
        for (var i = 0; i < effects.Reads.Count; i++)
        {
            var read = effects.Reads[i];
            if (read.Accepted && CheckAnswer(node, (0, read.RequestId), membership, before) is { } problem)
            {
                return problem;
            }
        }

        for (var i = 0; i < effects.Send.Count; i++)
        {
            if (effects.Send[i] is ReadIndexReply { Accepted: true } reply
                && CheckAnswer(node, (reply.To.Value, reply.RequestId), membership, before) is { } problem)
            {
                return problem;
            }
        }

        return null;
    }

    private string? CheckAnswer(
        int node, (ulong Asker, ulong RequestId) read, Membership membership, Membership? before)
    {
        if (!_asked.TryGetValue(read, out var round) || IsConfirmed(node, round, membership)
            || (before is not null && IsConfirmed(node, round, before)))
        {
            return null;
        }

        return $"Node {node}, leader of term {_lead.Term}, served a read before a majority of [{membership}] "
            + $"acknowledged a heartbeat sent after read round {round}, the last round before the request.";
    }

    private bool IsConfirmed(int node, ulong round, Membership membership) =>
        IsConfirmed(node, round, membership.Voters)
        && (!membership.IsJoint || IsConfirmed(node, round, membership.OutgoingVoters));

    private bool IsConfirmed(int node, ulong round, ReadOnlySpan<NodeId> voters)
    {
        var count = 0;
        foreach (var voter in voters)
        {
            count += voter.Value == (ulong)node || _replies.GetValueOrDefault(voter.Value) > round ? 1 : 0;
        }

        return count > voters.Length / 2;
    }
}
