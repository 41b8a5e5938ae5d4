using Kvorum.Server.Http;
using Microsoft.AspNetCore.Http;
using Microsoft.AspNetCore.Http.Features;

namespace Kvorum.Server.Hosting.Embedding;

/// <summary>
/// Strips the application's route prefix from a request while the node's routes handle it, and restores it afterwards.
/// The raw target is stripped too, because the routes read keys from it.
/// </summary>
internal static class PrefixedRequest
{
    public static async Task RunAsync(HttpContext http, PathString prefix, RequestDelegate routes)
    {
        var request = http.Request;
        var feature = http.Features.GetRequiredFeature<IHttpRequestFeature>();
        var pathBase = request.PathBase;
        var path = request.Path;
        var rawTarget = feature.RawTarget;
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
            // The dashboard uses relative links, which need the trailing slash.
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
    /// Returns the part of the raw request target that follows the prefix. Returns null if the raw target does not
    /// literally start with the prefix, which can happen if it contains dot segments or percent-encoding.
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
