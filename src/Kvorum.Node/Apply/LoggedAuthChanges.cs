using Kvorum.Kv;
using Kvorum.Raft;

namespace Kvorum.Node;

/// <summary>Finds the changes of users, roles and tokens that a starting node has logged but not applied.</summary>
internal static class LoggedAuthChanges
{
    /// <returns>
    /// The last unapplied entry that may restrict access, and the permissions once all changes are applied. The latter
    /// are null if authentication is not in use, or if they depend on the state of a migration.
    /// </returns>
    public static (EntryId? LastRestriction, AuthState? Preview) In(RecoveredState log, KvMachine machine)
    {
        var isProtected = machine.Auth.IsEnabled;
        EntryId? last = null;
        var changes = new List<Command>();
        foreach (var entry in log.Scan((int)log.Applied.CountSince(log.LogStart.Index)))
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
                last = restricts ? entry.Id : last;
                changes.Add(command);
            }
        }

        var isPredictable = isProtected && !changes.Exists(change => change is ImportAuth);
        return (last, isPredictable ? machine.PreviewAuth(changes) : null);
    }

    /// <summary>Returns the last unapplied entry of a corrupt log that shows that authentication is in use.</summary>
    public static EntryId? LastSignIn(BrokenLog log, KvMachine machine) => log.Runs.SelectMany(run => run.Entries)
        .Where(entry => entry.Index > machine.Applied
            && Decode(entry) is AuthChange or ImportAuth or { Identity.IsTrusted: false })
        .Select(entry => (EntryId?)entry.Id).LastOrDefault();

    private static Command? Decode(in LogEntry entry) =>
        entry.Kind is EntryKind.Command && CommandCodec.TryDecode(entry.Payload, out var command) ? command : null;
}
