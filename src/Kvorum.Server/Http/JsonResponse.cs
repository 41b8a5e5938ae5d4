using Kvorum.Server.Documents;
using Microsoft.AspNetCore.Http;

namespace Kvorum.Server.Http;

/// <summary>Sends JSON responses, serialized by <see cref="ServerJson"/>.</summary>
internal static class JsonResponse
{
    /// <summary>Sends a document and forbids caching.</summary>
    public static Task SendAsync<T>(HttpContext http, T document, int status = StatusCodes.Status200OK)
    {
        http.Response.Headers.CacheControl = "no-store";
        return WriteAsync(http, document, status);
    }

    /// <summary>Sends a document without changing Cache-Control.</summary>
    public static async Task WriteAsync<T>(HttpContext http, T document, int status)
    {
        using var body = new ResponseBuffer();
        using (var json = body.OpenJson())
        {
            ServerJson.Write(json, document);
        }

        await body.SendAsync(http, status, "application/json").ConfigureAwait(false);
    }
}
