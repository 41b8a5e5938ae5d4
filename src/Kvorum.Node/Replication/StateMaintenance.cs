using Kvorum.Kv;
using Kvorum.Raft;

namespace Kvorum.Node;

/// <summary>
/// Runs the periodic tasks that limit the size of the state: it proposes history compactions, the early expiry of
/// client sessions, and NOSPACE alarms. Used on the replica's thread.
/// </summary>
internal sealed class StateMaintenance(
    NodeOptions options, ReplicaLog log, ReplicaState state, ReplicaRequests requests, ReplicaDiagnostics diagnostics)
{
    /// <summary>How long an idle client session is kept when sessions are using too much memory.</summary>
    private static readonly TimeSpan SessionIdleMin = TimeSpan.FromSeconds(30);

    private readonly SessionExpiryTracker _sessions = new(SessionIdleMin.Ticks / options.TickInterval.Ticks);
    private readonly AutoCompactionPolicy _history = HistoryOf(options);
    private readonly IEngine _engine = state.Machine.Engine;
    private readonly HistoryTrimmer _trimmer = new(options, log, state, requests, diagnostics);
    private readonly SpaceAlarm _alarm = new(options, log, state, requests, diagnostics);
    private long _leaderSeenAt;
    private (LogIndex Applied, EntryId Last) _saved;

    /// <summary>
    /// Returns the identity to attach to commands that the node proposes itself: <c>AuthIdentity.Trusted</c> if
    /// authentication is enabled, and null otherwise.
    /// </summary>
    public static AuthIdentity? SenderOf(KvMachine machine) => machine.Auth.IsEnabled ? AuthIdentity.Trusted : null;

    public void OnTick(long now, RaftNode raft)
    {
        var mayCompact = raft.Role is Role.Leader && state.Machine.Migration is not { RefusesWrites: true };
        if (_history.Tick(now, mayCompact, _engine.Revision, _engine.CompactedRevision) is { } revision)
        {
            Log.CompactsHistory(diagnostics.Logger, revision);
            requests.Proposals.Add(new Compact(revision) { Identity = SenderOf(state.Machine) });
        }

        // Expire idle client sessions early if sessions use too much memory on this node. Followers may propose this
        // too, because a follower may have less memory than the leader.
        var isShort = raft.Leader is not null && state.Machine.SessionBytes > options.Memory.SessionPressureBytes;
        if (_sessions.Tick(now, isShort, state.Applier.StateHash) is { } expire)
        {
            var isFair = state.Machine.ClusterVersion >= ClusterVersion.Quotas;
            requests.Proposals.Add(expire with { LastUsedBefore = expire.LastUsedBefore + 1, IsFair = isFair });
        }

        _trimmer.OnTick(now, raft);
        _alarm.OnTick(now, raft);
        SaveAppliedWithoutQuorum(now, raft);
    }

    /// <summary>
    /// Saves the applied index when the cluster has lost its quorum, so that after a crash this node can restore the
    /// applied state and serve it without a leader. The brief absence of a leader during an ordinary election does not
    /// count as a lost quorum.
    /// </summary>
    private void SaveAppliedWithoutQuorum(long now, RaftNode raft)
    {
        _leaderSeenAt = raft.Leader is null ? _leaderSeenAt : now;
        var applier = state.Applier;
        var last = raft.LastEntry;
        var isFollowing = raft.Leader is not null && raft.Role is not Role.Leader;
        if (isFollowing || raft.AppliedIndex < raft.CommitIndex || applier.Start.Current.Data is LocalData.Outdated
            || _saved == (raft.AppliedIndex, last)
            || (now - _leaderSeenAt < 2 * options.ElectionTicks && diagnostics.Status.Current.IsMajorityConnected))
        {
            return;
        }

        _saved = (raft.AppliedIndex, last);
        applier.Ask(new ApplierQuery<bool>(_ => applier.SaveApplied(last)));
        state.Worker.Wake();
    }

    private static AutoCompactionPolicy HistoryOf(NodeOptions options) => new(
        options.HistoryAge is { } age ? Math.Max(1, age.Ticks / options.TickInterval.Ticks) : null,
        options.HistoryRevisions,
        Math.Max(1, TimeSpan.TicksPerSecond / options.TickInterval.Ticks));
}
