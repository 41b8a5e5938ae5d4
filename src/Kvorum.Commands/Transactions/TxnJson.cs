using System.Runtime.InteropServices;
using System.Text;
using System.Text.Json;
using Kvorum.Client;
using Kvorum.Server.Api.Rest;
using Kvorum.Server.Http;

namespace Kvorum.Commands.Transactions;

/// <summary>
/// Reads a transaction in the JSON format of POST /v1/txn with that route's <see cref="TxnJsonReader"/>, and reports
/// its errors by line and column.
/// </summary>
internal static class TxnJson
{
    private static readonly JsonDocumentOptions Options =
        new() { CommentHandling = JsonCommentHandling.Skip, AllowTrailingCommas = true };

    /// <exception cref="UsageException">The input is invalid; the message gives the position.</exception>
    public static TxnPlan Read(byte[] json)
    {
        using var document = Parse(json);
        try
        {
            var txn = TxnJsonReader.ForCommand.Read(document.RootElement);
            return new TxnPlan(
                [.. txn.Compares.Select(ConditionOf)], [.. txn.Then.Select(StepOf)], [.. txn.Else.Select(StepOf)]);
        }
        catch (ProblemException e) when (e.Mismatch is { } mismatch)
        {
            // The document does not copy its input, so a value's text is a slice of it.
            _ = json.AsSpan().Overlaps(JsonMarshal.GetRawUtf8Value(mismatch.Value), out var offset);
            throw SyntaxError(json, offset, mismatch.Expected, Describe(mismatch));
        }
    }

    private static JsonDocument Parse(byte[] json)
    {
        try
        {
            return JsonDocument.Parse(json, Options);
        }
        catch (JsonException e)
        {
            var lines = json.AsSpan();
            for (var line = 0L; line < e.LineNumber; line++)
            {
                lines = lines[(lines.IndexOf((byte)'\n') + 1)..];
            }

            // The message ends with a zero-based line and column, which the error gives in its own form.
            var offset = json.Length - lines.Length + (int)(e.BytePositionInLine ?? 0);
            throw SyntaxError(json, offset, "JSON", e.Message.Split(" LineNumber:")[0].TrimEnd('.'));
        }
    }

    private static string Describe(JsonMismatch mismatch) => mismatch switch
    {
        { Name: { } name } => $"'{name}'",
        { Value.ValueKind: JsonValueKind.Object } => "an object",
        { Value.ValueKind: JsonValueKind.Array } => "an array",
        { Value.ValueKind: JsonValueKind.String } => $"'{mismatch.Value.GetRawText()[1..^1]}'",
        _ => mismatch.Value.GetRawText(),
    };

    private static UsageException SyntaxError(byte[] json, int offset, string expected, string found) =>
        TxnSyntax.SyntaxError(Encoding.UTF8.GetString(json.AsSpan(0, offset)), expected, found);

    private static Condition ConditionOf(Kv.Compare compare)
    {
        var key = new Bytes(compare.Key);
        var how = compare.Operator switch
        {
            Kv.CompareOperator.Equal => Comparison.Equal,
            Kv.CompareOperator.NotEqual => Comparison.NotEqual,
            Kv.CompareOperator.Greater => Comparison.Greater,
            _ => Comparison.Less,
        };
        return compare.Target switch
        {
            Kv.CompareTarget.Version => Condition.Version(key, compare.Number, how),
            Kv.CompareTarget.CreateRevision => Condition.CreateRevision(key, compare.Number, how),
            Kv.CompareTarget.ModRevision => Condition.ModRevision(key, compare.Number, how),
            Kv.CompareTarget.Value => Condition.Value(key, new Bytes(compare.Value), how),
            _ => Condition.Lease(key, compare.Number, how),
        };
    }

    private static TxnStep StepOf(Kv.TxnOperation operation) => operation switch
    {
        { Put: { } put } => new TxnStep(TxnStepKind.Put, new Bytes(put.Key), IsPrefix: false)
        {
            Value = new Bytes(put.Value),
            LeaseId = put.Lease,
        },
        { DeleteRange: { } delete } => StepOf(TxnStepKind.Delete, delete.Key, delete.RangeEnd),
        { Range: { } get } => StepOf(TxnStepKind.Get, get.Key, get.RangeEnd) with
        {
            Limit = get.Limit > 0 ? get.Limit : null,
            IsKeysOnly = get.KeysOnly,
        },
        _ => throw new System.Diagnostics.UnreachableException("The command's reader has no other operation."),
    };

    /// <summary>The reader's only ranges are prefixes. The empty one is the range from zero to zero.</summary>
    private static TxnStep StepOf(TxnStepKind kind, ReadOnlyMemory<byte> key, ReadOnlyMemory<byte> end) =>
        new(kind, new Bytes(key.Span is [0] && end.Span is [0] ? default : key), IsPrefix: !end.IsEmpty);
}
