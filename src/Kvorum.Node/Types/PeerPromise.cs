namespace Kvorum.Node;

/// <summary>
/// The term and log index that a node must have stored durably, judging by the messages that it has sent. If the node
/// restarts with a lower term or a shorter log, its data directory was restored from an older copy or its disk lost
/// synced data.
/// </summary>
/// <param name="Term">
/// A term in which the node voted, refused a vote, campaigned or was leader. The node's current term must never be
/// lower.
/// </param>
/// <param name="AcknowledgedTerm">
/// The term of the leader to which the node last acknowledged entries; 0 for none.
/// </param>
/// <param name="AcknowledgedIndex">
/// The last index that the node acknowledged. The node's log must reach this index, unless the node's current term is
/// above <paramref name="AcknowledgedTerm"/>.
/// </param>
internal readonly record struct PeerPromise(ulong Term, ulong AcknowledgedTerm, ulong AcknowledgedIndex)
{
    /// <summary>Whether a node that recovered this term and last index has lost durable data.</summary>
    internal bool IsBroken(ulong term, ulong lastIndex) =>
        Term > term || (AcknowledgedTerm >= term && AcknowledgedIndex > lastIndex);
}
