using System.Text.Unicode;

namespace Kvorum.Kv;

/// <summary>Validates commands before they are proposed, so that an invalid command never reaches the log.</summary>
internal static class CommandValidation
{
    /// <summary>Checks a command against <see cref="KvLimits"/> and the rules of its kind.</summary>
    /// <returns>Null if the command is valid; otherwise a message with the expected and the actual value.</returns>
    public static string? Check(Command command) => Check(command, CommandLimits.Default);

    /// <summary>
    /// Checks a command against the given limits. Migration commands are limited only by
    /// <see cref="CommandLimits.Ceiling"/>.
    /// </summary>
    public static string? Check(Command command, CommandLimits limits)
    {
        ArgumentNullException.ThrowIfNull(command);
        limits = command is MigrationCommand ? CommandLimits.Ceiling : limits;
        if (command.Session is { Sequence: 0 })
        {
            return "session sequence: expected 1 or more, found 0";
        }

        if (command.Identity is { } sender && ShortText.Check("sender", sender.User) is { } invalid)
        {
            return invalid;
        }

        if (CheckBody(command, limits) is { } broken)
        {
            return broken;
        }

        var size = CommandCodec.Size(command);
        return size <= limits.CommandBytes
            ? null
            : $"command: expected at most {limits.CommandBytes} bytes, found {size}";
    }

    /// <summary>Validates a range query. Returns null if it is valid, and otherwise a message.</summary>
    public static string? CheckQuery(RangeQuery query)
    {
        ArgumentNullException.ThrowIfNull(query);
        if (CheckKey(query.Key) is { } broken)
        {
            return broken;
        }

        if (query.SortOrder > SortOrder.Descend)
        {
            return $"sort order: expected 0 to 2, found {(byte)query.SortOrder}";
        }

        if (query.SortTarget > SortTarget.Value)
        {
            return $"sort target: expected 0 to 4, found {(byte)query.SortTarget}";
        }

        return CheckRangeEnd(query.RangeEnd);
    }

    /// <summary>
    /// Whether a transaction puts the same key twice, or puts a key in a range that it also deletes (etcd v3 API,
    /// TxnRequest).
    /// </summary>
    public static bool HasDuplicateKey(Txn txn) => TxnKeys.HasDuplicate(txn);

    private static string? CheckBody(Command command, CommandLimits limits) => command switch
    {
        Put { KeepsValue: true, Value.Length: > 0 } put =>
            $"value: expected none for a put that keeps the value, found {put.Value.Length} bytes",
        Put { KeepsLease: true, Lease: not 0 } put =>
            $"lease: expected none for a put that keeps the lease, found {put.Lease}",
        Put { TtlSeconds: < 0 or > LeaseGrant.TtlSecondsMax } put =>
            $"time to live: expected 1 to {LeaseGrant.TtlSecondsMax} seconds, found {put.TtlSeconds}",
        Put { TtlSeconds: not 0 } and ({ Lease: not 0 } or { KeepsLease: true }) =>
            "put: expected a lease or a time to live, found both",
        Put put => CheckKey(put.Key) ?? CheckSize("value", put.Value.Length, limits),
        Append append => CheckKey(append.Key) ?? CheckItem(append.Item, limits),
        DeleteRange deleteRange => CheckKey(deleteRange.Key) ?? CheckRangeEnd(deleteRange.RangeEnd),
        Txn txn => CheckTxn(txn, limits),
        MigrationCommand { IsWellFormed: false } => "migration: expected valid revisions, rows and leases",
        SetQuota set => set.Quota.Check(),
        LeaseGrant { Id: 0 } => "lease: expected an id other than 0, found 0",
        LeaseGrant { TtlSeconds: < 1 or > LeaseGrant.TtlSecondsMax } grant =>
            $"time to live: expected 1 to {LeaseGrant.TtlSecondsMax} seconds, found {grant.TtlSeconds}",
        LeaseCheckpoint { Leases.Count: > LeaseCheckpoint.LeasesMax } checkpoint =>
            $"leases: expected at most {LeaseCheckpoint.LeasesMax}, found {checkpoint.Leases.Count}",
        SetAlarm { Alarm.Kind: < AlarmKind.SpaceExceeded or > AlarmKind.Corrupt } alarm =>
            $"alarm: expected 1 or 2, found {(byte)alarm.Alarm.Kind}",
        SetClusterVersion { IsSupported: false } set =>
            $"cluster version: expected {ClusterVersion.Initial} to {ClusterVersion.Latest}, found {set.Version}",
        AuthChange { Action: > AuthAction.RevokePermission } or TokenChange { Action: > TokenAction.SetMemberSecret } =>
            $"action: expected a defined one, found {command}",
        AuthChange { Permission: { IsEncodable: false } permission } =>
            $"permission: expected access 0 to 3 and keys of at most {KvLimits.KeyBytesMax} bytes, found access "
            + $"{(byte)permission.Access} and {Math.Max(permission.Key.Length, permission.End.Length)} bytes",
        AuthChange change => ShortText.Check("user name", change.User) ?? ShortText.Check("role name", change.Role)
            ?? ShortText.Check("password hash", change.PasswordHash ?? ""),
        _ => null,
    };

    private static string? CheckKey(ReadOnlyMemory<byte> key) =>
        key.Length is > 0 and <= KvLimits.KeyBytesMax
            ? null
            : $"key: expected 1 to {KvLimits.KeyBytesMax} bytes, found {key.Length}";

    private static string? CheckRangeEnd(ReadOnlyMemory<byte> rangeEnd) =>
        rangeEnd.Length <= KvLimits.KeyBytesMax
            ? null
            : $"range end: expected at most {KvLimits.KeyBytesMax} bytes, found {rangeEnd.Length}";

    private static string? CheckSize(string what, int length, CommandLimits limits) =>
        length <= limits.ValueBytes ? null : $"{what}: expected at most {limits.ValueBytes} bytes, found {length}";

    private static string? CheckItem(ReadOnlyMemory<byte> item, CommandLimits limits) =>
        CheckSize("item", item.Length, limits)
        ?? (Utf8.IsValid(item.Span) ? null : "item: expected UTF-8 text, found invalid bytes");

    private static string? CheckTxn(Txn txn, CommandLimits limits)
    {
        var left = limits.TxnOperationsTotal;
        if (CheckTxn(txn, limits.TxnOperations, depth: 1, ref left, limits) is { } broken)
        {
            return broken;
        }

        return TxnKeys.HasDuplicate(txn)
            ? "transaction: expected each key to be put once, found a duplicate key"
            : null;
    }

    private static string? CheckTxn(Txn txn, int operationsMax, int depth, ref int left, CommandLimits limits)
    {
        if (depth > Txn.DepthMax)
        {
            return $"transaction: expected at most {Txn.DepthMax} levels, found more";
        }

        var operations = Math.Max(txn.Compares.Count, Math.Max(txn.Then.Count, txn.Else.Count));
        if (operations > operationsMax)
        {
            return $"transaction: expected at most {operationsMax} operations at level {depth}, found {operations}";
        }

        left -= txn.Compares.Count + txn.Then.Count + txn.Else.Count;
        if (left < 0)
        {
            return $"transaction: expected at most {limits.TxnOperationsTotal} operations in total, found more";
        }

        foreach (var compare in txn.Compares)
        {
            if (CheckCompare(compare, limits) is { } broken)
            {
                return broken;
            }
        }

        return CheckBranch(txn.Then, operationsMax - operations, depth, ref left, limits)
            ?? CheckBranch(txn.Else, operationsMax - operations, depth, ref left, limits);
    }

    private static string? CheckBranch(
        IReadOnlyList<TxnOperation> branch, int nestedOperationsMax, int depth, ref int left, CommandLimits limits)
    {
        foreach (var operation in branch)
        {
            if (CheckOperation(operation, nestedOperationsMax, depth, ref left, limits) is { } broken)
            {
                return broken;
            }
        }

        return null;
    }

    private static string? CheckOperation(
        TxnOperation operation, int nestedOperationsMax, int depth, ref int left, CommandLimits limits)
    {
        if (operation.OperationCount != 1)
        {
            return $"transaction operation: expected exactly one part, found {operation.OperationCount}";
        }

        if (operation.Command is { Session: not null })
        {
            return "transaction operation: expected no session of its own, found one";
        }

        if (operation.Command is { Identity: not null })
        {
            return "transaction operation: expected no sender of its own, found one";
        }

        return operation switch
        {
            { Txn: { } nested } => CheckTxn(nested, nestedOperationsMax, depth + 1, ref left, limits),
            { Range: { } range } => CheckQuery(range),
            _ => CheckBody(operation.Command!, limits), // Not a txn or a range, so Command is set.
        };
    }

    private static string? CheckCompare(Compare compare, CommandLimits limits)
    {
        if (compare.Target > CompareTarget.Lease)
        {
            return $"compare target: expected 0 to 4, found {(byte)compare.Target}";
        }

        if (compare.Operator > CompareOperator.NotEqual)
        {
            return $"compare operator: expected 0 to 3, found {(byte)compare.Operator}";
        }

        return CheckKey(compare.Key)
            ?? CheckRangeEnd(compare.RangeEnd)
            ?? CheckSize("compared value", compare.Value.Length, limits);
    }
}
