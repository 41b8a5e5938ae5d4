using System.Net.WebSockets;
using System.Text;
using Kvorum.Embedding.Tests.Running;
using Kvorum.Server;
using Microsoft.AspNetCore.Authorization;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Http;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;

namespace Kvorum.Embedding.Tests;

/// <summary>Who decides about access to the mapped routes.</summary>
public sealed class MappedAccessTests
{
    [Theory]
    [InlineData("nobody", 403, 403)]
    [InlineData("RequireHost", 403, 403)]
    [InlineData("an unused policy", 403, 403)]
    [InlineData("Development", 200, 200)]
    [InlineData("AllowAnonymous", 200, 200)]
    [InlineData("RequireAuthorization", 401, 200)]
    [InlineData("a group", 401, 200)]
    [InlineData("a fallback policy", 401, 200)]
    [InlineData("a fallback policy without middleware", 403, 200)]
    public async Task The_routes_are_closed_until_somebody_decides(string decider, int ofStranger, int ofOperator)
    {
        await using var programs = new ProgramSet(1);
        var builder = ProgramSet.NewBuilder(decider == "Development" ? decider : Environments.Production);
        builder.AddKvorum(options => programs.Configure(1, options));
        var operators = new AuthorizationPolicyBuilder()
            .RequireAssertion(context => context.Resource is HttpContext { Request.Query.Count: > 0 }).Build();
        if (decider != "nobody")
        {
            builder.Services.AddAuthentication().AddBearerToken();
            builder.Services.AddAuthorizationBuilder().AddPolicy("operators", operators)
                .SetFallbackPolicy(decider.StartsWith("a fallback", StringComparison.Ordinal) ? operators : null);
        }

        var app = builder.Build();
        if (decider.EndsWith("without middleware", StringComparison.Ordinal))
        {
            ((IApplicationBuilder)app).Properties["__AuthorizationMiddlewareSet"] = true; // Or the host adds it.
        }

        _ = decider switch
        {
            "RequireHost" => app.MapKvorum().RequireHost("127.0.0.1"),
            "AllowAnonymous" => app.MapKvorum().AllowAnonymous(),
            "RequireAuthorization" => app.MapKvorum().RequireAuthorization("operators"),
            "a group" => app.MapGroup("").RequireAuthorization("operators").MapKvorum(),
            _ => app.MapKvorum(),
        };
        await programs.StartAsync(1, app);
        await programs.Client(1).PutAsync("card", "4111", cancellationToken: Until.Cancel);

        var stranger = await programs.GetAsync(1, "/kvorum/v1/kv/card");
        var admitted = await programs.GetAsync(1, "/kvorum/v1/kv/card?consistency=local");
        Assert.Equal((ofStranger, ofOperator), (stranger.Status, admitted.Status));
        Assert.Equal(ofStranger == 403, stranger.Body.Contains("MapKvorum()", StringComparison.Ordinal));
    }

    [Fact]
    public async Task A_node_that_cannot_know_about_authentication_asks_for_a_retry()
    {
        await using var programs = new ProgramSet(2);
        await programs.StartAsync(1, map: app => app.MapKvorum());

        Assert.Equal(503, (await programs.GetAsync(1, "/kvorum/")).Status);
        Assert.Equal(200, (await programs.GetAsync(1, "/kvorum/livez")).Status);
    }

    [Fact]
    public async Task Disabling_authentication_closes_the_routes_also_for_a_stream_that_is_open()
    {
        await using var programs = new ProgramSet(1);
        var app = await programs.StartAsync(
            1, options => options.Auth = new() { BcryptCost = 4 }, mapped => mapped.MapKvorum());
        var auth = (await programs.FinalizedClientAsync(1)).Auth;
        await auth.AddUserAsync("root", "secret", Until.Cancel);
        await auth.GrantRoleAsync("root", "root", Until.Cancel);
        await auth.EnableAsync(Until.Cancel);
        using var socket = new ClientWebSocket();
        await socket.ConnectAsync(new Uri($"ws{app.Urls.First()[4..]}/kvorum/v3/watch"), Until.Cancel);

        await auth.DisableAsync(Until.Cancel);
        await socket.SendAsync(
            """{"create_request":{"key":"YQ=="}}"""u8.ToArray(), WebSocketMessageType.Text, true, Until.Cancel);
        var response = new byte[2048];
        var received = await socket.ReceiveAsync(response, Until.Cancel);

        Assert.Contains(
            "refuses all clients", Encoding.UTF8.GetString(response, 0, received.Count), StringComparison.Ordinal);
        Assert.Equal(403, (await programs.GetAsync(1, "/kvorum/v1/kv/a")).Status);
    }
}
