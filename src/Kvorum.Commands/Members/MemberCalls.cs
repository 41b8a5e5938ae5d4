using System.Text.Json.Nodes;
using Kvorum.Client;
using Kvorum.Commands.Client;
using Kvorum.Server.Documents;

namespace Kvorum.Commands.Members;

/// <summary>Sends the requests that list and change the members.</summary>
internal sealed class MemberCalls(KvorumClient cluster)
{
    private const string ListPath = "/v1/members";

    private static readonly TimeSpan AskLeaderMax = TimeSpan.FromSeconds(2);

    public static string PathOf(string name, string action = "") =>
        $"{ListPath}/{Uri.EscapeDataString(name)}{(action.Length > 0 ? $"/{action}" : "")}";

    /// <summary>Fetches the membership, confirmed by a quorum, along with the raw response body.</summary>
    public async Task<(MembersReport Report, byte[] Body)> ListAsync(CancellationToken cancel)
    {
        var response = await cluster.SendAsync(RestRequest.Get(ListPath), cancel)
            .ConfigureAwait(false);
        EnsureSuccess(response);
        return await FromLeaderAsync(response, cancel).ConfigureAwait(false);
    }

    /// <summary>
    /// Fetches the member list from the first endpoint that responds, using a local read that needs no quorum. Returns
    /// null if no endpoint responds.
    /// </summary>
    public async Task<(MembersReport Report, byte[] Body)?> ListLocallyAsync(CancellationToken cancel)
    {
        foreach (var endpoint in cluster.Options.Endpoints)
        {
            if (await AskOneAsync(endpoint, cluster.Options.Timeout, cancel).ConfigureAwait(false) is { } response)
            {
                return (MembershipParser.Parse(response.Body), response.Body);
            }
        }

        return null;
    }

    /// <summary>Sends a membership change and returns the response body.</summary>
    /// <exception cref="CommandFailedException">The node responded with an error.</exception>
    public async Task<byte[]> ChangeAsync(
        HttpMethod method, string path, bool isDryRun, JsonNode? body, CancellationToken cancel)
    {
        var call = isDryRun ? new(method, $"{path}?dryRun=true", body) : RestRequest.Write(method, path, body);
        var response = await cluster.SendAsync(call, cancel).ConfigureAwait(false);
        if (response is { Status: 404, IsRepeated: true } && method == HttpMethod.Delete && !isDryRun)
        {
            // The first attempt removed the member, but its response was lost.
            var (report, _) = await ListAsync(cancel).ConfigureAwait(false);
            var result = ServerJson.ToObject(new ChangeResult(), report);
            result["votersAfter"] = report.Voters.ToJson();
            result["quorumAfter"] = report.Quorum;
            result["failuresToleratedAfter"] = report.FailuresTolerated;
            return ServerJson.ToBytes(result);
        }

        EnsureSuccess(response);
        return response.Body;
    }

    public static JsonObject NewMemberBody(
        string name, Uri peerUrl, IReadOnlyList<Uri>? clientUrls, bool staysLearner) =>
        new JsonObject { ["name"] = name, ["peerUrl"] = UrlText(peerUrl) }
            .WithOptional("clientUrls", clientUrls?.Select(UrlText).ToJson())
            .WithOptional("learner", staysLearner ? true : null);

    public static string UrlText(Uri url) => $"{url.Scheme}://{url.Host}:{url.Port}";

    /// <summary>
    /// Throws if the request failed. For a refused membership change, the message includes the quorum that would have
    /// resulted.
    /// </summary>
    public static void EnsureSuccess(RestResponse response)
    {
        if (!response.IsSuccess)
        {
            throw new CommandFailedException(ExitCode.Failed, response.Error + PlanOf(response.Body), response.Causes);
        }
    }

    private static string PlanOf(byte[] body) =>
        ChangeText.Plan(body) is { } plan ? $"{Environment.NewLine}The result would have been: {plan}" : "";

    /// <summary>
    /// Fetches the member list again from the leader, because only the leader knows each member's replication lag. If
    /// the leader cannot be asked, returns the member list in <c>response</c>.
    /// </summary>
    private async Task<(MembersReport Report, byte[] Body)> FromLeaderAsync(
        RestResponse response, CancellationToken cancel)
    {
        var report = MembershipParser.Parse(response.Body);
        if (report.Members.FirstOrDefault(member => member.IsLeader) is not { EntriesBehind: null } leader)
        {
            return (report, response.Body);
        }

        var urls = MemberUrls.Of(leader, report, cluster.Options.Endpoints);
        if (cluster.Options.SafeAmong(urls) is [])
        {
            return (report, response.Body);
        }

        var fromLeader = await MemberUrls
            .AskAsync(cluster.Options, leader, urls, AskAsync, found => found is not null, cancel)
            .ConfigureAwait(false);
        return fromLeader ?? (report, response.Body);

        // Check that the response comes from this cluster's leader. When used from this machine, the leader's
        // advertised URL may reach a different cluster or an unrelated program.
        async Task<(MembersReport, byte[])?> AskAsync(Uri url, CancellationToken stop)
        {
            try
            {
                var reply = await AskOneAsync(url, AskLeaderMax, stop).ConfigureAwait(false);
                if (reply is not { Body: var body })
                {
                    return null;
                }

                var found = MembersReport.Parse(body);
                return found.ClusterId == report.ClusterId && found.Leader == found.Node ? (found, body) : null;
            }
            catch (FormatException)
            {
                return null;
            }
        }
    }

    private async Task<RestResponse?> AskOneAsync(Uri endpoint, TimeSpan limit, CancellationToken cancel)
    {
        var call = RestRequest.Get($"{ListPath}?consistency=local");
        var attempt = await cluster.SendToAsync(endpoint, call, limit, cancel).ConfigureAwait(false);
        return attempt.Response is { IsSuccess: true } response ? response : null;
    }
}
