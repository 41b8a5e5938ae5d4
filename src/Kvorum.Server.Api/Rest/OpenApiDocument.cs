using Kvorum.Server.Auth;
using Kvorum.Server.Http;
using Microsoft.AspNetCore.Http;

namespace Kvorum.Server.Api.Rest;

/// <summary>
/// Serves <c>GET /openapi.json</c>, which describes the client port's routes. The document is not generated from the
/// code, so a test checks it.
/// </summary>
internal static class OpenApiDocument
{
    private static readonly byte[] Json = Load();

    public static RestRoute[] Routes() => [new(Verbs.Read, "/openapi.json", Access.Open, GetAsync)];

    private static async Task GetAsync(HttpContext http, RequestTarget target)
    {
        QueryOptions.Parse(target.Query, QueryFields.None);
        http.Response.ContentType = "application/json";
        http.Response.ContentLength = Json.Length;
        await ResponseBuffer.WriteAsync(http, Json).ConfigureAwait(false);
    }

    private static byte[] Load()
    {
        const string Name = "Kvorum.Server.Rest.openapi.json";
        using var stream = typeof(OpenApiDocument).Assembly.GetManifestResourceStream(Name)
            ?? throw new InvalidOperationException($"The resource {Name} is missing from the assembly.");
        var json = new byte[stream.Length];
        stream.ReadExactly(json);
        return json;
    }
}
