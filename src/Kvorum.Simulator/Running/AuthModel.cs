using System.Text;
using Kvorum.Kv;

namespace Kvorum.Simulator;

/// <summary>A reference model of authorization that uses plain lists and shares no logic with the product.</summary>
internal sealed class AuthModel
{
    private readonly List<(string User, string Role)> _roles = [];
    private readonly List<(string Role, KeyAccess Access, string Key, string End)> _grants = [];
    private readonly SortedDictionary<string, long> _leaseOf = new(StringComparer.Ordinal);

    public bool IsEnabled { get; private set; }

    /// <summary>Applies a successful change of roles, permissions or the authentication switch.</summary>
    public void Apply(AuthChange change)
    {
        IsEnabled = change.Action is AuthAction.Enable || (IsEnabled && change.Action is not AuthAction.Disable);
        _roles.Remove((change.User, change.Role));
        if (change.Action is AuthAction.GrantRole)
        {
            _roles.Add((change.User, change.Role));
        }

        if (change.Permission is var (access, key, end))
        {
            _grants.RemoveAll(grant => (grant.Role, grant.Key, grant.End) == (change.Role, Text(key), Text(end)));
            if (change.Action is AuthAction.GrantPermission)
            {
                _grants.Add((change.Role, access, Text(key), Text(end)));
            }
        }
    }

    /// <summary>Tracks which keys are attached to which lease, given a command that changed keys.</summary>
    public void Apply(Command? command, object? detail)
    {
        if (command is Txn txn && detail is TxnResult result)
        {
            foreach (var (operation, part) in (result.Succeeded ? txn.Then : txn.Else).Zip(result.Results))
            {
                Apply(operation.Command, (part as CommandResult?)?.Detail);
            }
        }
        else if (command is Put put)
        {
            _leaseOf[Text(put.Key)] = put.Lease;
        }

        var deleted = command switch
        {
            DeleteRange delete => _leaseOf.Keys.Where(key => Contains(Text(delete.Key), Text(delete.RangeEnd), key)),
            LeaseRevoke revoke => KeysOf(revoke.Id),
            LeaseExpire expire => KeysOf(expire.Id),
            _ => [],
        };
        deleted.ToList().ForEach(key => _leaseOf.Remove(key));
    }

    public bool Allows(Command command) => !IsEnabled || command.Identity switch
    {
        null => command is LeaseExpire or LeaseCheckpoint or ExpireSessions or SetClusterVersion,
        var sender => sender.IsTrusted || _roles.Contains((sender.User, AuthRole.Root))
            || Needs(command).All(need => Covers(sender.User, need.Access, need.Key, need.End)),
    };

    private static string Text(ReadOnlyMemory<byte> bytes) => Encoding.Latin1.GetString(bytes.Span);

    private static bool Contains(string start, string end, string key) => end.Length == 0
        ? key == start
        : string.CompareOrdinal(start, key) <= 0 && (end == "\0" || string.CompareOrdinal(key, end) < 0);

    private IEnumerable<string> KeysOf(long lease) => _leaseOf.Keys.Where(key => lease != 0 && _leaseOf[key] == lease);

    private IEnumerable<(KeyAccess Access, string Key, string End)> Needs(Command? command) => command switch
    {
        Put put => Needs(new LeaseRenew(put.Lease)).Append((KeyAccess.Write, Text(put.Key), "")),
        Append append => [(KeyAccess.Write, Text(append.Key), "")],
        DeleteRange delete => [(KeyAccess.Write, Text(delete.Key), Text(delete.RangeEnd))],
        Txn txn => txn.Then.Concat(txn.Else)
            .SelectMany(operation => operation.Range is { } range
                ? [(KeyAccess.Read, Text(range.Key), Text(range.RangeEnd))]
                : Needs(operation.Command))
            .Concat(txn.Compares.Select(compare => (KeyAccess.Read, Text(compare.Key), Text(compare.RangeEnd)))),
        LeaseRenew renew => KeysOf(renew.Id).Select(key => (KeyAccess.Write, key, "")),
        LeaseRevoke revoke => Needs(new LeaseRenew(revoke.Id)),
        LeaseGrant or TokenChange => [],
        _ => [(KeyAccess.None, "only root", "")],
    };

    /// <summary>
    /// Whether the user's permissions cover a key range. An uncovered gap can begin only at the start of the range or
    /// directly after the end of a permission, so only those keys are tested.
    /// </summary>
    private bool Covers(string user, KeyAccess access, string start, string end)
    {
        var held = _grants.FindAll(grant => (grant.Access & access) != 0 && _roles.Contains((user, grant.Role)));
        return held.Select(grant => grant.End.Length == 0 ? grant.Key + '\0' : grant.End)
            .Where(key => Contains(start, end, key)).Append(start)
            .All(key => held.Exists(grant => Contains(grant.Key, grant.End, key)));
    }
}
