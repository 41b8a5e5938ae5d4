using Kvorum.Kv;
using Kvorum.Raft;

namespace Kvorum.Node;

/// <summary>
/// Raises and clears the NOSPACE alarm. The same data takes a different amount of space on each node, so each node
/// checks its own engine. The alarm is raised through a log entry, so all nodes start refusing writes at the same
/// index. Use it on the replica's thread.
/// </summary>
/// <remarks>
/// A restarted or lagging node passes through outdated states while it applies its log. A node therefore changes an
/// alarm only after confirming that it is up to date.
/// </remarks>
internal sealed class SpaceAlarm(
    NodeOptions options, ReplicaLog log, ReplicaState state, ReplicaRequests requests, ReplicaDiagnostics diagnostics)
{
    /// <summary>
    /// The alarm is cleared only when the free space is at least the quota divided by this number, so that it does not
    /// flap.
    /// </summary>
    private const int FreeDivisor = 32;

    private static readonly TimeSpan ClearDelay = TimeSpan.FromSeconds(2);
    private static readonly TimeSpan AbsenceMin = TimeSpan.FromSeconds(5);

    private readonly IEngine _engine = state.Machine.Engine;
    private readonly Alarm _own = new(options.Node, AlarmKind.SpaceExceeded);

    /// <summary>The alarm change that this node will propose if the condition persists.</summary>
    private SetAlarm? _wanted;

    /// <summary>The linearizable read that confirms that this node is up to date before it changes an alarm.</summary>
    private PendingRead? _confirmation;

    /// <summary>
    /// The tick at which the delay before proposing the alarm change <c>_wanted</c> began. Null until a linearizable
    /// read has confirmed that this node is up to date.
    /// </summary>
    private long? _since;

    /// <summary>
    /// The lowest size of the engine, in bytes, seen while waiting to raise the alarm, and the engine's revision at
    /// that time.
    /// </summary>
    private (long Bytes, long Revision) _least;

    private bool MayReclaim => state.Applier.HasMaintenance || log.Snapshots.HoldsState;

    public void OnTick(long now, RaftNode raft)
    {
        var quota = options.QuotaOf(state.Machine);
        var bytes = state.Machine.BytesUsed - (options.TrimsHistory(state.Machine) ? _engine.HistoryBytes : 0);
        var wanted = raft.Leader is null ? null
            : bytes > quota && !state.Machine.Alarms.Contains(_own) ? new SetAlarm(_own, IsRaised: true)
            : Obsolete(raft, hasSpace: bytes <= quota - (quota / FreeDivisor));
        if (wanted != _wanted)
        {
            _wanted = wanted;
            _confirmation = null;
            _since = null;
        }

        if (wanted is null)
        {
            return;
        }

        // Wake the applier to retry maintenance, because the engine is not notified when a reader releases old rows.
        state.Worker.Wake();
        if (_since is null)
        {
            ConfirmFirst(now);
            _least = (bytes, _engine.Revision);
        }
        else if (wanted.IsRaised && (bytes < _least.Bytes || (MayReclaim && _engine.Revision == _least.Revision)))
        {
            // The engine is still freeing space, so restart the delay before raising the alarm.
            _since = now;
            _least = (bytes, _engine.Revision);
        }
        else if (now - _since >= (wanted.IsRaised ? options.ElectionTicks
            : options.TicksOf(IsOffline(wanted.Alarm.Node) ? AbsenceMin : ClearDelay)))
        {
            _since = null; // If the proposal is lost, a later tick confirms, waits and proposes again.
            Propose(wanted, bytes);
        }
    }

    /// <summary>
    /// Returns the command that clears an obsolete out-of-space alarm, or null if there is none. A node clears its own
    /// alarm once it has space. The leader also clears the alarm of a removed member. If the leader has space, it
    /// clears the alarm of a disconnected member too, because that member can raise the alarm again. An alarm without a
    /// node id was raised by an operator, and is never cleared here.
    /// </summary>
    private SetAlarm? Obsolete(RaftNode raft, bool hasSpace)
    {
        if (state.Machine is { Alarms.Count: 0 } or { ClusterVersion: < ClusterVersion.Unattended }
            || options.KeepsSpaceAlarm)
        {
            return null;
        }

        return state.Machine.Alarms
            .Where(alarm => alarm == _own
                ? hasSpace
                : alarm is { Kind: AlarmKind.SpaceExceeded, Node: not 0 } && raft.Role is Role.Leader
                    && (raft.Membership.Members.All(member => member.Node.Value != alarm.Node)
                        || (hasSpace && IsOffline(alarm.Node))))
            .Select(alarm => new SetAlarm(alarm, IsRaised: false))
            .FirstOrDefault();
    }

    private bool IsOffline(ulong node) =>
        diagnostics.Status.Current.Members.Any(member => member.Node == node && !member.IsConnected);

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

        requests.Proposals.Add(change with { Identity = StateMaintenance.SenderOf(state.Machine) });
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
