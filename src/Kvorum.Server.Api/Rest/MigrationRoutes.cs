using System.Text.Json;
using Kvorum.Kv;
using Kvorum.Server.Auth;
using Kvorum.Server.Documents;
using Kvorum.Server.Http;
using Kvorum.Server.Load;
using Kvorum.Server.Requests;
using Microsoft.AspNetCore.Http;

namespace Kvorum.Server.Api.Rest;

/// <summary>Shows and advances a migration into this cluster: <c>/v1/migration</c>.</summary>
internal sealed class MigrationRoutes(ServerContext context)
{
    public RestRoute[] Routes() =>
    [
        new(Verbs.Read, "/v1/migration", Access.Root, GetAsync),
        new(Verbs.Post, "/v1/migration", Access.Root, PostAsync),
    ];

    private async Task GetAsync(HttpContext http, RequestTarget target)
    {
        QueryOptions.Parse(target.Query, QueryFields.None);
        await ClientRequest.Of(http).CatchUpAsync().ConfigureAwait(false);
        await RespondAsync(http).ConfigureAwait(false);
    }

    private async Task PostAsync(HttpContext http, RequestTarget target)
    {
        QueryOptions.Parse(target.Query, QueryFields.None);
        var limits = CommandLimits.Ceiling;
        var body = await RequestBody.ReadAsync(http, MemoryCosts.BodyCopies, limits.CommandBytes).ConfigureAwait(false);

        // The identity must come from authentication, so reject a command that carries its own.
        if (!CommandCodec.TryDecode(body, out var command)
            || command is not MigrationCommand { Identity: null, Session: null })
        {
            throw new ProblemException(Problem.BadBody, "Body: expected a command of 'kvorum migrate', found none.");
        }

        var result = await ClientRequest.Of(http).ProposeAsync(command).ConfigureAwait(false);
        ProblemWriter.Check(result.Status, result.Revision);
        await RespondAsync(http).ConfigureAwait(false);
    }

    private Task RespondAsync(HttpContext http)
    {
        var migration = ClientRequest.Of(http).Migration;
        var status = context.Status;
        var phase = JsonNamingPolicy.CamelCase.ConvertName(migration?.Phase.ToString() ?? "none");
        return JsonResponse.SendAsync(http, new MigrationReport(
            status.ClusterId, context.Gate.Revision, status.CompactedRevision, phase, migration?.Revision,
            migration?.Source));
    }
}
