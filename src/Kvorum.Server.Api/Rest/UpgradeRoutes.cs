using Kvorum.Kv;
using Kvorum.Node;
using Kvorum.Server.Auth;
using Kvorum.Server.Documents;
using Kvorum.Server.Http;
using Kvorum.Server.Requests;
using Kvorum.Server.Status;
using Microsoft.AspNetCore.Http;

namespace Kvorum.Server.Api.Rest;

/// <summary>Shows and raises the cluster version: <c>/v1/upgrade</c>.</summary>
internal sealed class UpgradeRoutes(MemberDirectory directory)
{
    public RestRoute[] Routes() =>
    [
        new(Verbs.Read, "/v1/upgrade", Access.User, GetAsync),
        new(Verbs.Post, "/v1/upgrade/finalize", Access.Root, FinalizeAsync),
    ];

    /// <returns>
    /// The oldest Kvorum release that supports the given cluster version; null if no release before this one supports
    /// it.
    /// </returns>
    internal static string? OldestReleaseFor(int clusterVersion) => clusterVersion switch
    {
        <= ClusterVersion.Initial => "0.1",
        <= ClusterVersion.Migration => "0.2",
        <= ClusterVersion.Quotas => "0.3",
        <= ClusterVersion.ActualWork => "0.4",
        _ => null,
    };

    private async Task GetAsync(HttpContext http, RequestTarget target)
    {
        var options = QueryOptions.Parse(target.Query, QueryFields.Consistency);
        await ClientRequest.Of(http).CatchUpAsync(options.Consistency).ConfigureAwait(false);
        await RespondAsync(http).ConfigureAwait(false);
    }

    private async Task FinalizeAsync(HttpContext http, RequestTarget target)
    {
        QueryOptions.Parse(target.Query, QueryFields.None);
        await ClientRequest.Of(http).FinalizeUpgradeAsync().ConfigureAwait(false);
        await RespondAsync(http).ConfigureAwait(false);
    }

    private Task RespondAsync(HttpContext http)
    {
        var status = directory.Status;
        var members = status.Members.Select(member => new MemberVersion(
            directory.NameOf(member.Node), MembersJson.IdText(member.Node), member.SupportedVersion,
            member.IsConnected));
        return JsonResponse.SendAsync(http, new UpgradeReport(
            status.ClusterVersion, status.SupportedVersion, status.IsRollbackPossible,
            status.ClusterVersion >= status.SupportedVersion ? null : status.UpgradeAdvice(status.SupportedVersion),
            [.. members.OrderBy(member => member.Name, StringComparer.Ordinal)],
            status.IsRollbackPossible ? OldestReleaseFor(status.RequiredVersion) : null));
    }
}
