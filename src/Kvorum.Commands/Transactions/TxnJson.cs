using System.Text.Json;
using Kvorum.Client;
using Kvorum.Commands.Keys;

namespace Kvorum.Commands.Transactions;

/// <summary>
/// Parses a transaction in the JSON format of POST /v1/txn (docs/http-api.md). Unlike that route, it supports leases
/// and does not support "append".
/// </summary>
internal static class TxnJson
{
    /// <exception cref="UsageException">The input is invalid; the message gives the position.</exception>
    public static TxnPlan Read(byte[] json)
    {
        var root = JsonValue.Parse(json).WithOnly("compare", "then", "else");
        return new TxnPlan(
            ListOf(root, "compare", ReadCondition), ListOf(root, "then", ReadStep), ListOf(root, "else", ReadStep));
    }

    private static List<T> ListOf<T>(JsonValue root, string name, Func<JsonValue, T> read) => root.Find(name) switch
    {
        null => [],
        { Kind: JsonTokenType.StartArray } list => [.. list.Items.Select(read)],
        var other => throw other.SyntaxError($"an array for '{name}'"),
    };

    private static Condition ReadCondition(JsonValue condition)
    {
        condition.WithOnly("key", "target", "operator", "value");
        var key = KeyOf(condition.Required("key"));
        var target = condition.Required("target");
        var value = condition.Required("value");
        var sign = condition.Required("operator");
        var how = TxnSyntax.ComparisonOf(sign.ToText()) ?? throw sign.SyntaxError("=, !=, > or <");
        return target.ToText() switch
        {
            "createRevision" => Condition.CreateRevision(key, value.ToNumber(0), how),
            "modRevision" => Condition.ModRevision(key, value.ToNumber(0), how),
            "version" => Condition.Version(key, value.ToNumber(0), how),
            "value" => Condition.Value(key, value.ToBytes(), how),
            "lease" => Condition.Lease(key, LeaseOf(value), how),
            _ => throw target.SyntaxError("createRevision, modRevision, version, value or lease"),
        };
    }

    private static TxnStep ReadStep(JsonValue step)
    {
        step.WithOnly("put", "get", "delete");
        if (step.Members is not [var (name, what)])
        {
            throw step.SyntaxError("an object with one of put, get, delete");
        }

        if (name == "put")
        {
            what.WithOnly("key", "value", "lease");
            return new TxnStep(TxnStepKind.Put, KeyOf(what.Required("key")), IsPrefix: false)
            {
                Value = what.Required("value").ToBytes(),
                LeaseId = what.Find("lease") is { } lease ? LeaseOf(lease) : 0,
            };
        }

        _ = name == "get" ? what.WithOnly("key", "prefix", "limit", "keysOnly") : what.WithOnly("key", "prefix");
        var key = what.Find("key");
        var prefix = what.Find("prefix");
        if (key is null == prefix is null)
        {
            throw what.SyntaxError("either 'key' or 'prefix'");
        }

        return new TxnStep(
            name == "get" ? TxnStepKind.Get : TxnStepKind.Delete,
            prefix is not null ? prefix.ToBytes() : KeyOf(key!), // Exactly one of the two is set.
            IsPrefix: prefix is not null)
        {
            Limit = what.Find("limit")?.ToNumber(1),
            IsKeysOnly = what.Find("keysOnly")?.ToBoolean() ?? false,
        };
    }

    private static byte[] KeyOf(JsonValue key) =>
        key.ToBytes() is { Length: > 0 } bytes ? bytes : throw key.SyntaxError("a key of at least one byte");

    private static long LeaseOf(JsonValue lease) =>
        lease.ToText() == "0" ? 0
        : LeaseText.TryParse(lease.Text, out var id) ? id
        : throw lease.SyntaxError("a hexadecimal lease id");
}
