using Kvorum.Kv;
using Kvorum.Raft;

namespace Kvorum.Node;

/// <summary>
/// Knows whether the log has been replayed far enough to trust the users and roles: a node restarts from
/// a snapshot that may predate a revocation, or authentication itself.
/// </summary>
internal sealed class AuthProgress(KvMachine machine)
{
    private volatile bool _isKnown;
    private EntryId? _awaited;

    /// <summary>Any thread.</summary>
    public bool IsKnown => _isKnown;

    /// <summary>Finds the last unapplied entry that may restrict access. Call it before the applier starts.</summary>
    public void Inspect(RecoveredState log)
    {
        var isProtected = machine.Auth.IsEnabled;
        for (var i = (int)log.Applied.CountSince(log.LogStart.Index); i < log.Entries.Count; i++)
        {
            var entry = log.Entries[i];
            if (entry.Kind is EntryKind.Command
                && entry.Payload.Span is [_, var kind, ..]
                && (CommandKind)kind is CommandKind.AuthChange or CommandKind.TokenChange or CommandKind.ImportAuth
                && Decode(entry) is (AuthChange or ImportAuth or TokenChange { Action: TokenAction.Revoke })
                    and var command)
            {
                isProtected |= command is AuthChange { Action: AuthAction.Enable }
                    or ImportAuth { Auth.IsEnabled: true };
                _awaited = isProtected && !(_awaited?.Index > entry.Index) ? entry.Id : _awaited;
            }
        }

        _isKnown = _awaited is null;
    }

    /// <summary>A gap may hide any change, so every sign of authentication in the rest counts.</summary>
    public void Inspect(BrokenLog log)
    {
        _awaited = log.Runs.SelectMany(run => run.Entries)
            .Where(entry => entry.Index > machine.Applied
                && Decode(entry) is AuthChange or ImportAuth or { Identity.IsTrusted: false })
            .Select(entry => (EntryId?)entry.Id).LastOrDefault();
        _isKnown = _awaited is null && !machine.Auth.IsEnabled;
    }

    /// <summary>Applier's thread. After an entry of a later term, the awaited one is applied or overwritten.</summary>
    public void OnApplied(EntryId last) =>
        _isKnown = _awaited is not { } awaited || last.Index >= awaited.Index || last.Term > awaited.Term;

    private static Command? Decode(in LogEntry entry) =>
        entry.Kind is EntryKind.Command && CommandCodec.TryDecode(entry.Payload, out var command) ? command : null;
}
