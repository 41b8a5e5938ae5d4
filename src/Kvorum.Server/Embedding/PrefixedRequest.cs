using Kvorum.Server.Rest;
using Microsoft.AspNetCore.Http;
using Microsoft.AspNetCore.Http.Features;

namespace Kvorum.Server;

/// <summary>
/// A request below a prefix of the program's choice, shown to the node's routes as if it had come to a port of the
/// node's own. They read keys from the raw target, so that is cut, too; all is put back for who comes after them.
/// </summary>
internal static class PrefixedRequest
{
    public static async Task RunAsync(HttpContext http, PathString prefix, RequestDelegate routes)
    {
        var request = http.Request;
        var feature = http.Features.GetRequiredFeature<IHttpRequestFeature>();
        var (pathBase, path, rawTarget) = (request.PathBase, request.Path, feature.RawTarget);
        if (!path.StartsWithSegments(prefix, out var matched, out var rest)
            || Below(rawTarget, pathBase.Add(matched).ToUriComponent()) is not { } target)
        {
            await ProblemWriter.WriteAsync(
                http, Problem.BadTarget, $"Request target: expected one that begins with exactly {prefix}.")
                .ConfigureAwait(false);
            return;
        }

        if (!rest.HasValue && HttpMethods.IsGet(request.Method) && RequestHeaders.PrefersHtml(request))
        {
            // The page names its files by paths that begin here: a browser needs the slash at the end.
            http.Response.Redirect($"{matched.ToUriComponent().Split('/')[^1]}/");
            return;
        }

        request.PathBase = pathBase.Add(matched);
        request.Path = rest.HasValue ? rest : "/";
        feature.RawTarget = target;
        try
        {
            await routes(http).ConfigureAwait(false);
        }
        finally
        {
            request.PathBase = pathBase;
            request.Path = path;
            feature.RawTarget = rawTarget;
        }
    }

    /// <summary>
    /// What stands behind the prefix, untouched; null when the prefix stands there in another way: behind dots, or
    /// percent-encoded.
    /// </summary>
    private static string? Below(string rawTarget, string prefix)
    {
        if (!RequestTarget.TryParse(rawTarget, out var target)
            || !target.PathAndQuery.StartsWith(prefix, StringComparison.OrdinalIgnoreCase))
        {
            return null;
        }

        var rest = target.PathAndQuery[prefix.Length..];
        return rest switch
        {
            [] or ['?', ..] => string.Concat("/", rest),
            ['/', ..] => rest.ToString(),
            _ => null,
        };
    }
}
