using System.Text.Json;
using Kvorum.Kv;
using Kvorum.Server.Documents;
using Kvorum.Server.Http;
using Kvorum.Server.Load;
using Kvorum.Server.Requests;
using Microsoft.AspNetCore.Http;

namespace Kvorum.Server.Api.Rest;

/// <summary>JSON helpers shared by the quota and usage responses.</summary>
internal static class TenantJson
{
    /// <summary>Responds with a JSON object, whose buffer is charged to the memory budget as it grows.</summary>
    public static async Task SendAsync(HttpContext http, Action<Utf8JsonWriter> writeMembers)
    {
        using var body = new ResponseBuffer(RequestMemory.Of(http));
        using (var json = body.OpenJson())
        {
            json.WriteStartObject();
            writeMembers(json);
            json.WriteEndObject();
        }

        http.Response.Headers.CacheControl = "no-store";
        await body.SendAsync(http, StatusCodes.Status200OK, "application/json").ConfigureAwait(false);
    }

    /// <summary>Decodes a cursor into the position at which a listing continues; empty without a cursor.</summary>
    public static byte[] PositionOf(string? cursor) => KeyText.TryFromBase64(cursor, out var position)
        ? position
        : throw new ProblemException(
            Problem.BadQuery,
            $"Query parameter 'cursor': expected the 'next' of the previous page, found {Problem.Quote(cursor)}.");

    public static void WriteArray<T>(Utf8JsonWriter json, string name, IEnumerable<T> items, Action<T> writeMembers)
    {
        json.WriteStartArray(name);
        foreach (var item in items)
        {
            json.WriteStartObject();
            writeMembers(item);
            json.WriteEndObject();
        }

        json.WriteEndArray();
    }

    public static void WritePrefix(
        Utf8JsonWriter json, ReadOnlySpan<byte> prefix, long bytes, long keys, PrefixQuota? quota)
    {
        KeyText.Write(json, "prefix", "encoding", prefix);
        json.WriteNumber(QuotaLimits.Bytes, bytes);
        json.WriteNumber(QuotaLimits.Keys, keys);
        QuotaLimits.Write(json, "limits", quota);
    }

    public static void WriteUser(Utf8JsonWriter json, TenantUse use, UserQuota? quota)
    {
        json.WriteString("user", use.User);
        json.WriteNumber(QuotaLimits.Leases, use.LeaseCount);
        json.WriteNumber("sessions", use.SessionCount);
        json.WriteNumber(QuotaLimits.RequestsPerSecond, use.Of(QuotaLimits.RequestsPerSecond) ?? 0);
        json.WriteNumber("requests", use.Load?.Requests ?? 0);
        json.WriteNumber("refused", use.Load?.Refused ?? 0);
        json.WriteNumber("connections", use.Load?.Connections ?? 0);
        json.WriteNumber("streams", use.Load?.Streams ?? 0);
        json.WriteNumber(QuotaLimits.Watchers, use.Load?.Watchers ?? 0);
        json.WriteNumber("memory", use.Load?.MemoryBytes ?? 0);
        QuotaLimits.Write(json, "limits", quota);
    }
}
