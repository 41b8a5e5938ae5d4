using System.Buffers.Binary;
using System.Globalization;
using System.Security.Cryptography;
using Kvorum.Kv;
using Kvorum.Server.Settings;
using Microsoft.AspNetCore.Http;
using Microsoft.Extensions.Primitives;
using Microsoft.Net.Http.Headers;

namespace Kvorum.Server.Http;

/// <summary>Parses the Accept, conditional and Idempotency-Key request headers.</summary>
internal static class RequestHeaders
{
    public const string IdempotencyKey = "Idempotency-Key";

    /// <summary>
    /// Whether the Accept header ranks HTML above JSON, as a browser's does. Wildcards are ignored, and a tie gives
    /// false.
    /// </summary>
    public static bool PrefersHtml(HttpRequest request)
    {
        var page = 0.0;
        var json = 0.0;
        if (MediaTypeHeaderValue.TryParseList(request.Headers.Accept, out var accepted))
        {
            foreach (var one in accepted)
            {
                var quality = one.Quality ?? 1;
                page = one.MediaType.Equals("text/html", StringComparison.OrdinalIgnoreCase) ? quality : page;
                json = one.MediaType.Equals("application/json", StringComparison.OrdinalIgnoreCase) ? quality : json;
            }
        }

        return page > json;
    }

    /// <summary>
    /// Derives a client session from the Idempotency-Key header, for deduplicating this one request. The same header
    /// value always gives the same session, so a retry gets the first attempt's result, on any node and even after a
    /// crash (thesis §6.3).
    /// </summary>
    /// <exception cref="ProblemException">The header is repeated, empty, too long, or not visible ASCII.</exception>
    public static SessionStamp? Session(HttpContext http)
    {
        if (!http.Request.Headers.TryGetValue(IdempotencyKey, out var values))
        {
            return null;
        }

        var text = values.Count == 1 ? values[0] ?? string.Empty : string.Empty;
        if (text.Length is 0 or > RestLimits.IdempotencyKeyMax || text.AsSpan().ContainsAnyExceptInRange('!', '~'))
        {
            throw new ProblemException(
                Problem.BadHeader,
                $"Header '{IdempotencyKey}': expected one value of 1 to {RestLimits.IdempotencyKeyMax} visible ASCII "
                + $"characters, found {Found(values)}.");
        }

        Span<byte> ascii = stackalloc byte[RestLimits.IdempotencyKeyMax];
        System.Text.Encoding.ASCII.GetBytes(text, ascii);
        Span<byte> hash = stackalloc byte[SHA256.HashSizeInBytes];
        SHA256.HashData(ascii[..text.Length], hash);
        return new SessionStamp(BinaryPrimitives.ReadUInt128BigEndian(hash), 1);
    }

    /// <summary>
    /// Converts a write's If-Match or If-None-Match header (RFC 9110 §13.1) to a transaction compare; null if it has
    /// neither.
    /// </summary>
    /// <exception cref="ProblemException">
    /// Both headers are present, or the value is not "*" or a single quoted revision.
    /// </exception>
    public static Compare? Condition(HttpContext http, byte[] key)
    {
        var match = http.Request.Headers.IfMatch;
        var noneMatch = http.Request.Headers.IfNoneMatch;
        if (match.Count == 0 && noneMatch.Count == 0)
        {
            return null;
        }

        if (match.Count > 0 && noneMatch.Count > 0)
        {
            throw new ProblemException(
                Problem.BadHeader, "Headers 'If-Match' and 'If-None-Match': expected one of them, found both.");
        }

        return match.Count > 0
            ? ConditionOf("If-Match", match, key, isNegated: false)
            : ConditionOf("If-None-Match", noneMatch, key, isNegated: true);
    }

    /// <summary>
    /// Whether the If-None-Match condition is true, which means that none of its entity tags matches
    /// <paramref name="modRevision"/> (RFC 9110 §13.1.2).
    /// </summary>
    public static bool NoneMatchHolds(StringValues tags, long modRevision)
    {
        foreach (var line in tags)
        {
            foreach (var range in line.AsSpan().Split(','))
            {
                var tag = line.AsSpan()[range].Trim();
                tag = tag.StartsWith("W/", StringComparison.Ordinal) ? tag[2..] : tag;
                if (tag is "*" || (TryParseTag(tag, out var revision) && revision == modRevision))
                {
                    return false;
                }
            }
        }

        return true;
    }

    /// <summary>A mod revision as a strong entity tag.</summary>
    public static string TagOf(long modRevision) => string.Create(CultureInfo.InvariantCulture, $"\"{modRevision}\"");

    private static Compare ConditionOf(string header, StringValues values, byte[] key, bool isNegated)
    {
        var text = values.Count == 1 ? values[0].AsSpan().Trim() : default;
        if (text is "*")
        {
            // A missing key has version 0 (etcd v3 API, Compare).
            return new Compare(key, CompareTarget.Version, isNegated ? CompareOperator.Equal : CompareOperator.Greater);
        }

        if (!TryParseTag(text, out var revision))
        {
            throw new ProblemException(
                Problem.BadHeader,
                $"Header '{header}': expected * or one revision in double quotes, found {Found(values)}.");
        }

        return new Compare(key, CompareTarget.ModRevision, isNegated ? CompareOperator.NotEqual : CompareOperator.Equal)
        {
            Number = revision,
        };
    }

    private static bool TryParseTag(ReadOnlySpan<char> tag, out long revision)
    {
        revision = 0;
        return tag.Length > 2 && tag[0] == '"' && tag[^1] == '"'
            && long.TryParse(tag[1..^1], NumberStyles.None, CultureInfo.InvariantCulture, out revision);
    }

    private static string Found(StringValues values) =>
        values.Count == 1 ? Problem.Quote(values[0]) : $"{values.Count} values";
}
