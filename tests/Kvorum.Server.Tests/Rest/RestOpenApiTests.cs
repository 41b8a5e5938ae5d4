using System.Net;
using System.Text.Json;
using Kvorum.Server.Hosting;

namespace Kvorum.Server.Tests.Rest;

/// <summary><c>GET /openapi.json</c> says what is there, all of it, and nothing else.</summary>
public sealed class RestOpenApiTests
{
    /// <summary>Their answers have no end.</summary>
    private static readonly string[] Streams = ["/dashboard/feed", "/dashboard/stream"];

    [Fact]
    public async Task The_document_is_openapi_3_1()
    {
        var document = await LoadAsync();
        Assert.Equal("3.1.0", document.GetProperty("openapi").GetString());
        Assert.NotEmpty(document.GetProperty("info").GetProperty("title").GetString()!);
        var ids = Operations(document)
            .Select(operation => operation.Content.GetProperty("operationId").GetString())
            .ToArray();
        Assert.Equal(ids.Length, ids.Distinct().Count());
    }

    [Fact]
    public async Task Every_route_and_method_is_described_and_every_described_one_is_served()
    {
        await using var host = await RestHost.StartAsync();
        var described = Operations(await LoadAsync()).Select(operation => $"{operation.Method} {operation.Path}")
            .Order(StringComparer.Ordinal);
        var served = host.Routes.RestRoutes().SelectMany(RestHost.OperationsOf)
            .Except(["GET /dashboard", "POST /lab/news"]) // A redirect, and a route for other nodes.
            .Order(StringComparer.Ordinal);
        Assert.Equal(served, described);
    }

    [Fact]
    public async Task Every_described_operation_answers_as_its_route()
    {
        await using var host = await RestHost.StartAsync();
        var ofLab = AbsentRoutes.All.Select(route => route.Name).Except(["/v1/mirror/compare"]).ToArray(); // It is off.
        foreach (var (path, method, _) in Operations(await LoadAsync())
            .Where(operation => !ofLab.Contains(operation.Path)))
        {
            using var answer = await host.SendAsync(Streams.Contains(path) ? "HEAD" : method, PathOf(path));
            Assert.NotEqual(HttpStatusCode.MethodNotAllowed, answer.StatusCode);
            Assert.DoesNotContain("route-not-found", await answer.TextAsync(), StringComparison.Ordinal);
        }
    }

    [Theory]
    [InlineData("/v1/kv/", "GET, HEAD, PUT, DELETE, OPTIONS")]
    [InlineData("/v1/members/a/promote", "POST, OPTIONS")]
    [InlineData("/lab/faults/a/b", "DELETE, OPTIONS")]
    [InlineData("/stop", "GET, POST, OPTIONS")]
    [InlineData("/v1/members/", null)]
    [InlineData("/v1/members//promote", null)]
    [InlineData("/v1/members/a/promote/", null)]
    [InlineData("/admin", null)]
    public async Task A_path_allows_the_methods_of_the_template_that_it_matches(string path, string? allow)
    {
        await using var host = await RestHost.StartAsync();
        using var options = await host.SendAsync("OPTIONS", path);
        Assert.Equal((allow is null ? 404 : 204, allow), ((int)options.StatusCode, options.Header("Allow")));
    }

    [Theory]
    [InlineData("/health")]
    [InlineData("/livez")]
    [InlineData("/readyz")]
    [InlineData("/livez/serializable_read")]
    [InlineData("/readyz/data_corruption")]
    [InlineData("/readyz/serializable_read")]
    [InlineData("/readyz/linearizable_read")]
    [InlineData("/metrics")]
    public async Task Paths_of_the_host_answer_every_method_like_the_others(string path)
    {
        await using var host = await RestHost.StartAsync();
        using var head = await host.SendAsync("HEAD", path);
        Assert.Equal(HttpStatusCode.OK, head.StatusCode);
        using var options = await host.SendAsync("OPTIONS", path);
        Assert.Equal(HttpStatusCode.NoContent, options.StatusCode);
        Assert.Equal("GET, HEAD, OPTIONS", options.Header("Allow"));
        using var post = await host.SendAsync("POST", path);
        await post.IsProblemAsync(405, "method-not-allowed");
        Assert.Equal("GET, HEAD, OPTIONS", post.Header("Allow"));
    }

    [Fact]
    public async Task Every_reference_leads_somewhere()
    {
        var document = await LoadAsync();
        var references = References(document).ToArray();
        Assert.NotEmpty(references);
        foreach (var reference in references)
        {
            var target = document;
            foreach (var step in reference.Split('/')[1..])
            {
                Assert.True(target.TryGetProperty(step, out target), reference);
            }
        }
    }

    [Fact]
    public async Task Every_key_in_a_path_is_described_as_a_parameter()
    {
        var document = await LoadAsync();
        foreach (var path in document.GetProperty("paths").EnumerateObject().Where(path => path.Name.Contains("{key}")))
        {
            var reference = path.Value.GetProperty("parameters")[0].GetProperty("$ref").GetString()!;
            var name = reference.Split('/')[^1];
            var parameter = document.GetProperty("components").GetProperty("parameters").GetProperty(name);
            Assert.Equal("key", parameter.GetProperty("name").GetString());
            Assert.True(parameter.GetProperty("required").GetBoolean());
        }
    }

    private static string PathOf(string template) => template
        .Replace("{key}", "a", StringComparison.Ordinal)
        .Replace("{name}", "n2", StringComparison.Ordinal)
        .Replace("{file}", "index.html", StringComparison.Ordinal);

    private static async Task<JsonElement> LoadAsync()
    {
        await using var host = await RestHost.StartAsync();
        using var answer = await host.GetAsync("/openapi.json");
        Assert.Equal("application/json", answer.Header("Content-Type"));
        return await answer.JsonAsync();
    }

    private static IEnumerable<(string Path, string Method, JsonElement Content)> Operations(JsonElement document) =>
        from path in document.GetProperty("paths").EnumerateObject()
        from operation in path.Value.EnumerateObject()
        where operation.Name != "parameters"
        select (path.Name, operation.Name.ToUpperInvariant(), operation.Value);

    private static IEnumerable<string> References(JsonElement element) => element.ValueKind switch
    {
        JsonValueKind.Object => element.EnumerateObject().SelectMany(property =>
            property.Name == "$ref" ? [property.Value.GetString()!] : References(property.Value)),
        JsonValueKind.Array => element.EnumerateArray().SelectMany(References),
        _ => [],
    };
}
