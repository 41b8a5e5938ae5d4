using Kvorum.Raft;

namespace Kvorum.Node;

/// <summary>
/// Tracks whether the node is warm: whether it has led, or has applied a read index that a leader confirmed, since it
/// started. Only a read index shows how far the node must catch up, because a heartbeat's commit index is capped at
/// the follower's own log. Only the replica's thread uses it.
/// </summary>
internal sealed class WarmUpProgress(long heartbeatTicks)
{
    private LogIndex? _readIndex;
    private bool _isWarm;
    private long _probeAt;

    /// <returns>Whether to ask the leader for a read index now.</returns>
    public bool Tick(long now, bool hasLeader)
    {
        var isProbeDue = hasLeader && !_isWarm && _readIndex is null && now >= _probeAt;
        _probeAt = isProbeDue ? now + heartbeatTicks : _probeAt;
        return isProbeDue;
    }

    public void OnReadIndex(LogIndex index) => _readIndex ??= index;

    public NodeStatus Describe(NodeStatus status)
    {
        _isWarm |= status.Role is NodeRole.Leader || status.AppliedIndex >= _readIndex?.Value;
        return status with { IsWarm = _isWarm };
    }
}
