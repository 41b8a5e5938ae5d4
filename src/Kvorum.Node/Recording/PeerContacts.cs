using Kvorum.Raft;

namespace Kvorum.Node;

/// <summary>
/// Records when contact with a member is lost and regained. Followers send each other nothing, so silence counts only
/// between a leader and its followers. Time is counted in ticks, so a pause of this process is not mistaken for a
/// peer's silence.
/// </summary>
internal sealed class PeerContacts(
    NodeId own, int electionTicks, TimeSpan tickInterval, NodeNames names, Action<RecordedMessage> record)
{
    public const string Lost = "contact-lost";
    public const string Regained = "contact-regained";

    /// <summary>
    /// The number of ticks without a message from a peer after which contact counts as lost. It is longer than the
    /// interval between pre-votes, because a node without a leader sends no other messages.
    /// </summary>
    private readonly long _silentTicksMax =
        Math.Max(3L * electionTicks, 2 * TimeSpan.TicksPerSecond / tickInterval.Ticks);

    private readonly List<Contact> _contacts = [];

    /// <summary>Records that a message or a handshake has arrived from the peer.</summary>
    public void OnContact(RaftNode raft, NodeId peer, long now, bool isHandshake = false)
    {
        if (Find(peer) is not { } contact)
        {
            if (!raft.Membership.Contains(peer))
            {
                return;
            }

            contact = new Contact(peer);
            _contacts.Add(contact);
        }

        // Only a new handshake marks the peer as connected again. An ordinary message does not, because a dead peer's
        // last messages may still arrive on the second of its two connections.
        contact.IsDisconnected &= !isHandshake;
        if (contact.IsDisconnected)
        {
            return;
        }

        contact.ContactAt = now;
        contact.ExpectedSince = IsExpected(raft, peer) ? now : null;
        contact.LedTerm = raft.Leader == peer ? raft.Term : null;
        if (contact.IsLost)
        {
            contact.IsLost = false;
            record(new RecordedMessage(Regained, $"is in contact with {names.Of(peer)} again") { Peer = peer });
        }
    }

    public void OnDisconnected(RaftNode raft, NodeId peer, long now)
    {
        if (Find(peer) is { IsLost: false } contact && raft.Membership.Contains(peer))
        {
            Lose(contact, now, isDisconnected: true);
        }
    }

    /// <summary>Looks for members that have been silent for too long.</summary>
    public void Check(RaftNode raft, long now)
    {
        for (var i = _contacts.Count - 1; i >= 0; i--)
        {
            var contact = _contacts[i];
            if (raft.Leader is not null)
            {
                contact.ExpectedSince = IsExpected(raft, contact.Peer) ? contact.ExpectedSince ?? now : null;
            }

            if (!raft.Membership.Contains(contact.Peer) || !raft.Membership.Contains(own))
            {
                _contacts.RemoveAt(i);
            }
            else if (!contact.IsLost && now - contact.ExpectedSince > _silentTicksMax)
            {
                Lose(contact, now, isDisconnected: false);
            }
        }
    }

    private bool IsExpected(RaftNode raft, NodeId peer) =>
        raft.Leader is { } leader && (leader == peer || names.IsOwn(leader));

    private void Lose(Contact contact, long now, bool isDisconnected)
    {
        // Use the time of the peer's last message as the time of the failure only if further messages were expected
        // soon after that message.
        var isDated = (contact.ExpectedSince ?? now) - contact.ContactAt <= _silentTicksMax;
        var led = isDated && contact.ExpectedSince is not null ? contact.LedTerm : null;
        var who = names.Of(contact.Peer) + (led is null ? "" : $", the leader of term {led}");
        var why = isDisconnected ? "the connection broke" : "it does not respond";
        contact.IsLost = true;
        contact.IsDisconnected = isDisconnected;
        record(new RecordedMessage(Lost, $"lost contact with {who}: {why}", IsWarning: true)
        {
            Peer = contact.Peer,
            LedTerm = led,
            IsDisconnected = isDisconnected,
            Silence = isDated ? TimeSpan.FromTicks((now - contact.ContactAt) * tickInterval.Ticks) : null,
        });
    }

    private Contact? Find(NodeId peer)
    {
        foreach (var contact in _contacts)
        {
            if (contact.Peer == peer)
            {
                return contact;
            }
        }

        return null;
    }

    private sealed class Contact(NodeId peer)
    {
        public NodeId Peer => peer;

        public long ContactAt { get; set; }

        /// <summary>
        /// The tick from which this node has been waiting for the peer's next message; null while the peer has no
        /// reason to send any.
        /// </summary>
        public long? ExpectedSince { get; set; }

        public Term? LedTerm { get; set; }

        public bool IsLost { get; set; }

        public bool IsDisconnected { get; set; }
    }
}
