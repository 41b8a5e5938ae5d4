using System.Globalization;
using System.Text.Json;
using Kvorum.Kv;
using Kvorum.Server.Http;
using Kvorum.Server.Settings;

namespace Kvorum.Server.Api.Rest;

/// <summary>
/// Reads a transaction as JSON: <c>{"compare": […], "then": […], "else": […]}</c>. The shapes are in docs/http-api.md.
/// </summary>
internal sealed class TxnJsonReader
{
    private readonly bool _isRoute;
    private readonly int _operationsMax;

    private TxnJsonReader(bool isRoute, int operationsMax)
    {
        _isRoute = isRoute;
        _operationsMax = operationsMax;
    }

    /// <summary>
    /// The reader of <c>kvorum txn</c>. The command speaks etcd's protocol, so it has leases and no append, and leaves
    /// all limits to the server. It also accepts the operator <c>==</c>, as its text format does.
    /// </summary>
    public static TxnJsonReader ForCommand { get; } = new(isRoute: false, int.MaxValue);

    /// <summary>The reader of <c>POST /v1/txn</c>. It has append and no leases, and applies a node's limits.</summary>
    public static TxnJsonReader ForRoute(int operationsMax) => new(isRoute: true, operationsMax);

    /// <exception cref="ProblemException">
    /// The transaction is invalid. For the command, the exception always has a <see cref="JsonMismatch"/>.
    /// </exception>
    public Txn Read(JsonElement root)
    {
        JsonInput.CheckObject(root, "Transaction", "compare", "then", "else");
        return new Txn(
            ListOf(root, "compare", ReadCompare), ListOf(root, "then", ReadOperation),
            ListOf(root, "else", ReadOperation));
    }

    private List<T> ListOf<T>(JsonElement root, string name, Func<JsonElement, string, T> read)
    {
        if (!root.TryGetProperty(name, out var array))
        {
            return [];
        }

        return array.ValueKind is JsonValueKind.Array && array.GetArrayLength() <= _operationsMax
            ? [.. array.EnumerateArray().Select((element, index) => read(element, $"{name}[{index}]"))]
            : throw JsonInput.Wrong(
                array, name, _isRoute ? $"an array of at most {_operationsMax} items" : $"an array for '{name}'");
    }

    private Compare ReadCompare(JsonElement element, string where)
    {
        JsonInput.CheckObject(element, where, "key", "target", "operator", "value");
        var key = KeyOf(element, where);
        var target = TargetOf(JsonInput.Required(element, "target", where), where);
        var compare = new Compare(key, target, OperatorOf(JsonInput.Required(element, "operator", where), where));
        var value = JsonInput.Required(element, "value", where);
        return target switch
        {
            CompareTarget.Value => compare with { Value = JsonInput.BytesOf(value, where + ".value") },
            CompareTarget.Lease => compare with { Number = LeaseOf(value, where + ".value") },
            _ => compare with { Number = JsonInput.NumberOf(value, where + ".value", 0, long.MaxValue) },
        };
    }

    private CompareTarget TargetOf(JsonElement target, string where) => WordOf(target) switch
    {
        "version" => CompareTarget.Version,
        "createRevision" => CompareTarget.CreateRevision,
        "modRevision" => CompareTarget.ModRevision,
        "value" => CompareTarget.Value,
        "lease" when !_isRoute => CompareTarget.Lease,
        _ => throw JsonInput.Wrong(
            target, where + ".target",
            "version, createRevision, modRevision" + (_isRoute ? " or value" : ", value or lease")),
    };

    private CompareOperator OperatorOf(JsonElement sign, string where) => WordOf(sign) switch
    {
        "=" => CompareOperator.Equal,
        "==" when !_isRoute => CompareOperator.Equal,
        "!=" => CompareOperator.NotEqual,
        ">" => CompareOperator.Greater,
        "<" => CompareOperator.Less,
        _ => throw JsonInput.Wrong(sign, where + ".operator", "=, !=, > or <"),
    };

    private TxnOperation ReadOperation(JsonElement element, string where)
    {
        ReadOnlySpan<string> names = _isRoute ? ["put", "append", "delete", "get"] : ["put", "delete", "get"];
        JsonInput.CheckObject(element, where, names);
        if (element.GetPropertyCount() != 1)
        {
            throw JsonInput.Wrong(element, where, $"exactly one of {string.Join(", ", names)}");
        }

        var property = element.EnumerateObject().First();
        where = $"{where}.{property.Name}";
        return property.Name switch
        {
            "put" => new TxnOperation { Put = ReadPut(property.Value, where) },
            "append" => new TxnOperation { Append = ReadAppend(property.Value, where) },
            "delete" => new TxnOperation { DeleteRange = ReadDelete(property.Value, where) },
            _ => new TxnOperation { Range = ReadGet(property.Value, where) },
        };
    }

    private Put ReadPut(JsonElement element, string where)
    {
        JsonInput.CheckObject(element, where, _isRoute ? ["key", "value"] : ["key", "value", "lease"]);
        var value = JsonInput.BytesOf(JsonInput.Required(element, "value", where), where + ".value");
        return new Put(KeyOf(element, where), value)
        {
            Lease = element.TryGetProperty("lease", out var lease) ? LeaseOf(lease, where + ".lease") : 0,
        };
    }

    private Append ReadAppend(JsonElement element, string where)
    {
        JsonInput.CheckObject(element, where, "key", "item");
        var item = JsonInput.Required(element, "item", where);
        return item.ValueKind is JsonValueKind.String && KeyText.Utf8BytesOf(item) is { } text
            ? new Append(KeyOf(element, where), text)
            : throw JsonInput.Wrong(item, where + ".item", "a string");
    }

    private DeleteRange ReadDelete(JsonElement element, string where)
    {
        JsonInput.CheckObject(element, where, "key", "prefix");
        var range = RangeOf(element, where);
        return new DeleteRange(range.Key, range.RangeEnd);
    }

    private RangeQuery ReadGet(JsonElement element, string where)
    {
        JsonInput.CheckObject(element, where, "key", "prefix", "limit", "keysOnly");
        var rowsMax = _isRoute ? RestLimits.TxnReadRowsMax : long.MaxValue;
        return RangeOf(element, where) with
        {
            Limit = element.TryGetProperty("limit", out var limit)
                ? JsonInput.NumberOf(limit, where + ".limit", 1, rowsMax)
                : _isRoute ? rowsMax : 0,
            KeysOnly = element.TryGetProperty("keysOnly", out var keysOnly) && keysOnly.ValueKind switch
            {
                JsonValueKind.True => true,
                JsonValueKind.False => false,
                _ => throw JsonInput.Wrong(keysOnly, where + ".keysOnly", "true or false"),
            },
        };
    }

    private RangeQuery RangeOf(JsonElement element, string where)
    {
        var hasPrefix = element.TryGetProperty("prefix", out var prefix);
        if (hasPrefix == element.TryGetProperty("key", out _))
        {
            throw JsonInput.Wrong(element, where, "either 'key' or 'prefix'");
        }

        if (!hasPrefix)
        {
            return new RangeQuery(KeyOf(element, where), default);
        }

        var bytes = JsonInput.BytesOf(prefix, where + ".prefix");
        return !_isRoute || bytes.Length <= KvLimits.KeyBytesMax
            ? RangeQuery.Prefix(bytes)
            : throw JsonInput.Wrong(prefix, where + ".prefix", $"at most {KvLimits.KeyBytesMax} bytes");
    }

    private byte[] KeyOf(JsonElement element, string where)
    {
        var value = JsonInput.Required(element, "key", where);
        var key = JsonInput.BytesOf(value, where + ".key");
        if (_isRoute)
        {
            KeyText.Check(key); // The route has its own problem types for an empty and an oversized key.
        }

        return key.Length > 0 ? key : throw JsonInput.Wrong(value, where + ".key", "a key of at least one byte");
    }

    private static long LeaseOf(JsonElement lease, string where) =>
        long.TryParse(WordOf(lease), NumberStyles.AllowHexSpecifier, CultureInfo.InvariantCulture, out var id)
            ? id
            : throw JsonInput.Wrong(lease, where, "a string with a hexadecimal lease id");

    /// <returns>Null unless the value is a valid string.</returns>
    private static string? WordOf(JsonElement value) =>
        value.ValueKind is JsonValueKind.String && KeyText.Utf8BytesOf(value) is not null ? value.GetString() : null;
}
