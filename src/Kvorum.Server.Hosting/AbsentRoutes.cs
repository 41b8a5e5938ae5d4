using Kvorum.Server.Auth;
using Kvorum.Server.Http;
using Microsoft.AspNetCore.Http;

namespace Kvorum.Server.Hosting;

/// <summary>
/// The routes of the lab and the mirror on a node without them, where they explain what is missing. They are here
/// because an embedded node does not contain those features' projects.
/// </summary>
internal static class AbsentRoutes
{
    public static IReadOnlyList<RestRoute> All { get; } =
    [
        new(Verbs.Post, "/v1/mirror/compare", Access.Root, RefuseMirrorAsync),
        OfLab(Verbs.Read, "/lab/status", Access.User),
        OfLab(Verbs.Post, "/lab/faults", Access.Root),
        OfLab(Verbs.Delete, "/lab/faults/{id}", Access.Root) with { Matches = rest => !rest.IsEmpty },
        OfLab(Verbs.Post, "/lab/partition", Access.Root),
        OfLab(Verbs.Post, "/lab/heal", Access.Root),
        OfLab(Verbs.Post, "/lab/requests", Access.Root),
        OfLab(Verbs.Post, "/lab/nodes", Access.Root),
        OfLab(Verbs.Post, "/lab/nodes/{name}/{action}", Access.Root) with { Matches = rest => rest.Count('/') == 1 },
        OfLab(Verbs.Post, "/lab/news", Access.Member),
        OfLab(Verbs.Get | Verbs.Post, "/stop", Access.Root),
        OfLab(Verbs.Get | Verbs.Post, "/start", Access.Root),
    ];

    private static RestRoute OfLab(Verbs verbs, string template, Access access) =>
        new(verbs, template, access, RefuseLabAsync) { OtherMethods = RefuseLabAsync };

    private static Task RefuseLabAsync(HttpContext http, RequestTarget target) => throw new ProblemException(
        Problem.RouteNotFound,
        "The lab is disabled: fault injection requires a node started with --lab. 'kvorum up --lab' "
        + "starts such a cluster.");

    private static Task RefuseMirrorAsync(HttpContext http, RequestTarget target)
    {
        QueryOptions.Parse(target.Query, QueryFields.None);
        throw new ProblemException(Problem.MirrorNotFound, "This node was started without --mirror.");
    }
}
