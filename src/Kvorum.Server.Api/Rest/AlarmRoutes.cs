using System.Text.Json.Nodes;
using Kvorum.Kv;
using Kvorum.Server.Auth;
using Kvorum.Server.Http;
using Kvorum.Server.Requests;
using Kvorum.Server.Status;
using Microsoft.AspNetCore.Http;

namespace Kvorum.Server.Api.Rest;

/// <summary>Lists and clears alarms: <c>/v1/alarms</c>.</summary>
internal sealed class AlarmRoutes(MemberDirectory directory)
{
    public RestRoute[] Routes() =>
    [
        new(Verbs.Read, "/v1/alarms", Access.User, GetAsync),
        new(Verbs.Post, "/v1/alarms/disarm", Access.Root, DisarmAsync),
    ];

    private async Task GetAsync(HttpContext http, RequestTarget target)
    {
        QueryOptions.Parse(target.Query, QueryFields.None);
        await RespondAsync(http, await ClientRequest.Of(http).AlarmsAsync().ConfigureAwait(false))
            .ConfigureAwait(false);
    }

    private async Task DisarmAsync(HttpContext http, RequestTarget target)
    {
        QueryOptions.Parse(target.Query, QueryFields.None);
        var request = ClientRequest.Of(http);
        var alarms = await request.AlarmsAsync().ConfigureAwait(false);
        foreach (var alarm in alarms)
        {
            var result = await request.ProposeAsync(new SetAlarm(alarm, IsRaised: false)).ConfigureAwait(false);
            ProblemWriter.Check(result.Status, result.Revision);
        }

        await RespondAsync(http, alarms).ConfigureAwait(false);
    }

    private Task RespondAsync(HttpContext http, IReadOnlyList<Alarm> alarms)
    {
        var items = alarms.Select(alarm => new JsonObject
        {
            ["alarm"] = StatusRoutes.NameOf(alarm.Kind),
            ["name"] = directory.Find(alarm.Node)?.Name,
            ["id"] = MembersJson.IdText(alarm.Node),
        });
        return JsonResponse.SendAsync(http, new JsonObject { ["alarms"] = new JsonArray([.. items]) });
    }
}
