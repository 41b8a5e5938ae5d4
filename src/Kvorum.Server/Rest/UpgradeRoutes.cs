using Kvorum.Node;
using Microsoft.AspNetCore.Http;

namespace Kvorum.Server.Rest;

/// <summary>Shows and raises the cluster version: <c>/v1/upgrade</c>.</summary>
internal sealed class UpgradeRoutes(MemberDirectory directory)
{
    public RestRoute[] Routes() =>
    [
        new(Verbs.Read, "/v1/upgrade", Access.User, GetAsync),
        new(Verbs.Post, "/v1/upgrade/finalize", Access.Root, FinalizeAsync),
    ];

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

    private async Task RespondAsync(HttpContext http)
    {
        var status = directory.Status;
        var isCurrent = status.ClusterVersion >= status.SupportedVersion;
        using var body = new ResponseBuffer();
        using (var json = body.OpenJson())
        {
            json.WriteStartObject();
            json.WriteNumber("clusterVersion"u8, status.ClusterVersion);
            json.WriteNumber("supportedVersion"u8, status.SupportedVersion);
            json.WriteBoolean("rollbackPossible"u8, status.IsRollbackPossible);
            json.WriteString("advice"u8, isCurrent ? null : status.UpgradeAdvice(status.SupportedVersion));
            json.WriteStartArray("members"u8);
            foreach (var member in status.Members.OrderBy(one => directory.NameOf(one.Node), StringComparer.Ordinal))
            {
                json.WriteStartObject();
                json.WriteString("name"u8, directory.NameOf(member.Node));
                json.WriteString("id"u8, MembersJson.IdText(member.Node));
                if (member.SupportedVersion is { } version)
                {
                    json.WriteNumber("version"u8, version);
                }
                else
                {
                    json.WriteNull("version"u8);
                }

                json.WriteBoolean("connected"u8, member.IsConnected);
                json.WriteEndObject();
            }

            json.WriteEndArray();
            json.WriteEndObject();
        }

        http.Response.Headers.CacheControl = "no-store";
        await body.SendAsync(http, StatusCodes.Status200OK, "application/json").ConfigureAwait(false);
    }
}
