using Kvorum.Kv;
using Kvorum.Raft;

namespace Kvorum.Node;

/// <summary>
/// Periodic maintenance that bounds the state's size: proposes compactions, early session expiries and space alarms.
/// Used on the replica's thread.
/// </summary>
internal sealed class StateMaintenance(
    NodeOptions options, ReplicaLog log, ReplicaState state, ReplicaRequests requests, ReplicaDiagnostics diagnostics)
{
    /// <summary>How long an idle session is kept while sessions are short of memory.</summary>
    private static readonly TimeSpan SessionIdleMin = TimeSpan.FromSeconds(30);

    private readonly SessionExpiryTracker _sessions = new(SessionIdleMin.Ticks / options.TickInterval.Ticks);
    private readonly AutoCompactionPolicy _history = HistoryOf(options);
    private readonly IEngine _engine = state.Machine.Engine;
    private readonly HistoryTrimmer _trimmer = new(options, log, state, requests, diagnostics);
    private readonly SpaceAlarm _alarm = new(options, log, state, requests, diagnostics);
    private long _leaderSeenAt;
    private (LogIndex Applied, EntryId Last) _saved;

    /// <summary>
    /// Returns the identity for the commands that a node proposes itself: a trusted one with authentication, otherwise
    /// none.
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

        // Expire idle sessions early if they use too much memory. Any node may propose that, because it may have less
        // memory than the leader.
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
    /// Saves the applied index once the quorum is lost, so that this node can still serve its state after a crash. An
    /// ordinary election does not trigger it.
    /// </summary>
    private void SaveAppliedWithoutQuorum(long now, RaftNode raft)
    {
        _leaderSeenAt = raft.Leader is null ? _leaderSeenAt : now;
        var applier = state.Applier;
        var last = raft.LastEntry;
        var isFollowing = raft.Leader is not null && raft.Role is not Role.Leader;
        if (isFollowing || raft.AppliedIndex < raft.CommitIndex || applier.Restart.IsOutdated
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
