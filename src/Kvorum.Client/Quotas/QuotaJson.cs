using System.Text.Json;
using System.Text.Json.Nodes;

namespace Kvorum.Client;

/// <summary>The JSON of quotas and usage in the HTTP API.</summary>
internal static class QuotaJson
{
    public static JsonObject Of(PrefixLimits limits) => Set(("bytes", limits.Bytes), ("keys", limits.Keys));

    public static JsonObject Of(UserLimits limits) => Set(
        ("leases", limits.Leases), ("watchers", limits.Watchers), ("requests_per_second", limits.RequestsPerSecond),
        ("work", limits.Work));

    public static PrefixUsage PrefixOf(JsonElement json)
    {
        var name = json.GetProperty("prefix");
        var limits = json.GetProperty("limits");
        Bytes prefix = Text(json, "encoding") == "base64" ? name.GetBytesFromBase64() : Bytes.FromText($"{name}");
        return new(
            prefix, Number(json, "bytes") ?? 0, Number(json, "keys") ?? 0,
            new() { Bytes = Number(limits, "bytes"), Keys = Number(limits, "keys") })
        {
            IsKey = Text(json, "kind") == "key",
        };
    }

    public static UserUsage UserOf(JsonElement json) => new(
        Text(json, "user") ?? "", UserLimitsOf(json.GetProperty("limits")))
    {
        Leases = Number(json, "leases") ?? 0,
        Sessions = Number(json, "sessions") ?? 0,
        RequestsPerSecond = json.GetProperty("requests_per_second").GetDouble(),
        Requests = Number(json, "requests") ?? 0,
        Refused = Number(json, "refused") ?? 0,
        Connections = Number(json, "connections") ?? 0,
        Streams = Number(json, "streams") ?? 0,
        Watchers = Number(json, "watchers") ?? 0,
        MemoryBytes = Number(json, "memory") ?? 0,
    };

    public static UserLimits UserLimitsOf(JsonElement json) => new()
    {
        Leases = Number(json, "leases"),
        Watchers = Number(json, "watchers"),
        RequestsPerSecond = Number(json, "requests_per_second"),
        Work = Number(json, "work"),
    };

    public static T[] Items<T>(JsonElement json, string name, Func<JsonElement, T> read) =>
        [.. json.GetProperty(name).EnumerateArray().Select(read)];

    public static string? Text(JsonElement json, string name) =>
        json.TryGetProperty(name, out var value) ? value.GetString() : null;

    private static long? Number(JsonElement json, string name) =>
        json.TryGetProperty(name, out var value) ? value.GetInt64() : null;

    private static JsonObject Set(params (string Name, long? Max)[] limits) => new(
        limits.Where(limit => limit.Max is not null).Select(limit => limit.Max >= 0
            ? KeyValuePair.Create(limit.Name, (JsonNode?)limit.Max)
            : throw new ArgumentOutOfRangeException(
                nameof(limits), $"The limit of {limit.Name}: expected 0 or more, found {limit.Max}.")));
}
