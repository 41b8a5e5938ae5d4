using System.Buffers;
using System.Net;
using System.Text.Json;
using System.Text.Unicode;
using Kvorum.Kv;

namespace Kvorum.Server;

/// <summary>One line of the audit log. It never contains values, passwords, hashes or tokens.</summary>
/// <param name="Target">The user or member that the action concerns.</param>
internal sealed record AuditEvent(string? User, IPAddress? Address, string Action, string Result, string? Target = null)
{
    private const int KeyBytesMax = 1_024;

    /// <summary>The longest form of one byte in JSON is \u0001.</summary>
    private const int EscapedBytesMax = 6;

    /// <summary>An upper bound for a line's fixed parts: field names, numbers, time, address and result.</summary>
    private const int FixedBytesMax = 384;

    private const int OperationBytesMax = 96;

    private const int LimitsBytesMax = 192;

    public ReadOnlyMemory<byte> Key { get; init; }

    public ReadOnlyMemory<byte> RangeEnd { get; init; }

    public Command? Command { get; init; }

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
            json.WriteString("result", JsonNamingPolicy.KebabCaseLower.ConvertName(Result));
            WriteText(json, "target", Target);
            WriteRange(json, Key, RangeEnd);
            WriteCommand(json, Command);
            json.WriteEndObject();
        }

        line.Write("\n"u8);
        return line.WrittenMemory;
    }

    private void WriteCommand(Utf8JsonWriter json, Command? command)
    {
        switch (command)
        {
            case Put put:
                WriteRange(json, put.Key, default);
                break;
            case Append append:
                WriteRange(json, append.Key, default);
                break;
            case DeleteRange delete:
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
                // Log only a few operations of a denied request, so that an unauthorized client cannot produce long
                // lines.
                json.WriteStartArray("operations");
                foreach (var operation in Flatten(txn).Take(IsRefusal ? 4 : int.MaxValue))
                {
                    json.WriteStartObject();
                    WriteRange(json, operation.Range?.Key ?? default, operation.Range?.RangeEnd ?? default);
                    WriteCommand(json, operation.Put ?? operation.Append ?? (Command?)operation.DeleteRange);
                    json.WriteEndObject();
                }

                json.WriteEndArray();
                break;
            default:
                break;
        }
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
        Txn txn => Flatten(txn).Sum(operation => OperationBytesMax + (operation.Range is { } range
            ? BytesMaxOf(range.Key, range.RangeEnd)
            : BytesMaxOf(operation.Put ?? operation.Append ?? (Command?)operation.DeleteRange))),
        _ => 0,
    };

    private static long BytesMaxOf(string? text) => EscapedBytesMax * (text?.Length ?? 0L);

    private static long BytesMaxOf(ReadOnlyMemory<byte> key, ReadOnlyMemory<byte> end) =>
        EscapedBytesMax * (Math.Min(key.Length, KeyBytesMax) + Math.Min(end.Length, KeyBytesMax));

    private static IEnumerable<TxnOperation> Flatten(Txn txn) =>
        txn.Then.Concat(txn.Else).SelectMany(operation => operation.Txn is { } inner ? Flatten(inner) : [operation]);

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
}
