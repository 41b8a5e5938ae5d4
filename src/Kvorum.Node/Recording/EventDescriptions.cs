using System.Globalization;
using System.Text.Json;
using Kvorum.Raft;

namespace Kvorum.Node;

/// <summary>
/// A human-readable event in a recording. Its text omits the subject, which is always this node, as in "leads term 3".
/// </summary>
/// <param name="Event">A stable, machine-readable event name (docs/layouts.md, Recordings).</param>
internal readonly record struct RecordedMessage(string Event, string Text, bool IsWarning = false)
{
    /// <summary>The member with which contact was lost or regained.</summary>
    public NodeId? Peer { get; init; }

    /// <summary>The term in which the peer was leader when contact was lost; null if it was not the leader.</summary>
    public Term? LedTerm { get; init; }

    /// <summary>
    /// The time since the peer's last message; null if that time is not a reliable measure of when contact was lost.
    /// </summary>
    public TimeSpan? Silence { get; init; }

    public bool IsDisconnected { get; init; }

    public void Write(Utf8JsonWriter json, NodeNames names)
    {
        json.WriteString("event"u8, Event);
        json.WriteString("level"u8, IsWarning ? "warning"u8 : "info"u8);
        json.WriteString("text"u8, Text);
        if (Peer is { } peer)
        {
            json.WriteString("peer"u8, names.Of(peer));
        }

        if (LedTerm is { } term)
        {
            json.WriteNumber("led"u8, term.Value);
        }

        if (Silence is { } silence)
        {
            json.WriteNumber("silent"u8, silence.Ticks / TimeSpan.TicksPerMillisecond);
        }

        if (IsDisconnected)
        {
            json.WriteBoolean("disconnected"u8, true);
        }
    }
}

/// <summary>Describes Raft's events in human-readable sentences.</summary>
internal static class EventDescriptions
{
    /// <param name="silence">
    /// How long the election timer had been running before Raft processed the input that caused the event.
    /// </param>
    public static RecordedMessage? Of(RaftEvent happened, NodeNames names, TimeSpan silence, bool wasLeader) =>
        happened switch
        {
            CampaignStarted campaign => OfCampaign(campaign, silence),
            RoleChanged { Role: Role.Leader } changed => Say("role", $"leads term {changed.Term}"),
            RoleChanged { Role: Role.Follower } changed when wasLeader => Say(
                "role", $"steps down; the term is {changed.Term}"),
            RoleChanged { Role: Role.Follower, Leader: null } changed => Say(
                "role", $"abandons its election; the term is {changed.Term}"),
            LeaderChanged { Leader: { } leader } changed when !names.IsOwn(leader) => Say(
                "leader", $"follows {names.Of(leader)}, which leads term {changed.Term}"),
            QuorumLost lost => Say("quorum-lost", $"lost its quorum and steps down in term {lost.Term}", true),
            TailReplaced tail => Say(
                "tail-replaced",
                $"drops {Entries(tail)}: uncommitted and in conflict with the leader's log"),
            TailLost lost => Say(
                "tail-lost",
                $"lost acknowledged entries up to {lost.Acknowledged} and stops voting",
                true),
            PeerTailLost lost => Say("tail-lost", $"learned that {names.Of(lost.Peer)} lost log entries", true),
            SnapshotTransfer transfer => OfTransfer(transfer, names.Of(transfer.Peer)),
            MembershipChanged changed => Say("membership", $"switches to {OfMembership(changed.Membership, names)}"),
            MembershipCommitted committed => Say(
                "membership", $"committed the membership with {OfMembership(committed.Membership, names)}"),
            RemovedFromCluster => Say("removed", $"was removed from the cluster", true),
            _ => null,
        };

    public static RecordedMessage? Of(Input input, NodeNames names) => input switch
    {
        ConnectionLost lost => Say("connection", $"lost its connection to {names.Of(lost.Peer)}"),
        ConnectionMade made => Say("connection", $"connected to {names.Of(made.Peer)}"),
        SnapshotTaken taken => Say(
            "snapshot", $"wrote a snapshot of its state up to entry {taken.Snapshot.LastIncluded.Index}"),
        _ => null,
    };

    public static RecordedMessage Started(RaftNode raft) => Say(
        "started",
        raft.LastEntry.Index == LogIndex.Zero
            ? (FormattableString)$"starts with an empty log"
            : $"starts in term {raft.Term} with a log up to entry {raft.LastEntry.Index}");

    private static RecordedMessage OfCampaign(CampaignStarted campaign, TimeSpan silence)
    {
        if (!campaign.IsPreVote)
        {
            return campaign.Reason switch
            {
                "transfer" => Say("campaign", $"asks for votes in term {campaign.Term}: leadership transfer"),
                "at once" => Say("campaign", $"asks for votes in term {campaign.Term} without a pre-vote"),
                _ => Say("campaign", $"asks for votes in term {campaign.Term}: it won the pre-vote"),
            };
        }

        return campaign.Reason == "timeout"
            ? Say("campaign", $"starts a pre-vote: no contact with a leader for {silence.TotalMilliseconds:N0} ms")
            : Say("campaign", $"starts a pre-vote: its connection to the leader broke");
    }

    private static RecordedMessage OfTransfer(SnapshotTransfer transfer, string peer)
    {
        var last = transfer.LastIncluded.Index;
        return (transfer.IsSending, transfer.IsDone) switch
        {
            (true, false) => Say(
                "snapshot", $"sends {peer} a snapshot up to entry {last}: the entries that {peer} needs are compacted"),
            (true, true) => Say("snapshot", $"has sent {peer} the snapshot up to entry {last}"),
            (false, false) => Say("snapshot", $"receives a snapshot up to entry {last} from {peer}"),
            (false, true) => Say("snapshot", $"installed the snapshot from {peer}, up to entry {last}"),
        };
    }

    private static string OfMembership(Membership membership, NodeNames names)
    {
        var text = $"the voters {names.List(membership.Voters)}";
        text += membership.IsJoint ? $", jointly with {names.List(membership.OutgoingVoters)}" : "";
        return text + (membership.Learners.Length > 0 ? $", and the learners {names.List(membership.Learners)}" : "");
    }

    private static string Entries(TailReplaced tail) =>
        tail.From == tail.OldLast ? $"entry {tail.From}" : $"entries {tail.From} to {tail.OldLast}";

    private static RecordedMessage Say(string happened, FormattableString text, bool isWarning = false) =>
        new(happened, text.ToString(CultureInfo.InvariantCulture), isWarning);
}
