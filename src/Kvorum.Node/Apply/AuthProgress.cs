using Kvorum.Kv;
using Kvorum.Raft;

namespace Kvorum.Node;

/// <summary>
/// Knows whether enough of the log has been applied to trust the users and roles. A node restarts from a snapshot that
/// may predate a revocation, or authentication itself, and one that is new or was away copies old keys before it comes
/// to the entries that protect them.
/// </summary>
internal sealed class AuthProgress(KvMachine machine)
{
    /// <summary>The target of a node that is behind by an unknown distance.</summary>
    private static readonly EntryId Unreachable = new(new Term(ulong.MaxValue), new LogIndex(ulong.MaxValue));

    private readonly Lock _lock = new();
    private volatile bool _isKnown;
    private volatile bool _isBlank;
    private volatile AuthState? _logged;
    private EntryId _applied;

    /// <summary>The last entry in this node's own log that may restrict access.</summary>
    private EntryId? _awaited;

    /// <summary>The term and commit index of the first leader, if this node was behind it.</summary>
    private EntryId? _target;
    private bool _hasMetLeader;

    /// <summary>Any thread.</summary>
    public bool IsKnown => _isKnown;

    /// <inheritdoc cref="IKvorum.IsBlank"/>
    public bool IsBlank => _isBlank;

    /// <inheritdoc cref="IKvorum.LoggedAuth"/>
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

    /// <summary>After an entry of a later term, the awaited one is applied or overwritten.</summary>
    private bool IsReplayed =>
        _awaited is not { } awaited || _applied.Index >= awaited.Index || _applied.Term > awaited.Term;

    /// <summary>Finds the last unapplied entry that may restrict access. Call it before the applier starts.</summary>
    /// <param name="isIncomplete">The directory is known to lack committed entries.</param>
    public void Inspect(RecoveredState log, bool isIncomplete)
    {
        var (isProtected, awaited, changes) = (machine.Auth.IsEnabled, _awaited, new List<Command>());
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

        // An import cannot be previewed, because it depends on the state of its migration.
        _logged = isProtected && !changes.Exists(change => change is ImportAuth) ? machine.PreviewAuth(changes) : null;
        lock (_lock)
        {
            (_awaited, _target) = (awaited, isIncomplete ? Unreachable : null);
            Update(first == 0 ? log.LogStart : log.Entries[first - 1].Id);
            _isBlank = log.Entries.Count == 0 && log.LogStart.Index == LogIndex.Zero;
        }
    }

    /// <summary>A gap may hide any change, so every sign of authentication in the rest counts.</summary>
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

    /// <summary>Replica's thread, before the step that may hand the message's entries to the applier.</summary>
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
                _target = Unreachable; // A snapshot does not tell how far the leader is.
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

    /// <summary>Replica's thread. A leader has every committed entry.</summary>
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

    /// <summary>Applier's thread.</summary>
    public void OnApplied(EntryId last)
    {
        lock (_lock)
        {
            Update(last);
        }
    }

    private static Command? Decode(in LogEntry entry) =>
        entry.Kind is EntryKind.Command && CommandCodec.TryDecode(entry.Payload, out var command) ? command : null;

    /// <summary>A new leader's commit index lags until it commits an entry of its term (paper §8).</summary>
    private void Update(EntryId applied)
    {
        _applied = applied;
        _isKnown = IsReplayed
            && (_target is not { } target || (applied.Index >= target.Index && applied.Term >= target.Term));
    }
}
