using Kvorum.Kv;
using Kvorum.Raft;

namespace Kvorum.Node;

/// <summary>
/// Raises and lifts NOSPACE. The size of the same state differs from node to node, so each judges its own engine, and
/// the log tells all of them from which entry on nothing more is taken. Replica's thread.
/// </summary>
/// <remarks>
/// A node that restarted, or was away, applies what happened long ago. So a state counts only after all that is
/// committed was applied here.
/// </remarks>
internal sealed class SpaceAlarm(
    NodeOptions options, ReplicaLog log, ReplicaState state, ReplicaRequests requests, ReplicaDiagnostics diagnostics)
{
    /// <summary>The alarm is lifted when this part of the quota is free, so that it does not flap.</summary>
    private const int FreeDivisor = 32;

    private static readonly TimeSpan RoomMin = TimeSpan.FromSeconds(2);
    private static readonly TimeSpan AbsenceMin = TimeSpan.FromSeconds(5);

    private readonly IEngine _engine = state.Machine.Engine;
    private readonly Alarm _own = new(options.Node, AlarmKind.SpaceExceeded);

    /// <summary>What this node would propose if nothing changed.</summary>
    private SetAlarm? _wanted;

    /// <summary>Asked when something is wanted: whether this node is up to date.</summary>
    private PendingRead? _confirmation;

    /// <summary>Since when it is, and wants the same.</summary>
    private long? _since;

    /// <summary>The least that the engine held since then, in bytes, and the revision it was at.</summary>
    private (long Bytes, long Revision) _least;

    private bool MayGiveBack => state.Applier.HasMaintenance || log.Snapshots.HoldsState;

    public void OnTick(long now, RaftNode raft)
    {
        var quota = options.QuotaOf(state.Machine);
        var bytes = state.Machine.BytesUsed - (options.TrimsHistory(state.Machine) ? _engine.HistoryBytes : 0);
        var wanted = raft.Leader is null ? null
            : bytes > quota && !state.Machine.Alarms.Contains(_own) ? new SetAlarm(_own, IsRaised: true)
            : Obsolete(raft, hasRoom: bytes <= quota - (quota / FreeDivisor));
        if (wanted != _wanted)
        {
            (_wanted, _confirmation, _since) = (wanted, null, null);
        }

        if (wanted is null)
        {
            return;
        }

        state.Worker.Wake(); // A reader may have let go of old rows: nobody else tells the engine.
        if (_since is null)
        {
            ConfirmFirst(now);
            _least = (bytes, _engine.Revision);
        }
        else if (wanted.IsRaised && (bytes < _least.Bytes || (MayGiveBack && _engine.Revision == _least.Revision)))
        {
            (_since, _least) = (now, (bytes, _engine.Revision)); // The engine is still giving memory back.
        }
        else if (now - _since >= (wanted.IsRaised ? options.ElectionTicks
            : options.TicksOf(IsAway(wanted.Alarm.Node) ? AbsenceMin : RoomMin)))
        {
            _since = null; // Should the proposal come to nothing, all this begins again.
            Propose(wanted, bytes);
        }
    }

    /// <summary>
    /// This node's alarm if it has room; on the leader, also that of a former member and, if it has room, that of a
    /// disconnected one, which raises it again if it must. An alarm in nobody's name is an operator's, and stays.
    /// </summary>
    private SetAlarm? Obsolete(RaftNode raft, bool hasRoom)
    {
        if (state.Machine is { Alarms.Count: 0 } or { ClusterVersion: < ClusterVersion.Unattended }
            || options.KeepsSpaceAlarm)
        {
            return null;
        }

        return state.Machine.Alarms
            .Where(alarm => alarm == _own
                ? hasRoom
                : alarm is { Kind: AlarmKind.SpaceExceeded, Node: not 0 } && raft.Role is Role.Leader
                    && (raft.Membership.Members.All(member => member.Node.Value != alarm.Node)
                        || (hasRoom && IsAway(alarm.Node))))
            .Select(alarm => new SetAlarm(alarm, IsRaised: false))
            .FirstOrDefault();
    }

    private bool IsAway(ulong node) =>
        diagnostics.Board.Current.Members.Any(member => member.Node == node && !member.IsConnected);

    private void Propose(SetAlarm change, long bytes)
    {
        if (change.IsRaised)
        {
            Log.SpaceExceeded(diagnostics.Logger, bytes, options.QuotaOf(state.Machine));
        }
        else
        {
            Log.LiftsSpaceAlarm(
                diagnostics.Logger, change.Alarm == _own ? "this node has room again" : "its member is gone");
        }

        requests.Proposals.Add(change with { Identity = StateUpkeep.SenderOf(state.Machine) });
    }

    private void ConfirmFirst(long now)
    {
        if (_confirmation is { Task.IsCompleted: false })
        {
            return;
        }

        if (_confirmation is { Task.Exception: null })
        {
            _confirmation = null;
            _since = now;
            return;
        }

        _confirmation = PendingRead.Confirmation(now + options.ElectionTicks);
        requests.Reads.Add([_confirmation]);
    }
}
