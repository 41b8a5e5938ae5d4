using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Hosting;
using Microsoft.AspNetCore.Http;
using Microsoft.AspNetCore.Server.Kestrel.Core;

namespace Kvorum.Client.Tests;

/// <summary>Retries of the command line's HTTP calls, against a server whose first response is an error.</summary>
public sealed class RestFailoverTests
{
    [Theory]
    [InlineData(503, """{"outcome":"unknown"}""", 200, true)]
    [InlineData(503, """{"outcome":"not-proposed"}""", 200, false)]
    [InlineData(502, "<html>", 200, true)]
    [InlineData(500, "[]", 200, true)]
    [InlineData(507, """{"outcome":"no-effect"}""", 507, false)]
    [InlineData(409, "", 409, false)]
    public async Task A_write_is_retried_under_one_key_unless_the_error_is_final(
        int firstStatus, string body, int status, bool isRepeated)
    {
        var response = await WriteAsync(firstStatus, body, laterStatus: 200);

        Assert.Equal((status, isRepeated), (response.Status, response.IsRepeated));
    }

    [Theory]
    [InlineData(401)]
    [InlineData(422)]
    public Task A_refused_retry_leaves_the_outcome_unknown(int status) =>
        Assert.ThrowsAsync<KvorumOutcomeUnknownException>(() => WriteAsync(502, "", status));

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task A_port_that_is_no_node_stays_diagnosed_when_later_attempts_fail_without_a_cause(bool timeOut)
    {
        var (cancel, calls) = (TestContext.Current.CancellationToken, 0);
        var builder = WebApplication.CreateEmptyBuilder(new());
        builder.WebHost.UseKestrelCore().UseUrls("http://127.0.0.1:0")
            .ConfigureKestrel(web => web.ConfigureEndpointDefaults(port => port.Protocols = HttpProtocols.Http2));
        await using var server = builder.Build();
        server.Run(http =>
        {
            var isRange = http.Request.Path.Value?.EndsWith("/Range", StringComparison.Ordinal) is true;
            var isLater = isRange && Interlocked.Increment(ref calls) > 1;
            http.Response.StatusCode = isLater ? 502 : 404;
            return isLater && timeOut ? Task.Delay(Timeout.Infinite, http.RequestAborted) : Task.CompletedTask;
        });
        await server.StartAsync(cancel);
        using var client = new KvorumClient(new KvorumClientOptions
        {
            Endpoints = [new Uri(server.Urls.Single())],
            Timeout = TimeSpan.FromSeconds(5),
        });

        var error = await Assert.ThrowsAsync<KvorumUnavailableException>(() => client.GetAsync("k", cancel));

        Assert.Equal(FailureCauses.NotANode, error.Causes);
    }

    private static async Task<RestResponse> WriteAsync(int firstStatus, string body, int laterStatus)
    {
        var cancel = TestContext.Current.CancellationToken;
        var keys = new List<string>();
        var builder = WebApplication.CreateEmptyBuilder(new());
        builder.WebHost.UseKestrelCore().UseUrls("http://127.0.0.1:0");
        await using var server = builder.Build();
        server.Run(http =>
        {
            keys.Add(http.Request.Headers["Idempotency-Key"].ToString());
            http.Response.StatusCode = keys.Count == 1 ? firstStatus : laterStatus;
            return http.Response.WriteAsync(body, cancel);
        });
        await server.StartAsync(cancel);
        var patience = TimeSpan.FromMinutes(1);
        using var client = new KvorumClient(new KvorumClientOptions
        {
            Endpoints = [new Uri(server.Urls.Single())],
            Timeout = patience,
            PingInterval = patience,
        });

        var response = await client.SendAsync(RestRequest.Write(HttpMethod.Post, "/v1/txn", null), cancel);

        Assert.NotEmpty(Assert.Single(keys.Distinct()));
        return response;
    }
}
