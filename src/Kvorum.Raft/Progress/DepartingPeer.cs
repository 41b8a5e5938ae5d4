namespace Kvorum.Raft;

/// <summary>A removed node that the leader is still notifying of its removal.</summary>
internal sealed class DepartingPeer(MemberRecord record, LogIndex index, Membership membership)
{
    public MemberRecord Record { get; } = record;

    public LogIndex Index { get; } = index;

    public Membership Membership { get; } = membership;

    public int NoticesSent { get; set; }
}
