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
    private readonly Alarm _spaceExceeded = new(parts.Options.Node, AlarmKind.SpaceExceeded);

    /// <summary>Asked when the engine holds too much: whether this node is up to date.</summary>
    private PendingRead? _confirmation;

    /// <summary>Since when it is, and the engine holds too much all the same.</summary>
    private long? _exceededSince;

    /// <summary>The least that the engine held since then, in bytes, and the revision it was at.</summary>
    private (long Bytes, long Revision) _least;

    public void OnTick(long now, RaftNode raft)
    {
        var mayCompact = raft.Role is Role.Leader && parts.Machine.Migration is not { RefusesWrites: true };
        if (_history.Tick(now, mayCompact, _engine.Revision, _engine.CompactedRevision) is { } revision)
        {
            Log.CompactsHistory(parts.Logger, revision);
            parts.Proposals.Add(new Compact(revision) { Identity = Sender });
        }

        if (parts.Checkpoints.Tick(now, raft.Role is Role.Leader ? raft.Term.Value : 0) is { } checkpoint)
        {
            parts.Proposals.Add(checkpoint);
        }

        // Any node may ask: the leader may have more memory.
        var isShort = raft.Leader is not null && parts.Machine.SessionBytes > parts.Options.Memory.SessionPressureBytes;
        if (_sessions.Tick(now, isShort, parts.Applier.StateHash) is { } expire)
        {
            parts.Proposals.Add(expire with { LastUsedBefore = expire.LastUsedBefore + 1 });
        }

        CheckSpace(now, raft);
    }

    /// <summary>
    /// How many bytes the same state takes differs from node to node. So each judges its own engine, and the log tells
    /// all of them from which entry on nothing more is taken.
    /// </summary>
    /// <remarks>
    /// A node that started again, or was away, applies what happened long ago: a state that was too large then and has
    /// shrunk since must raise no alarm now. So it counts only after all that is committed was applied here, and when
    /// the engine has given nothing back for an election timeout, and has nothing left to give.
    /// </remarks>
    private void CheckSpace(long now, RaftNode raft)
    {
        var bytes = parts.Machine.BytesUsed;
        if (bytes <= parts.Options.EngineBytesMax || raft.Leader is null
            || parts.Machine.Alarms.Contains(_spaceExceeded))
        {
            _confirmation = null;
            _exceededSince = null;
            return;
        }

        parts.ApplierWorker.Wake(); // A reader may have let go of old rows: nobody else tells the engine.
        if (_exceededSince is null)
        {
            ConfirmFirst(now);
            _least = (bytes, _engine.Revision);
        }
        else if (bytes < _least.Bytes || (MayGiveBack && _engine.Revision == _least.Revision))
        {
            (_exceededSince, _least) = (now, (bytes, _engine.Revision));
        }
        else if (now - _exceededSince >= parts.Options.ElectionTicks)
        {
            _exceededSince = null; // Should the proposal come to nothing, all this begins again.
            Log.SpaceExceeded(parts.Logger, bytes, parts.Options.EngineBytesMax);
            parts.Proposals.Add(new SetAlarm(_spaceExceeded, IsRaised: true) { Identity = Sender });
        }
    }

    private AuthIdentity? Sender => parts.Machine.Auth.IsEnabled ? AuthIdentity.Trusted : null;

    private bool MayGiveBack => parts.Applier.HasMaintenance || parts.Snapshots.HoldsState;

    private void ConfirmFirst(long now)
    {
        if (_confirmation is { Task.IsCompleted: false })
        {
            return;
        }

        if (_confirmation is { Task.Exception: null })
        {
            _confirmation = null;
            _exceededSince = now;
            return;
        }

        _confirmation = PendingRead.Confirmation(now + parts.Options.ElectionTicks);
        parts.Reads.Add([_confirmation]);
    }

    private static CompactionClock HistoryOf(NodeOptions options) => new(
        options.HistoryAge is { } age ? Math.Max(1, age.Ticks / options.TickInterval.Ticks) : null,
        options.HistoryRevisions,
        Math.Max(1, TimeSpan.TicksPerSecond / options.TickInterval.Ticks));
}
