using System.Text.Json;
using System.Text.Json.Nodes;
using Kvorum.Protocol.Grpc;

namespace Kvorum.Client;

/// <summary>Manages quotas and reports usage. Changes need the role <c>root</c>.</summary>
/// <remarks>
/// Setting a quota replaces all of its limits, and setting a quota with no limits removes it. If the server is etcd or
/// a Kvorum node that does not support quotas, every call throws <see cref="KvorumRefusedException"/> with the reason
/// <c>Unimplemented</c>.
/// </remarks>
public sealed class QuotaClient
{
    private const int RowsMax = 1_000;

    private readonly RetryingInvoker _invoker;
    private readonly KvorumClientOptions _options;

    internal QuotaClient(RetryingInvoker invoker, KvorumClientOptions options)
    {
        _invoker = invoker;
        _options = options;
    }

    /// <summary>Limits the keys that start with a prefix, for every user including root.</summary>
    /// <param name="prefix">At most 1,024 bytes; empty for all keys.</param>
    /// <returns>Warnings, such as that a limit is below the current use.</returns>
    /// <exception cref="ArgumentOutOfRangeException">A limit is negative.</exception>
    public Task<IReadOnlyList<string>> SetPrefixAsync(
        Bytes prefix, PrefixLimits limits, CancellationToken cancellationToken = default)
    {
        ArgumentNullException.ThrowIfNull(limits);
        return SetAsync(PathOfPrefix(prefix), QuotaJson.Of(limits), cancellationToken);
    }

    /// <summary>
    /// Sets the limits for a user. The user does not have to exist yet. Limits never apply to users with the role
    /// <c>root</c>.
    /// </summary>
    /// <returns>Warnings, such as that the user does not exist.</returns>
    /// <exception cref="ArgumentOutOfRangeException">A limit is negative.</exception>
    public Task<IReadOnlyList<string>> SetUserAsync(
        string user, UserLimits limits, CancellationToken cancellationToken = default)
    {
        ArgumentNullException.ThrowIfNull(limits);
        return SetAsync(PathOfUser(user), QuotaJson.Of(limits), cancellationToken);
    }

    /// <summary>Sets the default limits, which apply to every user who has no individual limits.</summary>
    /// <returns>Warnings, such as that authentication is off.</returns>
    /// <exception cref="ArgumentOutOfRangeException">A limit is negative.</exception>
    public Task<IReadOnlyList<string>> SetDefaultAsync(UserLimits limits, CancellationToken cancellationToken = default)
    {
        ArgumentNullException.ThrowIfNull(limits);
        return SetAsync("default", QuotaJson.Of(limits), cancellationToken);
    }

    /// <summary>Removes the quota on exactly this prefix. Returns false if there was none.</summary>
    public Task<bool> RemovePrefixAsync(Bytes prefix, CancellationToken cancellationToken = default) =>
        RemoveAsync(PathOfPrefix(prefix), cancellationToken);

    /// <summary>Removes a user's own quota. Returns false if there was none.</summary>
    public Task<bool> RemoveUserAsync(string user, CancellationToken cancellationToken = default) =>
        RemoveAsync(PathOfUser(user), cancellationToken);

    /// <summary>Removes the default quota of users. Returns false if there was none.</summary>
    public Task<bool> RemoveDefaultAsync(CancellationToken cancellationToken = default) =>
        RemoveAsync("default", cancellationToken);

    /// <summary>
    /// Lists quotas with their usage. A user other than root sees only that user's own quota and the quotas of the
    /// prefixes that the user may read.
    /// </summary>
    public async Task<QuotaList> ListAsync(CancellationToken cancellationToken = default)
    {
        var prefixes = new List<PrefixUsage>();
        var users = new List<UserUsage>();
        var usual = new UserLimits();
        await ReadPagesAsync("/v1/quotas?", page =>
        {
            prefixes.AddRange(QuotaJson.Items(page, "prefixes", QuotaJson.PrefixOf));
            users.AddRange(QuotaJson.Items(page, "users", QuotaJson.UserOf));
            usual = usual == new UserLimits() ? QuotaJson.UserLimitsOf(page.GetProperty("default")) : usual;
        }, cancellationToken).ConfigureAwait(false);
        return new QuotaList(prefixes, users, usual);
    }

    /// <summary>
    /// Measures the storage used by the keys under a prefix that the caller may read, whether or not any quota is set.
    /// It scans the keys without fetching their values, and may need several requests to do so. The totals are
    /// therefore approximate if keys change during the scan.
    /// </summary>
    /// <param name="prefix">At most 1,024 bytes; empty for all keys.</param>
    /// <param name="delimiter">
    /// The separator by which keys are grouped into prefixes; empty to list the largest keys.
    /// </param>
    /// <param name="limit">How many of the largest prefixes to return, from 1 to 1,000.</param>
    public async Task<StoreUsage> GetUsageAsync(
        Bytes prefix = default, string delimiter = "/", int limit = 100, CancellationToken cancellationToken = default)
    {
        ArgumentNullException.ThrowIfNull(delimiter);
        ArgumentOutOfRangeException.ThrowIfLessThan(limit, 1);
        ArgumentOutOfRangeException.ThrowIfGreaterThan(limit, RowsMax);
        var usage = new StoreUsage(new PrefixUsage(prefix, 0, 0, new()), []);
        await ReadPagesAsync(
            $"/v1/usage?prefix={Escape(prefix)}&delimiter={Escape(delimiter)}&limit={limit}&",
            page => usage = Merge(
                usage, new(QuotaJson.PrefixOf(page), QuotaJson.Items(page, "prefixes", QuotaJson.PrefixOf)), limit),
            cancellationToken).ConfigureAwait(false);
        return usage with { Largest = [.. usage.Largest.Take(limit)] };
    }

    /// <summary>
    /// Sums the load of each user over the client's endpoints, without needing a quorum. Users other than root see only
    /// their own load.
    /// </summary>
    public async Task<ClusterLoad> GetLoadAsync(CancellationToken cancellationToken = default) => await GetLoadAsync(
        (await _invoker.Pool.EndpointsAsync(
            cancellationToken).ConfigureAwait(false)).Select(one => (one, _invoker.Login.Basic)),
        cancellationToken).ConfigureAwait(false);

    /// <summary>Sums the load of each user over the given nodes, which need not be among the endpoints.</summary>
    internal Task<ClusterLoad> GetLoadAtAsync(IEnumerable<Uri> nodes, CancellationToken cancellationToken) =>
        GetLoadAsync(
        nodes.Select(url => (_invoker.Pool.At(url), _options.SafeAmong([url]) is [] ? null : _invoker.Login.Basic)),
        cancellationToken);

    /// <summary>
    /// Returns how many leases a user holds, and their ids up to the limit. It also works for a deleted user.
    /// </summary>
    internal async Task<(long Count, long[] Ids)> ListLeasesAsync(
        string user, int limit, CancellationToken cancellationToken)
    {
        var request = RestRequest.Get($"/v1/usage/leases?user={Escape(user)}&limit={limit}");
        return Read(await SendAsync(request, cancellationToken).ConfigureAwait(false), json => (
            json.GetProperty("count").GetInt64(),
            QuotaJson.Items(json, "leases", id => Convert.ToInt64($"{id}", fromBase: 16))));
    }

    /// <summary>
    /// Merges one page of usage data into the result, keeping the <c>limit</c> largest prefixes. The last prefix in key
    /// order is also kept, because the next page may contain more of its keys.
    /// </summary>
    internal static StoreUsage Merge(StoreUsage before, StoreUsage page, int limit)
    {
        var all = before.Largest.Concat(page.Largest)
            .GroupBy(one => (one.Prefix, one.IsKey), (_, parts) => parts.Aggregate(Sum))
            .OrderByDescending(one => one.Bytes).ThenBy(one => one.Prefix).ToList();
        var last = all.MaxBy(one => one.Prefix);
        return new(Sum(before.Total, page.Total), [.. all.Where((one, index) => index < limit || one == last)]);

        static PrefixUsage Sum(PrefixUsage first, PrefixUsage second) =>
            second with { Bytes = first.Bytes + second.Bytes, Keys = first.Keys + second.Keys };
    }

    private async Task<ClusterLoad> GetLoadAsync(
        IEnumerable<(Endpoint Endpoint, string? Password)> nodes, CancellationToken cancellationToken)
    {
        var request = RestRequest.Get("/v1/usage/users");
        var attempts = await Task.WhenAll(nodes.Select(async node => (node.Endpoint.Name, Attempt: await node.Endpoint
            .SendAsync(request, node.Password, _options.Timeout, cancellationToken).ConfigureAwait(false))))
            .ConfigureAwait(false);
        var responses = attempts.Select(one => one.Attempt.Response).OfType<RestResponse>().ToList();
        if (!responses.Exists(response => response.IsSuccess))
        {
            // No node succeeded. Retry with failover, which waits for a node or throws a descriptive error.
            responses = [await SendAsync(request, cancellationToken).ConfigureAwait(false)];
        }

        var reports = responses.Where(response => response.IsSuccess).Select(response => Read(response, json => (
            Id: QuotaJson.Text(json, "id"), Name: QuotaJson.Text(json, "node") ?? "",
            Users: QuotaJson.Items(json, "users", QuotaJson.UserOf)))).DistinctBy(report => report.Id).ToList();
        var users = reports.SelectMany(report => report.Users).GroupBy(one => one.User, (_, all) => all.Aggregate(Sum))
            .OrderByDescending(one => one.RequestsPerSecond).ThenByDescending(one => one.Leases)
            .ThenBy(one => one.User, StringComparer.Ordinal);
        var problems = attempts.Where(one => one.Attempt.Response?.IsSuccess != true)
            .Select(one => $"{one.Name}: {one.Attempt.Problem}");
        return new ClusterLoad([.. users], [.. reports.Select(report => report.Name)], [.. problems]);
    }

    /// <summary>
    /// Combines two nodes' usage reports for a user. Each node already reports the cluster-wide numbers of leases and
    /// sessions, so only the other values are summed.
    /// </summary>
    private static UserUsage Sum(UserUsage first, UserUsage second) => first with
    {
        Leases = Math.Max(first.Leases, second.Leases),
        Sessions = Math.Max(first.Sessions, second.Sessions),
        RequestsPerSecond = Math.Round(first.RequestsPerSecond + second.RequestsPerSecond, 1),
        Requests = first.Requests + second.Requests,
        Refused = first.Refused + second.Refused,
        Connections = first.Connections + second.Connections,
        Streams = first.Streams + second.Streams,
        Watchers = first.Watchers + second.Watchers,
        MemoryBytes = first.MemoryBytes + second.MemoryBytes,
    };

    private async Task<IReadOnlyList<string>> SetAsync(
        string path, JsonObject limits, CancellationToken cancellationToken)
    {
        var request = RestRequest.Write(HttpMethod.Put, $"/v1/quotas/{path}", limits);
        var response = await SendAsync(request, cancellationToken).ConfigureAwait(false);
        return Read(response, json => QuotaJson.Items(json, "warnings", warning => $"{warning}"));
    }

    private async Task<bool> RemoveAsync(string path, CancellationToken cancellationToken)
    {
        var request = RestRequest.Write(HttpMethod.Delete, $"/v1/quotas/{path}", body: null);
        return Read(await SendAsync(request, cancellationToken).ConfigureAwait(false), json =>
            json.GetProperty("existed").GetBoolean());
    }

    private async Task ReadPagesAsync(string pathAndQuery, Action<JsonElement> add, CancellationToken cancellationToken)
    {
        for (var cursor = ""; cursor is not null;)
        {
            var request = RestRequest.Get($"{pathAndQuery}cursor={Uri.EscapeDataString(cursor)}");
            cursor = Read(await SendAsync(request, cancellationToken).ConfigureAwait(false), page =>
            {
                add(page);
                return QuotaJson.Text(page, "next");
            });
        }
    }

    private async Task<RestResponse> SendAsync(RestRequest request, CancellationToken cancellationToken)
    {
        // Do not send to etcd: it may not serve plain HTTP on this port, which would look like an outage.
        var endpoints = await _invoker.Pool.EndpointsAsync(cancellationToken).ConfigureAwait(false);
        var response = Array.Exists(endpoints, endpoint => endpoint.IsEtcd)
            ? null
            : await _invoker.SendAsync(request, cancellationToken).ConfigureAwait(false);
        return response switch
        {
            null or { Status: 404 } => throw Unimplemented("The server has no quotas: it is not a Kvorum node."),
            { IsSuccess: true } => response,
            _ => throw new KvorumRefusedException(ReasonOf(response.Status).ToString(), response.Error)
            {
                Causes = response.Causes,
            },
        };

        static GrpcStatusCode ReasonOf(int status) => status switch
        {
            409 => GrpcStatusCode.FailedPrecondition,
            507 => GrpcStatusCode.ResourceExhausted,
            _ => GrpcStatusCode.InvalidArgument,
        };
    }

    private static T Read<T>(RestResponse response, Func<JsonElement, T> read)
    {
        try
        {
            using var document = JsonDocument.Parse(response.Body);
            return read(document.RootElement);
        }
        catch (Exception e) when (
            e is JsonException or InvalidOperationException or KeyNotFoundException or FormatException)
        {
            throw Unimplemented($"The response is not that of a node with quotas: {e.Message}");
        }
    }

    private static KvorumRefusedException Unimplemented(string message) =>
        new(nameof(GrpcStatusCode.Unimplemented), message);

    private static string PathOfPrefix(Bytes prefix) => $"prefixes?prefix={Escape(prefix)}";

    private static string PathOfUser(string user)
    {
        ArgumentException.ThrowIfNullOrEmpty(user);
        return $"users?user={Escape(user)}";
    }

    private static string Escape(Bytes bytes) => string.Concat(bytes.ToArray().Select(one =>
        char.IsAsciiLetterOrDigit((char)one) ? $"{(char)one}" : "%" + Convert.ToHexString([one])));
}
