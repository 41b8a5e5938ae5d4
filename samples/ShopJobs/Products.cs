using System.Globalization;
using Kvorum.Client;

namespace ShopJobs;

internal sealed record Product(string Title, decimal Price);

/// <summary>Stores each product under a typed key, and uses the key's revision as its ETag.</summary>
internal static class Products
{
    public static void MapProducts(this WebApplication app)
    {
        app.MapGet("/products/{id}", GetAsync);
        app.MapPut("/products/{id}", PutAsync);
    }

    private static async Task<IResult> GetAsync(string id, KvorumClient client, HttpContext http)
    {
        if (await client.GetJsonAsync<Product>($"products/{id}", http.RequestAborted) is not { } found)
        {
            return Results.NotFound();
        }

        http.Response.Headers.ETag = $"\"{found.Revision}\"";
        return Results.Ok(found.Value);
    }

    private static async Task<IResult> PutAsync(string id, Product product, KvorumClient client, HttpContext http)
    {
        if (ExpectedRevision(http.Request.Headers) is not { } expected)
        {
            return Results.StatusCode(StatusCodes.Status428PreconditionRequired);
        }

        if (await client.TryPutJsonAsync($"products/{id}", product, expected, http.RequestAborted) is not { } revision)
        {
            return Results.StatusCode(StatusCodes.Status412PreconditionFailed);
        }

        http.Response.Headers.ETag = $"\"{revision}\"";
        return Results.NoContent();
    }

    /// <summary>Revision 0 creates the key, so a missing or malformed <c>If-Match</c> must not become 0.</summary>
    private static long? ExpectedRevision(IHeaderDictionary headers) =>
        headers.IfNoneMatch == "*" ? 0
        : long.TryParse($"{headers.IfMatch}".Trim('"'), CultureInfo.InvariantCulture, out var revision) && revision > 0
            ? revision
            : null;
}
