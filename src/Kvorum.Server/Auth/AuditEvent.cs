using System.Buffers;
using System.Net;
using System.Text.Json;
using System.Text.Unicode;
using Kvorum.Kv;
using Kvorum.Server.Documents;

namespace Kvorum.Server.Auth;

/// <summary>One line of the audit log. It never contains values, passwords, hashes or tokens.</summary>
/// <param name="Target">The user or member that the action concerns.</param>
internal sealed record AuditEvent(string? User, IPAddress? Address, string Action, string Result, string? Target = null)
{
    private const int KeyBytesMax = 1_024;

    /// <summary>The longest form of one byte in JSON is \u0001.</summary>
    private const int EscapedBytesMax = 6;

    /// <summary>An upper bound for a line's fixed parts: field names, numbers, time, address and result.</summary>
    private const int FixedBytesMax = 480;

    private const int OperationBytesMax = 128;

    private const int LimitsBytesMax = 192;

    public ReadOnlyMemory<byte> Key { get; init; }

    public ReadOnlyMemory<byte> RangeEnd { get; init; }

    public Command? Command { get; init; }

    /// <summary>The result of <see cref="Command"/>; null if it was refused, or its outcome is unknown.</summary>
    public CommandResult? Applied { get; init; }

    public bool IsRefusal { get; init; }

    /// <summary>An upper bound on the length of this event's line, for any value of <c>Result</c>.</summary>
    public long LineBytesMax => FixedBytesMax + BytesMaxOf(User) + BytesMaxOf(Action) + BytesMaxOf(Target)
        + BytesMaxOf(Key, RangeEnd) + BytesMaxOf(Command);

    public ReadOnlyMemory<byte> ToLine(DateTimeOffset now)
    {
        var line = new ArrayBufferWriter<byte>();
        using (var json = new Utf8JsonWriter(line))
        {
            json.WriteStartObject();
            json.WriteString("time", now);
            json.WriteString("user", User);
            json.WriteString("address", Address?.ToString());
            json.WriteString("action", Action);
            WriteResult(json);
            WriteText(json, "target", Target);
            WriteRange(json, Key, RangeEnd);
            WriteCommand(json, Command);
            json.WriteEndObject();
        }

        line.Write("\n"u8);
        return line.WrittenMemory;
    }

    private void WriteResult(Utf8JsonWriter json)
    {
        if (Applied is not { } applied || Command is not (Put or Append or DeleteRange or LeaseRevoke or Txn))
        {
            json.WriteString("result", JsonNamingPolicy.KebabCaseLower.ConvertName(Result));
            return;
        }

        var isChange = Command is Txn txn
            ? Flatten(txn, applied).Any(step => step.HasRun is true && Changes(CommandOf(step.Operation), step.Result))
            : Changes(Command, applied);
        var succeeded = (applied.Detail as TxnResult)?.Succeeded;
        json.WriteString("result", succeeded is false && !isChange ? "precondition-failed" : "ok");
        if (succeeded is not null)
        {
            json.WriteBoolean("succeeded", succeeded.Value);
        }

        json.WriteBoolean("changed", isChange);
        json.WriteNumber("revision", applied.Revision);
    }

    private void WriteCommand(Utf8JsonWriter json, Command? command)
    {
        switch (command)
        {
            case Put put:
                json.WriteString("kind", "put");
                WriteRange(json, put.Key, default);
                break;
            case Append append:
                json.WriteString("kind", "append");
                WriteRange(json, append.Key, default);
                break;
            case DeleteRange delete:
                json.WriteString("kind", "delete");
                WriteRange(json, delete.Key, delete.RangeEnd);
                break;
            case LeaseGrant grant:
                WriteText(json, "lease", $"{grant.Id:x}");
                break;
            case LeaseRevoke revoke:
                WriteText(json, "lease", $"{revoke.Id:x}");
                break;
            case Compact compact:
                json.WriteNumber("revision", compact.Revision);
                break;
            case SetQuota set:
                WriteQuota(json, set.Quota);
                break;
            case AuthChange change:
                WriteText(json, "target", change.User);
                WriteText(json, "role", change.Role);
                WriteRange(json, change.Permission?.Key ?? default, change.Permission?.End ?? default);
                var access = change.Action is AuthAction.GrantPermission ? change.Permission?.Access : null;
                WriteText(json, "access", JsonNamingPolicy.KebabCaseLower.ConvertName($"{access}"));
                break;
            case Txn txn:
                WriteOperations(json, txn);
                break;
            default:
                break;
        }
    }

    private void WriteOperations(Utf8JsonWriter json, Txn txn)
    {
        // Log only a few operations of a denied request, so that an unauthorized client cannot produce long lines.
        json.WriteStartArray("operations");
        foreach (var (operation, hasRun, _) in Flatten(txn, Applied).Take(IsRefusal ? 4 : int.MaxValue))
        {
            json.WriteStartObject();
            if (operation.Range is { } range)
            {
                json.WriteString("kind", "get");
                WriteRange(json, range.Key, range.RangeEnd);
            }

            WriteCommand(json, CommandOf(operation));
            if (hasRun is not null)
            {
                json.WriteBoolean("ran", hasRun.Value);
            }

            json.WriteEndObject();
        }

        json.WriteEndArray();
    }

    private static void WriteQuota(Utf8JsonWriter json, Quota quota)
    {
        WriteBytes(json, "prefix", quota is PrefixQuota storage ? storage.Prefix.Span : default);
        WriteText(json, "target", (quota as UserQuota)?.User);
        QuotaLimits.Write(json, "limits", quota);
    }

    private static long BytesMaxOf(Command? command) => command switch
    {
        SetQuota { Quota: PrefixQuota quota } => LimitsBytesMax + BytesMaxOf(quota.Prefix, default),
        SetQuota { Quota: UserQuota quota } => LimitsBytesMax + BytesMaxOf(quota.User),
        Put put => BytesMaxOf(put.Key, default),
        Append append => BytesMaxOf(append.Key, default),
        DeleteRange delete => BytesMaxOf(delete.Key, delete.RangeEnd),
        AuthChange change => BytesMaxOf(change.User) + BytesMaxOf(change.Role)
            + BytesMaxOf(change.Permission?.Key ?? default, change.Permission?.End ?? default),
        Txn txn => Flatten(txn, result: null).Sum(step => OperationBytesMax + (step.Operation.Range is { } range
            ? BytesMaxOf(range.Key, range.RangeEnd)
            : BytesMaxOf(CommandOf(step.Operation)))),
        _ => 0,
    };

    private static long BytesMaxOf(string? text) => EscapedBytesMax * (text?.Length ?? 0L);

    private static long BytesMaxOf(ReadOnlyMemory<byte> key, ReadOnlyMemory<byte> end) =>
        EscapedBytesMax * (Math.Min(key.Length, KeyBytesMax) + Math.Min(end.Length, KeyBytesMax));

    private static Command? CommandOf(TxnOperation operation) =>
        operation.Put ?? operation.Append ?? (Command?)operation.DeleteRange;

    /// <param name="result">Null if it was too large to keep for a retry. A delete then counts as a change.</param>
    private static bool Changes(Command? command, CommandResult? result) =>
        command is Put or Append || (command is not null && result is not { Count: 0 });

    /// <summary>Lists the operations of both branches, with those of a nested transaction in its place.</summary>
    /// <param name="hasRun">False for a transaction in a branch that did not run.</param>
    private static IEnumerable<Step> Flatten(Txn txn, CommandResult? result, bool? hasRun = null)
    {
        var done = result?.Detail as TxnResult;
        return Branch(txn.Then, done?.Succeeded).Concat(Branch(txn.Else, !done?.Succeeded));

        IEnumerable<Step> Branch(IEnumerable<TxnOperation> operations, bool? isChosen) =>
            operations.SelectMany((operation, index) =>
            {
                var ran = hasRun is false ? false : isChosen;
                var own = ran is true ? done?.Results.ElementAtOrDefault(index) as CommandResult? : null;
                return operation.Txn is { } inner ? Flatten(inner, own, ran) : [new Step(operation, ran, own)];
            });
    }

    private static void WriteText(Utf8JsonWriter json, string name, string? text) =>
        WriteBytes(json, name, System.Text.Encoding.UTF8.GetBytes(text ?? ""));

    private static void WriteRange(Utf8JsonWriter json, ReadOnlyMemory<byte> key, ReadOnlyMemory<byte> end)
    {
        WriteBytes(json, "key", key.Span);
        WriteBytes(json, "rangeEnd", end.Span);
    }

    private static void WriteBytes(Utf8JsonWriter json, string name, ReadOnlySpan<byte> bytes)
    {
        if (bytes.Length > KeyBytesMax)
        {
            json.WriteNumber(name + "Length", bytes.Length);
            bytes = bytes[..KeyBytesMax];
        }

        if (!Utf8.IsValid(bytes))
        {
            json.WriteBase64String(name + "Base64", bytes);
        }
        else if (!bytes.IsEmpty)
        {
            json.WriteString(name, bytes);
        }
    }

    /// <param name="HasRun">Null if that is unknown.</param>
    private readonly record struct Step(TxnOperation Operation, bool? HasRun, CommandResult? Result);
}
