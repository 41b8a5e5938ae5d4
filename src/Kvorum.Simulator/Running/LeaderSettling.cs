using Kvorum.Kv;

namespace Kvorum.Simulator;

/// <summary>
/// Checks invariant V6: after all faults have ended, leadership settles on a voter with the highest leader priority.
/// </summary>
internal sealed class LeaderSettling(SimSettings settings, SimNode[] nodes, SimRoster roster, long begunAt)
{
    /// <summary>
    /// The maximum number of elections allowed until leadership settles. It allows one election for each transfer to a
    /// member of higher leader priority, plus transfers to a member with lower latency before and after those.
    /// </summary>
    private const int ElectionsMax = 5;

    private readonly long _timeout = (long)settings.ElectionTicks * settings.TickMicroseconds;
    private ulong? _term;
    private long _electedAt;
    private int _elections;

    /// <summary>
    /// The virtual time by which leadership must have settled. It is generous, because a member that has been unstable
    /// is not chosen as the target of a leadership transfer for up to 600 election timeouts, and the clock that
    /// measures them may run slow.
    /// </summary>
    public long Deadline => begunAt + (2_000 * _timeout);

    private IEnumerable<SimNode> Voters =>
        nodes.Where(node => roster.IsVoter(node) && node.Process is { IsOpen: true, Raft.MayVote: true });

    private SimNode? Leader => Voters.Where(node => node.Process?.Raft?.Role is Raft.Role.Leader)
        .MaxBy(node => node.Process?.Raft?.Term.Value);

    /// <summary>
    /// Counts leader changes. Returns true once leadership has settled, or the leader has changed too often.
    /// </summary>
    public bool Follow(long now)
    {
        if (Leader?.Process?.Raft?.Term.Value is { } term && term != _term)
        {
            _elections = _term is null ? 0 : _elections + 1;
            _term = term;
            _electedAt = now;
        }

        return _elections > ElectionsMax || Problem(now) is null;
    }

    public string? Problem(long now) =>
        _elections > ElectionsMax || now - _electedAt < 20 * _timeout || Leader is not { } leader
            ? $"Leadership does not settle: {_elections} elections since all faults were healed"
            : leader.Process?.Kvorum.Status.ClusterVersion >= ClusterVersion.Unattended
            && Voters.FirstOrDefault(node => PriorityOf(node) > PriorityOf(leader)) is { } better
                ? $"Node {leader.NodeSlot} keeps leading, although node {better.NodeSlot} has a higher priority"
                : null;

    private int PriorityOf(SimNode node) => settings.PriorityOf(node.NodeSlot);
}
