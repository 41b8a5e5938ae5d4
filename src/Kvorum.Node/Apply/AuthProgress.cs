using Kvorum.Kv;
using Kvorum.Raft;

namespace Kvorum.Node;

/// <summary>
/// Tracks whether this node has applied enough of the log for its users and roles to be trusted. They can be out of
/// date in two cases. A restarted node begins from a snapshot, which may be older than the revocation of a permission
/// or the enabling of authentication. A new or lagging node applies the entries that write keys before the later
/// entries that restrict access to those keys.
/// </summary>
internal sealed class AuthProgress(KvMachine machine)
{
    /// <summary>
    /// A value for <c>_target</c> that can never be reached. It is used while this node is behind by an unknown number
    /// of entries.
    /// </summary>
    private static readonly EntryId Unreachable = new(new Term(ulong.MaxValue), new LogIndex(ulong.MaxValue));

    private readonly Lock _lock = new();
    private volatile bool _isKnown;
    private volatile bool _isBlank;
    private volatile AuthState? _logged;
    private EntryId _applied;

    /// <summary>The last entry in this node's own log that may restrict access.</summary>
    private EntryId? _awaited;

    /// <summary>
    /// The log position to which this node must catch up: the term and commit index of the first leader that it heard
    /// from after starting. It is set only if this node was behind that leader.
    /// </summary>
    private EntryId? _target;
    private bool _hasMetLeader;

    /// <summary>
    /// Whether the users and roles that this node has applied are recent enough to use for access checks. Thread-safe.
    /// </summary>
    public bool IsKnown => _isKnown;

    /// <inheritdoc cref="INode.IsBlank"/>
    public bool IsBlank => _isBlank;

    /// <inheritdoc cref="INode.LoggedAuth"/>
    public AuthState? Logged
    {
        get
        {
            lock (_lock)
            {
                return IsReplayed ? machine.Auth : _logged;
            }
        }
    }

    /// <summary>
    /// Whether the last log entry that may restrict access (<c>_awaited</c>) has been either applied or overwritten by
    /// a new leader. Once an entry of a later term has been applied, one of these two things must have happened.
    /// </summary>
    private bool IsReplayed =>
        _awaited is not { } awaited || _applied.Index >= awaited.Index || _applied.Term > awaited.Term;

    /// <summary>Finds the last unapplied entry that may restrict access. Call it before the applier starts.</summary>
    /// <param name="isIncomplete">The directory is known to lack committed entries.</param>
    public void Inspect(RecoveredState log, bool isIncomplete)
    {
        var isProtected = machine.Auth.IsEnabled;
        var awaited = _awaited;
        var changes = new List<Command>();
        var first = (int)log.Applied.CountSince(log.LogStart.Index);
        foreach (var entry in log.Scan(first))
        {
            if (entry.Kind is EntryKind.Command
                && entry.Payload.Span is [_, var kind, ..]
                && (CommandKind)kind is CommandKind.AuthChange or CommandKind.TokenChange or CommandKind.ImportAuth
                && Decode(entry with { Payload = entry.Payload.ToArray() }) is { } command
                    and not TokenChange { Action: TokenAction.Extend })
            {
                isProtected |= command is AuthChange { Action: AuthAction.Enable }
                    or ImportAuth { Auth.IsEnabled: true };
                var restricts = isProtected && command is not TokenChange { Action: not TokenAction.Revoke };
                awaited = restricts && !(awaited?.Index > entry.Index) ? entry.Id : awaited;
                changes.Add(command);
            }
        }

        // Compute what the permissions will be once the logged but unapplied changes are applied. This is impossible if
        // one of the changes is an ImportAuth, because its effect depends on the state of the migration.
        _logged = isProtected && !changes.Exists(change => change is ImportAuth) ? machine.PreviewAuth(changes) : null;
        lock (_lock)
        {
            _awaited = awaited;
            _target = isIncomplete ? Unreachable : null;
            Update(first == 0 ? log.LogStart : log.Entries[first - 1].Id);
            _isBlank = log.Entries.Count == 0 && log.LogStart.Index == LogIndex.Zero;
        }
    }

    /// <summary>
    /// Inspects a corrupt log. Its missing entries could contain any auth change. The permissions are therefore treated
    /// as unknown if the state or the remaining entries show any sign that authentication is in use.
    /// </summary>
    public void Inspect(BrokenLog log, bool isIncomplete)
    {
        var last = log.Runs.SelectMany(run => run.Entries)
            .Where(entry => entry.Index > machine.Applied
                && Decode(entry) is AuthChange or ImportAuth or { Identity.IsTrusted: false })
            .Select(entry => (EntryId?)entry.Id).LastOrDefault();
        lock (_lock)
        {
            _awaited = last;
            _isKnown = last is null && !machine.Auth.IsEnabled && !isIncomplete;
        }
    }

    /// <summary>
    /// Determines how far this node must catch up, from the messages of the first leader that contacts it. Call it on
    /// the replica's thread, before Raft handles the message.
    /// </summary>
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
                _target = Unreachable; // A snapshot does not reveal the leader's commit index.
            }
            else
            {
                _hasMetLeader = true;
                var isBehind = _target is not null || append.Commit > append.Previous.Index
                    || (append.Previous.Index > _applied.Index && !raft.Contains(append.Previous));
                _target = isBehind ? new EntryId(append.Term, append.Commit) : null;
            }

            Update(_applied);
            _isBlank = false;
        }
    }

    /// <summary>
    /// Records that this node is the leader, and so has every committed entry. Runs on the replica's thread.
    /// </summary>
    public void OnLeading(Term term)
    {
        if (!_hasMetLeader)
        {
            lock (_lock)
            {
                _hasMetLeader = true;
                _target = _target is null ? null : new EntryId(term, LogIndex.Zero);
                Update(_applied);
                _isBlank = false;
            }
        }
    }

    /// <summary>Records the last applied entry. Runs on the applier's thread.</summary>
    public void OnApplied(EntryId last)
    {
        lock (_lock)
        {
            Update(last);
        }
    }

    private static Command? Decode(in LogEntry entry) =>
        entry.Kind is EntryKind.Command && CommandCodec.TryDecode(entry.Payload, out var command) ? command : null;

    /// <summary>
    /// Recomputes <see cref="IsKnown"/>. The node must have applied the log up to the index of <c>_target</c>, and must
    /// also have applied an entry of that term or a later one. The index alone is not enough, because a new leader's
    /// commit index may be too low until it commits an entry of its own term (paper §8).
    /// </summary>
    private void Update(EntryId applied)
    {
        _applied = applied;
        _isKnown = IsReplayed
            && (_target is not { } target || (applied.Index >= target.Index && applied.Term >= target.Term));
    }
}
