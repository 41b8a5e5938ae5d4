using System.Buffers.Text;
using System.Text.Json;
using Kvorum.Kv;
using Kvorum.Server.Auth;
using Kvorum.Server.Documents;
using Kvorum.Server.Http;
using Kvorum.Server.Load;
using Kvorum.Server.Requests;
using Kvorum.Server.Status;
using Microsoft.AspNetCore.Http;

namespace Kvorum.Server.Api.Rest;

/// <summary>Reports storage by prefix and load by user: <c>/v1/usage</c>.</summary>
internal sealed class UsageRoutes(RequestGate gate)
{
    /// <summary>The maximum number of prefixes, and of users, in a response.</summary>
    public const int RowsMax = 1_000;

    /// <summary>
    /// The maximum number of rows that the scan reads at a time. Between these batches it releases its read view and
    /// its thread.
    /// </summary>
    private const int StepRowsMax = 4_096;

    private static readonly TimeSpan PageTimeMax = TimeSpan.FromMilliseconds(500);

    public RestRoute[] Routes() =>
    [
        new(Verbs.Read, "/v1/usage", Access.User, GetAsync),
        new(Verbs.Read, "/v1/usage/users", Access.User, GetUsersAsync),
        new(Verbs.Read, "/v1/usage/leases", Access.User, GetLeasesAsync),
    ];

    private async Task GetAsync(HttpContext http, RequestTarget target)
    {
        var options = QueryOptions.Parse(
            target.Query, QueryFields.Prefix | QueryFields.Delimiter | QueryFields.Limit | QueryFields.Cursor);
        var limit = options.Limit <= RowsMax ? options.Limit : throw new ProblemException(
            Problem.BadQuery,
            $"Query parameter 'limit': expected a whole number from 1 to {RowsMax}, found '{options.Limit}'.");
        var request = ClientRequest.Of(http);
        var prefix = options.ShortPrefix;
        var delimiter = options.Given.HasFlag(QueryFields.Delimiter) ? options.Delimiter : [(byte)'/'];
        var scan = new UsageScan(prefix, delimiter, limit, TenantJson.PositionOf(options.Cursor));
        await request.CatchUpAsync().ConfigureAwait(false);
        await request.ReserveResultAsync((long)limit * (prefix.Length + UsageScan.NameBytesMax + MemoryCosts.RowBytes))
            .ConfigureAwait(false);
        var visibility = await RunAsync(scan, request).ConfigureAwait(false);
        var quotas = gate.Quotas.Prefixes.Select(use => use.Quota)
            .Where(quota => quota.Prefix.Span.StartsWith(prefix) && visibility.HasPrefix(quota.Prefix))
            .ToDictionary(quota => Convert.ToBase64String(quota.Prefix.Span), StringComparer.Ordinal);
        await TenantJson.SendAsync(http, json =>
        {
            TenantJson.WritePrefix(json, prefix, scan.Bytes, scan.Keys, QuotaOf(prefix));
            json.WriteBoolean("partial", scan.Next is not null || options.Cursor is [_, ..]);
            json.WriteString("next", scan.Next is { } next ? Base64Url.EncodeToString(next) : null);
            TenantJson.WriteArray(json, "prefixes", scan.Finish(), group =>
            {
                json.WriteString("kind", group.IsKey ? "key" : "prefix");
                TenantJson.WritePrefix(
                    json, group.Name, group.Bytes, group.Keys, group.IsKey ? null : QuotaOf(group.Name));
            });
            WriteUsers(json, visibility);
        }).ConfigureAwait(false);

        PrefixQuota? QuotaOf(byte[] name) => quotas.GetValueOrDefault(Convert.ToBase64String(name));
    }

    /// <summary>Reports the load by user. It needs no quorum, so that an overloaded cluster can be diagnosed.</summary>
    private Task GetUsersAsync(HttpContext http, RequestTarget target)
    {
        QueryOptions.Parse(target.Query, QueryFields.None);
        return TenantJson.SendAsync(
            http, json => WriteUsers(json, new TenantVisibility(ClientRequest.Of(http).Caller)));
    }

    private async Task GetLeasesAsync(HttpContext http, RequestTarget target)
    {
        var options = QueryOptions.Parse(target.Query, QueryFields.User | QueryFields.Limit);
        var request = ClientRequest.Of(http);
        var user = options.RequiredUser;
        await request.CatchUpAsync().ConfigureAwait(false);
        if (!new TenantVisibility(request.Caller).HasUser(user))
        {
            throw request.Caller.Refuse(Refusal.PermissionDenied);
        }

        var ids = await request.LeasesOfAsync(user, options.Limit).ConfigureAwait(false);
        var held = gate.Holders.FirstOrDefault(holder => holder.Name == user)?.Leases ?? 0;
        if (gate.Status.ClusterVersion < ClusterVersion.Quotas)
        {
            throw new ProblemException(
                Problem.ClusterVersion,
                $"Leases have owners from cluster version {ClusterVersion.Quotas} on. Run 'kvorum upgrade finalize'.");
        }

        await TenantJson.SendAsync(http, json =>
        {
            json.WriteNumber("count", Math.Max(held, ids.Count));
            json.WriteStartArray("leases");
            foreach (var id in ids)
            {
                json.WriteStringValue($"{id:x}");
            }

            json.WriteEndArray();
        }).ConfigureAwait(false);
    }

    /// <summary>
    /// Runs the scan in batches of rows until it is complete or the time limit for one page of results is reached.
    /// </summary>
    /// <returns>The caller's permissions as they were checked for the last batch.</returns>
    private async Task<TenantVisibility> RunAsync(UsageScan scan, ClientRequest request)
    {
        var began = gate.Budget.Time.GetTimestamp();
        while (true)
        {
            // Yield to the thread pool before each part of the scan. This keeps the scan off the thread that completed
            // the wait for this node to catch up, and lets other requests run in between.
            await Task.CompletedTask.ConfigureAwait(ConfigureAwaitOptions.ForceYielding);
            request.Cancel.ThrowIfCancellationRequested();
            using var view = request.OpenView();

            // Check permissions after opening the read view, so that the permissions are at least as recent as the data
            // in the view.
            await request.Caller.RecheckRuleAsync().ConfigureAwait(false);
            var visibility = new TenantVisibility(request.Caller);
            scan.Step(view, visibility.Readable, StepRowsMax);
            if (scan.Next is null || gate.Budget.Time.GetElapsedTime(began) >= PageTimeMax)
            {
                return visibility;
            }
        }
    }

    private void WriteUsers(Utf8JsonWriter json, TenantVisibility visibility)
    {
        var status = gate.Status;
        var quotas = gate.Quotas;
        var auth = gate.Auth;
        var users = TenantUse.ByUser(gate).Values.Where(use => visibility.HasUser(use.User))
            .OrderByDescending(use => use.Of(QuotaLimits.RequestsPerSecond)).ThenByDescending(use => use.LeaseCount)
            .ThenBy(use => use.User, StringComparer.Ordinal).ToList();
        json.WriteString("node", status.Name);
        json.WriteString("id", MembersJson.IdText(status.Node));
        TenantJson.WriteArray(json, "users", users.Take(RowsMax), use =>
        {
            var isLimited = auth.IsEnabled && auth.FindUser(use.User) is { IsRoot: false };
            var limits = quotas.LimitsOf(use.User) with { WorkMax = quotas.WorkMaxOf(use.User, status.ClusterVersion) };
            TenantJson.WriteUser(json, use, isLimited ? limits : null);
        });
        json.WriteNumber("omitted", Math.Max(0, users.Count - RowsMax));
    }
}
