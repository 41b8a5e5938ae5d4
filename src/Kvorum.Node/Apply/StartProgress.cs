using Kvorum.Kv;
using Kvorum.Raft;

namespace Kvorum.Node;

/// <summary>
/// Tracks how far a node has started, and publishes that as one <see cref="StartState"/>. The node must apply its log
/// up to three targets: one to trust its users and roles, one to serve no older data than before its restart, and one
/// to be warm (DESIGN.md, "The start"). Any thread may read the properties. <see cref="OnApplied"/> runs on the
/// applier's thread, and the other methods on the replica's.
/// </summary>
internal sealed class StartProgress(KvMachine machine, long heartbeatTicks)
{
    /// <summary>The target of a node that is behind by an unknown number of entries.</summary>
    private static readonly EntryId Unreachable = new(new Term(ulong.MaxValue), new LogIndex(ulong.MaxValue));

    private readonly Lock _lock = new();
    private readonly TaskCompletionSource _upToDate = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private volatile Published _current = new(default);
    private StartPhase _phase;
    private EntryId _applied;

    /// <summary>The last entry in this node's own log that may restrict access.</summary>
    private EntryId? _restriction;

    /// <summary>The term and commit index of the first leader, if this node was behind that leader.</summary>
    private EntryId? _authTarget;
    private AuthState? _loggedAuth;
    private bool _hasMetLeader;
    private bool _isBlank;

    /// <summary>An index at or above that of any state that clients read from this node before its restart.</summary>
    private LogIndex? _dataTarget;
    private LogIndex _readable;

    /// <summary>The first read index. A heartbeat's commit index is no use, because it is capped at this log.</summary>
    private LogIndex? _warmTarget;
    private long _probeAt;

    public StartState Current => _current.Value;

    /// <summary>Completes when the data is no longer <see cref="LocalData.Outdated"/>, which is final.</summary>
    public Task UpToDate => _upToDate.Task;

    /// <summary>Whether only a leader can tell when the data is up to date. Once false, it stays false.</summary>
    public bool LacksDataTarget => _dataTarget is null;

    /// <summary>
    /// The users and roles after the changes that were logged but not applied at the start, whether committed or not.
    /// Null if they cannot be determined.
    /// </summary>
    public AuthState? LoggedAuth
    {
        get
        {
            lock (_lock)
            {
                return IsRestrictionSettled ? machine.Auth : _loggedAuth;
            }
        }
    }

    /// <summary>
    /// Whether <c>_restriction</c> has been either applied or overwritten by a new leader. Once an entry of a later
    /// term has been applied, one of these two things must have happened.
    /// </summary>
    private bool IsRestrictionSettled =>
        _restriction is not { } last || _applied.Index >= last.Index || _applied.Term > last.Term;

    /// <summary>
    /// Whether the users and roles can be trusted. The target's index alone is not enough, because a new leader's
    /// commit index may be too low until it commits an entry of its own term (paper §8).
    /// </summary>
    private bool HasReachedAuthTarget => IsRestrictionSettled
        && (_authTarget is not { } target || (_applied.Index >= target.Index && _applied.Term >= target.Term));

    /// <summary>
    /// Begins with a corrupt log, whose missing entries could contain any change. So the permissions are unknown if the
    /// state or the remaining entries show any sign of authentication. The other overload follows the repair.
    /// </summary>
    /// <param name="isIncomplete">The directory is known to lack committed entries.</param>
    public void Begin(BrokenLog log, bool isIncomplete)
    {
        var last = LoggedAuthChanges.LastSignIn(log, machine);
        lock (_lock)
        {
            _restriction = last;
            Publish(isAuthKnown: last is null && !machine.Auth.IsEnabled && !isIncomplete);
        }
    }

    /// <summary>Begins with an intact log. Call it before the applier starts.</summary>
    /// <param name="isIncomplete">The directory is known to lack committed entries.</param>
    /// <param name="readable">The index of the state that readers can see.</param>
    /// <param name="served">How far the node had applied its log before the restart; null if that is unknown.</param>
    public void Begin(RecoveredState log, bool isIncomplete, LogIndex readable, LogIndex? served)
    {
        var (last, preview) = LoggedAuthChanges.In(log, machine);
        var appliedCount = (int)log.Applied.CountSince(log.LogStart.Index);
        lock (_lock)
        {
            _restriction = last is null || _restriction?.Index > last.Value.Index ? _restriction : last;
            _loggedAuth = preview;
            _authTarget = isIncomplete ? Unreachable : null;
            _dataTarget = served;
            _isBlank = log.Entries.Count == 0 && log.LogStart.Index == LogIndex.Zero;
            OnApplied(appliedCount == 0 ? log.LogStart : log.Entries[appliedCount - 1].Id, readable);
        }
    }

    /// <summary>Learns from the first leader whether this node lags. Call it before Raft handles the message.</summary>
    public void OnReceived(Message message, RaftNode raft)
    {
        if (_hasMetLeader || message is not (AppendEntries or InstallSnapshot) || message.Term < raft.Term)
        {
            return;
        }

        lock (_lock)
        {
            if (message is not AppendEntries append)
            {
                _authTarget = Unreachable; // A snapshot does not reveal the leader's commit index.
            }
            else
            {
                _hasMetLeader = true;
                var isBehind = _authTarget is not null || append.Commit > append.Previous.Index
                    || (append.Previous.Index > _applied.Index && !raft.Contains(append.Previous));
                _authTarget = isBehind ? new EntryId(append.Term, append.Commit) : null;
            }

            _isBlank = false;
            Publish(HasReachedAuthTarget);
        }
    }

    /// <summary>Records that this node is the leader, and so has every committed entry.</summary>
    public void OnLeading(Term term)
    {
        if (!_hasMetLeader)
        {
            lock (_lock)
            {
                _hasMetLeader = true;
                _authTarget = _authTarget is null ? null : new EntryId(term, LogIndex.Zero);
                _isBlank = false;
                Publish(HasReachedAuthTarget);
            }
        }
    }

    /// <summary>Records an index that a leader, which may be this node, has committed or confirmed.</summary>
    public void OnCommitted(LogIndex index)
    {
        if (_dataTarget is null)
        {
            lock (_lock)
            {
                _dataTarget = index;
                Publish(HasReachedAuthTarget);
            }
        }
    }

    /// <summary>Records a read index that a leader has confirmed (thesis §6.4).</summary>
    public void OnReadIndex(LogIndex index)
    {
        _warmTarget ??= index;
        OnCommitted(index);
    }

    /// <param name="readable">The index of the state that readers can see; zero while a restore holds them.</param>
    public void OnApplied(EntryId last, LogIndex readable)
    {
        lock (_lock)
        {
            _applied = last;
            _readable = readable;
            Publish(HasReachedAuthTarget);
        }
    }

    /// <returns>Whether to ask the leader for a read index now, in order to become warm.</returns>
    public bool Tick(long now, bool hasLeader)
    {
        var isProbeDue = hasLeader && _phase is not StartPhase.Warm && _warmTarget is null && now >= _probeAt;
        _probeAt = isProbeDue ? now + heartbeatTicks : _probeAt;
        return isProbeDue;
    }

    /// <summary>Moves to the phase that a new status shows, and returns it. The phase never goes back.</summary>
    /// <param name="knowsLeaderCommit">Whether a leader has sent more than heartbeats since the start.</param>
    public StartPhase Advance(bool isLeader, bool hasLeader, bool knowsLeaderCommit, LogIndex applied)
    {
        var phase = _phase is StartPhase.Warm || isLeader || applied >= _warmTarget ? StartPhase.Warm
            : _phase is StartPhase.Starting && !hasLeader ? StartPhase.Starting
            : knowsLeaderCommit ? StartPhase.CatchingUp
            : StartPhase.HeardLeader;
        if (phase != _phase)
        {
            lock (_lock)
            {
                _phase = phase;
                Publish(HasReachedAuthTarget);
            }
        }

        return phase;
    }

    /// <summary>Call it with the lock held. It allocates only for a change, of which a start has a few.</summary>
    private void Publish(bool isAuthKnown)
    {
        var isUpToDate = _upToDate.Task.IsCompleted || _readable >= _dataTarget;
        var data = !isUpToDate ? LocalData.Outdated : _isBlank ? LocalData.Blank : LocalData.Current;
        var state = new StartState(_phase, data, isAuthKnown);
        if (state != _current.Value)
        {
            _current = new(state);
            if (isUpToDate)
            {
                _upToDate.TrySetResult();
            }
        }
    }

    /// <summary>Lets other threads read all fields of the state at once, without a lock.</summary>
    private sealed record Published(StartState Value);
}
