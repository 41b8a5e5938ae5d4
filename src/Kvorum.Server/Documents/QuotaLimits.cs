using System.Text.Json;
using Kvorum.Kv;

namespace Kvorum.Server.Documents;

/// <summary>The names under which a quota's limits appear in requests, responses, metrics and the audit log.</summary>
internal static class QuotaLimits
{
    public const string Bytes = "bytes";
    public const string Keys = "keys";
    public const string Leases = "leases";
    public const string Watchers = "watchers";
    public const string RequestsPerSecond = "requests_per_second";
    public const string Work = "work";

    /// <summary>Every limit that a quota of this kind can have, whether it is set or not.</summary>
    public static (string Name, long? Max)[] Of(Quota quota) => quota switch
    {
        PrefixQuota prefix => [(Bytes, prefix.BytesMax), (Keys, prefix.KeysMax)],
        UserQuota user =>
        [
            (Leases, user.LeasesMax), (Watchers, user.WatchersMax), (RequestsPerSecond, user.RequestsPerSecondMax),
            (Work, user.WorkMax),
        ],
    };

    /// <summary>Writes the limits that are set, in the same format as the request that sets them.</summary>
    public static void Write(Utf8JsonWriter json, string name, Quota? quota)
    {
        json.WriteStartObject(name);
        foreach (var limit in quota is null ? [] : Of(quota))
        {
            if (limit.Max is { } max)
            {
                json.WriteNumber(limit.Name, max);
            }
        }

        json.WriteEndObject();
    }
}
