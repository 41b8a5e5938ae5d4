using Kvorum.Raft;

namespace Kvorum.Node;

/// <summary>
/// Stops new data while no majority of the voters has disk space. Otherwise the leader's log could end in entries that
/// no majority can store, and the delete that frees space could never commit. Used on the replica's thread.
/// </summary>
internal sealed class FullMajority(NodeOptions options, RaftNode raft, LogSpace space, PeerFitnessTable peers)
{
    /// <summary>
    /// A member reports a full disk while it still has a segment, and may soon free space. So this part of a segment is
    /// still accepted.
    /// </summary>
    private const int GraceDivisor = 4;

    /// <summary>The bytes that had been appended when the last majority with space was seen.</summary>
    private long _appendedBytes;

    public void OnTick()
    {
        var voters = raft.Membership.Voters;
        var full = 0;
        foreach (var voter in voters)
        {
            full += (voter == raft.Node ? space.IsFull : peers.Of(voter.Value)?.IsDiskFull == true) ? 1 : 0;
        }

        var appended = space.Engine.AppendedBytes;
        _appendedBytes = voters.Length > 1 && 2 * full >= voters.Length ? _appendedBytes : appended;
        space.IsMajorityFull = appended - _appendedBytes > options.WalSegmentBytes / GraceDivisor;
    }
}
