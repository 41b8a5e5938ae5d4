using Kvorum.Kv;
using Kvorum.Raft;

namespace Kvorum.Node;

/// <summary>
/// What a node proposes by itself, as time passes, so that the state keeps its bounds. Replica's thread.
/// </summary>
internal sealed class StateUpkeep(ReplicaParts parts)
{
    /// <summary>How long an idle session is kept while sessions are short of memory.</summary>
    private static readonly TimeSpan SessionIdleMin = TimeSpan.FromSeconds(30);

    private readonly SessionClock _sessions = new(SessionIdleMin.Ticks / parts.Options.TickInterval.Ticks);
    private readonly CompactionClock _history = HistoryOf(parts.Options);
    private readonly IEngine _engine = parts.Machine.Engine;
    private readonly HistoryTrimmer _trimmer = new(parts);
    private readonly SpaceAlarm _alarm = new(parts);

    /// <summary>The sender of a node's own commands.</summary>
    public static AuthIdentity? SenderOf(KvMachine machine) => machine.Auth.IsEnabled ? AuthIdentity.Trusted : null;

    public void OnTick(long now, RaftNode raft)
    {
        var mayCompact = raft.Role is Role.Leader && parts.Machine.Migration is not { RefusesWrites: true };
        if (_history.Tick(now, mayCompact, _engine.Revision, _engine.CompactedRevision) is { } revision)
        {
            Log.CompactsHistory(parts.Logger, revision);
            parts.Proposals.Add(new Compact(revision) { Identity = SenderOf(parts.Machine) });
        }

        // Any node may ask: the leader may have more memory.
        var isShort = raft.Leader is not null && parts.Machine.SessionBytes > parts.Options.Memory.SessionPressureBytes;
        if (_sessions.Tick(now, isShort, parts.Applier.StateHash) is { } expire)
        {
            parts.Proposals.Add(expire with { LastUsedBefore = expire.LastUsedBefore + 1 });
        }

        _trimmer.OnTick(now, raft);
        _alarm.OnTick(now, raft);
    }

    private static CompactionClock HistoryOf(NodeOptions options) => new(
        options.HistoryAge is { } age ? Math.Max(1, age.Ticks / options.TickInterval.Ticks) : null,
        options.HistoryRevisions,
        Math.Max(1, TimeSpan.TicksPerSecond / options.TickInterval.Ticks));
}
