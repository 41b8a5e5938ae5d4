using System.Buffers.Text;
using System.Text;
using System.Text.Json;
using System.Text.Json.Nodes;
using Kvorum.Kv;
using Kvorum.Server.Auth;
using Kvorum.Server.Documents;
using Kvorum.Server.Http;
using Kvorum.Server.Requests;
using Microsoft.AspNetCore.Http;

namespace Kvorum.Server.Api.Rest;

/// <summary>Lists, sets and removes quotas: <c>/v1/quotas</c>.</summary>
internal sealed class QuotaRoutes(RequestGate gate)
{
    /// <summary>
    /// The maximum quotas per page. Even with the longest, fully escaped prefixes, a page then fits the client's size
    /// limit.
    /// </summary>
    public const int PageQuotasMax = 1_000;

    public RestRoute[] Routes() =>
    [
        new(Verbs.Read, "/v1/quotas", Access.User, ListAsync),
        .. Changes("/v1/quotas/prefixes", QueryFields.Prefix, options => new PrefixQuota(PrefixOf(options))),
        .. Changes("/v1/quotas/users", QueryFields.User, options => new UserQuota(options.RequiredUser)),
        .. Changes("/v1/quotas/default", QueryFields.None, _ => new UserQuota("")),
    ];

    /// <summary>Returns the PUT and DELETE routes for one kind of quota.</summary>
    /// <param name="subject">Returns the quota that a request's query identifies, with no limits set.</param>
    private RestRoute[] Changes(string path, QueryFields fields, Func<QueryOptions, Quota> subject) =>
    [
        new(Verbs.Put, path, Access.Root, (http, at) => SetAsync(http, subject(QueryOptions.Parse(at.Query, fields)))),
        new(Verbs.Delete, path, Access.Root, (http, at) =>
            RemoveAsync(http, subject(QueryOptions.Parse(at.Query, fields)))),
    ];

    private async Task ListAsync(HttpContext http, RequestTarget target)
    {
        var options = QueryOptions.Parse(target.Query, QueryFields.Cursor | QueryFields.Consistency);
        var request = ClientRequest.Of(http);
        var from = TenantJson.PositionOf(options.Cursor);
        await request.Caller.CatchUpAfterStartAsync(options.Consistency).ConfigureAwait(false);
        await request.CatchUpAsync(options.Consistency).ConfigureAwait(false);
        var quotas = gate.Quotas;
        var visibility = new TenantVisibility(request.Caller);
        var page = quotas.Prefixes.Where(use => visibility.HasPrefix(use.Quota.Prefix))
            .Select(use => (Position: (byte[])[0, .. use.Quota.Prefix.Span], Item: (object)use))
            .Concat(quotas.Users.Where(quota => quota.User.Length == 0 || visibility.HasUser(quota.User))
                .Select(quota => (Position: (byte[])[1, .. Encoding.UTF8.GetBytes(quota.User)], Item: (object)quota)))
            .Where(one => one.Position.AsSpan().SequenceCompareTo(from) >= 0)
            .Take(PageQuotasMax + 1).ToList();
        var items = page.Take(PageQuotasMax).Select(one => one.Item).ToList();
        var users = TenantUse.ByUser(gate);
        await TenantJson.SendAsync(http, json =>
        {
            TenantJson.WriteArray(json, "prefixes", items.OfType<PrefixUse>(), use =>
                TenantJson.WritePrefix(json, use.Quota.Prefix.Span, use.Bytes, use.Keys, use.Quota));
            TenantJson.WriteArray(json, "users", items.OfType<UserQuota>().Where(one => one.User.Length > 0), quota =>
                TenantJson.WriteUser(json, users.GetValueOrDefault(quota.User) ?? new(quota.User), quota));
            QuotaLimits.Write(json, "default", items.OfType<UserQuota>().FirstOrDefault(one => one.User is ""));
            json.WriteString(
                "next", page.Count > PageQuotasMax ? Base64Url.EncodeToString(page[PageQuotasMax].Position) : null);
        }).ConfigureAwait(false);
    }

    private async Task SetAsync(HttpContext http, Quota subject)
    {
        using var body = await JsonInput.ReadAsync(http).ConfigureAwait(false);
        var quota = WithLimits(subject, body.RootElement);
        var existed = await ProposeAsync(http, quota).ConfigureAwait(false);
        var warnings = new JsonArray([.. WarningsOf(quota).Select(text => (JsonNode)text)]);
        await JsonResponse.SendAsync(http, new JsonObject { ["existed"] = existed, ["warnings"] = warnings })
            .ConfigureAwait(false);
    }

    private static async Task RemoveAsync(HttpContext http, Quota subject)
    {
        var existed = await ProposeAsync(http, subject).ConfigureAwait(false);
        await JsonResponse.SendAsync(http, new JsonObject { ["existed"] = existed }).ConfigureAwait(false);
    }

    private static async Task<bool> ProposeAsync(HttpContext http, Quota quota)
    {
        var command = new SetQuota(quota) { Session = RequestHeaders.Session(http) };
        var result = await ClientRequest.Of(http).ProposeAsync(command).ConfigureAwait(false);
        ProblemWriter.Check(result.Status, result.Revision);
        return result.Count > 0;
    }

    private static byte[] PrefixOf(QueryOptions options) => options.Given.HasFlag(QueryFields.Prefix)
        ? options.ShortPrefix
        : throw new ProblemException(
            Problem.BadQuery, "Query parameter 'prefix': expected a prefix, or 'prefix=' for all keys, found none.");

    private static Quota WithLimits(Quota subject, JsonElement body)
    {
        JsonInput.CheckObject(body, "Body", [.. QuotaLimits.Of(subject).Select(limit => limit.Name)]);
        return subject is PrefixQuota prefix
            ? prefix with { BytesMax = Limit(QuotaLimits.Bytes), KeysMax = Limit(QuotaLimits.Keys) }
            : (UserQuota)subject with
            {
                LeasesMax = Limit(QuotaLimits.Leases),
                WatchersMax = Limit(QuotaLimits.Watchers),
                RequestsPerSecondMax = Limit(QuotaLimits.RequestsPerSecond),
                WorkMax = Limit(QuotaLimits.Work),
            };

        long? Limit(string name) => body.TryGetProperty(name, out var value) && value.ValueKind != JsonValueKind.Null
            ? JsonInput.NumberOf(value, $"Body.{name}", 0, long.MaxValue)
            : null;
    }

    /// <summary>Returns warnings for a quota that is valid but probably not what the operator meant.</summary>
    private IEnumerable<string> WarningsOf(Quota quota)
    {
        var limits = QuotaLimits.Of(quota).Where(limit => limit.Max is not null).ToList();
        Func<string, double?> used;
        if (quota is UserQuota { User: var name })
        {
            var auth = gate.Auth;
            var use = TenantUse.ByUser(gate).GetValueOrDefault(name);
            used = limit => use?.Of(limit);
            var idle = !auth.IsEnabled ? "Authentication is off, so quotas of users have no effect."
                : name.Length == 0 ? null
                : auth.FindUser(name) is not { } user ? "The user does not exist. The quota applies once it is added."
                : user.IsRoot ? "The user has the role root, which quotas of users never limit."
                : null;
            if (idle is not null && limits.Count > 0)
            {
                return [idle];
            }
        }
        else
        {
            var prefix = ((PrefixQuota)quota).Prefix;
            var uses = gate.Quotas.Prefixes.Where(use => use.Quota.Prefix.Span.SequenceEqual(prefix.Span)).ToList();
            used = limit => uses is [var use] ? TenantUse.Of(use, limit) : null;
            if (prefix.Span.Contains((byte)'*') && uses is [{ Keys: 0 }])
            {
                return ["No key has this prefix, in which '*' is not a wildcard. 'shop/' covers all keys below it."];
            }
        }

        return limits.Where(limit => used(limit.Name) > limit.Max).Select(limit => FormattableString.Invariant(
            $"The limit of {limit.Max} {limit.Name.Replace('_', ' ')} is below the use of {used(limit.Name):0}.")
            + " Nothing is removed, but more is refused.");
    }
}
