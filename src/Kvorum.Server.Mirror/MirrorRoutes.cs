using Kvorum.Server.Auth;
using Kvorum.Server.Documents;
using Kvorum.Server.Http;
using Microsoft.AspNetCore.Http;

namespace Kvorum.Server.Mirror;

/// <summary>
/// Serves <c>POST /v1/mirror/compare</c>, which requests a comparison of the Redis mirror with this node's store.
/// </summary>
internal sealed class MirrorRoutes(MirrorStatusPublisher mirror)
{
    public RestRoute[] Routes() => [new(Verbs.Post, "/v1/mirror/compare", Access.Root, PostAsync)];

    /// <summary>
    /// Schedules a comparison of the Redis mirror with this node's store, and responds without waiting for it. The
    /// result appears in the node's status.
    /// </summary>
    private async Task PostAsync(HttpContext http, RequestTarget target)
    {
        QueryOptions.Parse(target.Query, QueryFields.None);
        var response = new ScheduledComparison(mirror.AskForComparison());
        await JsonResponse.WriteAsync(http, response, StatusCodes.Status202Accepted).ConfigureAwait(false);
    }
}
