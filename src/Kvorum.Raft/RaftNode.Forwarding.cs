namespace Kvorum.Raft;

/// <summary>
/// Handles proposals; every write enters Raft as a proposal. A leader appends proposals to its log and replicates them
/// (Raft paper, §5.3). A follower forwards them to the leader instead of redirecting the client.
/// </summary>
public sealed partial class RaftNode
{
    /// <summary>
    /// The maximum payload of one <see cref="ForwardProposals"/> message, in bytes. A single larger command is sent
    /// alone.
    /// </summary>
    internal const int ForwardBytesMax = 1024 * 1024;

    /// <summary>
    /// The forwarded proposals that this process received in its last term as leader. They are kept after it steps
    /// down, to detect late duplicates.
    /// </summary>
    private SeenForwards? _formerForwards;

    /// <summary>
    /// The leader, or null if it is unknown or disconnected. Forwarding needs a connection, because lost proposals are
    /// not resent.
    /// </summary>
    private NodeId? ConnectedLeader =>
        _leader is { } leader && FindPeer(leader) is not { IsUnconnected: true } ? leader : null;

    private void OnPropose(Propose propose)
    {
        if (_lead is { } lead)
        {
            _effects.Proposed = TryAppend(lead, propose.Commands.Span) is { } first
                ? new ProposeOutcome(ProposeResult.Appended, first, _options.Node)
                : new ProposeOutcome(ProposeResult.Refused, EntryId.Start, _options.Node);
        }
        else if (ConnectedLeader is not { } leader)
        {
            _effects.Proposed = new ProposeOutcome(ProposeResult.NoLeader, EntryId.Start, null);
        }
        else if (propose.Commands.IsEmpty || propose.Commands.Length > _options.ProposalsMax)
        {
            _effects.Proposed = new ProposeOutcome(ProposeResult.Refused, EntryId.Start, leader);
        }
        else
        {
            Forward(propose, leader);
            _effects.Proposed = new ProposeOutcome(ProposeResult.Forwarded, EntryId.Start, leader);
        }
    }

    /// <summary>
    /// Appends all commands and returns the first entry's id. Appends none and returns null if a limit would be
    /// exceeded or a leadership transfer is in progress.
    /// </summary>
    private EntryId? TryAppend(LeaderState lead, ReadOnlySpan<ReadOnlyMemory<byte>> commands)
    {
        var bytes = 0L;
        foreach (var command in commands)
        {
            bytes += command.Length;
        }

        // Limit the bytes that are not yet both applied and durable. A batch above the limit is accepted if nothing
        // else is pending, since it would otherwise never fit. The last eighth of the limit is reserved for small
        // commands, so that large values cannot crowd out lease renewals.
        var isSmall = bytes <= commands.Length * (long)Propose.SmallCommandBytes;
        var bytesMax = _options.UncommittedBytesMax - (isSmall ? 0 : _options.UncommittedBytesMax / 8);
        var isOver = lead.UnsettledBytes > 0 && lead.UnsettledBytes + bytes > bytesMax;
        if (isOver || commands.IsEmpty || commands.Length > _options.ProposalsMax || lead.Transferee is not null)
        {
            return null;
        }

        var first = new EntryId(_term, _log.Last.Index.Next);
        foreach (var command in commands)
        {
            AppendOwn(EntryKind.Command, command);
        }

        lead.UnsettledBytes += bytes;
        return first;
    }

    private void Forward(Propose propose, NodeId leader)
    {
        var commands = propose.Commands;
        var from = 0;
        while (from < commands.Length)
        {
            var count = ForwardBatch.CountFitting(commands.Span[from..], ForwardBytesMax);
            _effects.AddSend(new ForwardProposals(
                _options.Group, _options.Node, leader, _term, propose.RequestId, from, commands.Slice(from, count)));
            from += count;
        }
    }

    /// <summary>Appends the commands that a follower forwarded, or replies that they were not proposed.</summary>
    /// <remarks>
    /// The reply is queued here, before the entries are sent at the end of the step. The follower therefore learns
    /// which entries hold its proposals before it can apply them.
    /// </remarks>
    private void OnForwardProposals(ForwardProposals forward, bool hasSpace)
    {
        if (_lead is { } lead)
        {
            // Ignore a duplicate message. Also ignore a message from another term, because this leader cannot tell
            // whether such a message is a duplicate.
            if (forward.Term == _term && lead.Forwards.IsFirst(forward))
            {
                Take(lead, forward, hasSpace);
            }
        }
        else if (forward.Term == _term && _votedFor != _options.Node)
        {
            // This node did not vote for itself in the sender's term, so it was never that term's leader and can safely
            // reply that nothing was proposed. A node that was the leader may have accepted an earlier copy of this
            // message, even before a restart. Such a node does not reply unless it can rule that out, and the sender
            // then waits until the leader changes.
            Reply(forward, null);
        }
        else if (forward.Term == _lastLedTerm && _formerForwards?.IsFirst(forward) == true)
        {
            Reply(forward, null, isTransferring: true); // The message was in flight when this node stepped down.
        }
    }

    private void Take(LeaderState lead, ForwardProposals forward, bool hasSpace)
    {
        var first = hasSpace ? TryAppend(lead, forward.Commands.Span) : null;
        if (first is not null && lead.Find(forward.From) is { } peer)
        {
            peer.CommitWanted = _log.Last.Index;
        }

        Reply(forward, first, isTransferring: lead.Transferee is not null);
    }

    private void Reply(ForwardProposals forward, EntryId? first, bool isTransferring = false) =>
        _effects.AddSend(new ForwardReply(
            _options.Group, _options.Node, forward.From, _term, forward.RequestId, forward.Offset, forward.Commands.Length,
            first is not null, first ?? (isTransferring ? _log.Last : EntryId.Start)));

    private void OnForwardReply(ForwardReply reply) =>
        _effects.AddForwarded(new ForwardOutcome(reply.RequestId, reply.Accepted, reply.First, reply.Offset, reply.Count));
}
