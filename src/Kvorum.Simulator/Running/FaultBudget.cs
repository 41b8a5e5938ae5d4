using Kvorum.Kv;
using Kvorum.Raft;

namespace Kvorum.Simulator;

/// <summary>
/// Limits injected data loss to what Raft can tolerate. At most a minority of the voters may be damaged at a time. A
/// node may lose durable data only if an entry of the newest term is committed, and the other voters that hold all
/// committed entries form a majority. That majority must also hold every entry that the node acknowledged, because a
/// leader may still count the node's acknowledgement.
/// </summary>
/// <remarks>
/// The rule must be this strict because a node that lost the end of its log, or was restored from an old directory,
/// looks intact. Only the leader can detect the loss. So if the other nodes could elect a leader that lacks the
/// entries, no implementation would be safe.
/// </remarks>
internal sealed class FaultBudget(SimRoster roster) : WorldObserver
{
    private readonly NodeLog[] _logs =
        [.. Enumerable.Range(0, SimSettings.NodeSlotsMax + 1).Select(_ => new NodeLog())];

    private EntryId _committed;
    private Term _term;

    /// <summary>
    /// The maximum number of nodes that may have damaged data at once. Both voters and learners that await promotion
    /// count towards it.
    /// </summary>
    public int DamagedMax => (roster.Committed.Voters.Length - 1) / 2;

    /// <summary>The last entry that any node knows to be committed.</summary>
    public EntryId Committed => _committed;

    /// <summary>Whether the node has synced any log entry.</summary>
    public bool HasLog(SimNode node) => _logs[node.NodeSlot].Durable.Index > LogIndex.Zero;

    /// <summary>Whether the cluster can currently tolerate this node losing its durable votes and entries.</summary>
    public bool MayLoseData(SimNode node, IReadOnlyList<SimNode> nodes)
    {
        var damaged = 0;
        var holders = 0;
        foreach (var other in nodes)
        {
            if (other == node || !roster.Counts(other))
            {
                continue;
            }

            damaged += other.IsDamaged ? 1 : 0;
            if (!roster.IsVoter(other))
            {
                continue;
            }

            var durable = _logs[other.NodeSlot].Durable;
            holders += other.IsRunning && !other.IsDamaged && HoldsAll(durable, _committed)
                && HoldsAll(durable, _logs[node.NodeSlot].Durable) ? 1 : 0;
        }

        return damaged < DamagedMax && holders > roster.Committed.Voters.Length / 2 && _committed.Term == _term;
    }

    private static bool HoldsAll(EntryId log, EntryId needed) =>
        log.Index >= needed.Index && log.Term >= needed.Term;

    public override void Started(int node, RaftNode raft, KvMachine machine, RecoveredState recovered)
    {
        _logs[node].Writes.Clear();
        _logs[node].Durable = raft.LastEntry;
        _term = _term < raft.Term ? raft.Term : _term;
    }

    public override void Synced(int node, WriteId last)
    {
        var log = _logs[node];
        while (log.Writes.TryPeek(out var write) && write.Id <= last)
        {
            log.Durable = log.Writes.Dequeue().Last;
        }
    }

    public override void Stepped(int node, RaftNode raft, Input input, Effects effects)
    {
        var log = _logs[node];
        _term = _term < raft.Term ? raft.Term : _term;
        if (effects.Write != WriteId.None)
        {
            log.Writes.Enqueue((effects.Write, raft.LastEntry));
        }

        if (effects.Apply.Count > 0 && effects.Apply[^1].Index > _committed.Index)
        {
            _committed = effects.Apply[^1].Id;
        }
    }

    private sealed class NodeLog
    {
        public Queue<(WriteId Id, EntryId Last)> Writes { get; } = new();

        public EntryId Durable;
    }
}
