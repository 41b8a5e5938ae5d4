using System.Net;
using System.Text.RegularExpressions;
using Kvorum.Embedding.Tests.Running;
using Kvorum.Protocol.Grpc;
using Kvorum.Server;
using Kvorum.Server.Api.Etcd;
using Kvorum.Server.Api.Etcd.Json;
using Kvorum.Server.Documents;
using Kvorum.Server.Hosting;
using Kvorum.Server.Hosting.Embedding;
using Kvorum.Server.Http;
using Kvorum.Server.Requests;
using Microsoft.AspNetCore.Hosting;
using Microsoft.AspNetCore.Server.Kestrel.Core;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Logging.Abstractions;

namespace Kvorum.Embedding.Tests;

/// <summary>Calls everything in the node's route tables without credentials, and lists what responds.</summary>
public sealed class AnonymousAccessTests : IDisposable
{
    private const string NoUser = "user name is empty";

    private static readonly string[] Probes =
    [
        "GET /health", "GET /livez", "GET /livez/serializable_read", "GET /readyz", "GET /readyz/data_corruption",
        "GET /readyz/linearizable_read", "GET /readyz/non_learner", "GET /readyz/serializable_read",
    ];

    /// <summary>A watch stream opens, but each watcher in it is checked. "OPTIONS" only names the methods.</summary>
    private static readonly string[] OpenWithAuthentication =
    [
        .. Probes, "GET /metrics", "GET /version", "GET /openapi.json", "OPTIONS",
        "GET / as HTML", "GET /dashboard", "GET /dashboard/app.js", "GET /dashboard/cluster",
        "GET /v1/auth", "POST /v1/auth/login", "POST /v3/auth/status", "POST /v3/auth/authenticate", "POST /v3/watch",
        "/etcdserverpb.Auth/AuthStatus", "/etcdserverpb.Auth/Authenticate", "/etcdserverpb.Watch/Watch",
    ];

    private static readonly string[] OnlyAtOwnPort =
    [
        "/grpc.health.v1.Health/Check", "/grpc.health.v1.Health/Watch",
        "/grpc.reflection.v1.ServerReflection/ServerReflectionInfo",
        "/grpc.reflection.v1alpha.ServerReflection/ServerReflectionInfo",
    ];

    private readonly HttpClient _http = new(new SocketsHttpHandler { AllowAutoRedirect = false, UseProxy = false });

    [Fact]
    public async Task Only_the_listed_routes_and_methods_respond()
    {
        await using var programs = new ProgramSet(1);
        var own = $"http://127.0.0.1:{FreePorts.Block(1)}";
        var builder = ProgramSet.NewBuilder();
        builder.WebHost.ConfigureKestrel(kestrel =>
            kestrel.Listen(IPAddress.Loopback, 0, listen => listen.Protocols = HttpProtocols.Http2));
        builder.AddKvorum(options =>
        {
            programs.Configure(1, options);
            options.ClientUrls.Add(new(own));
            options.Auth = new() { BcryptCost = 4 };
        });
        var app = builder.Build();
        app.MapKvorum();
        await programs.StartAsync(1, app);
        var client = await programs.FinalizedClientAsync(1);
        await client.PutAsync("x", "secret", cancellationToken: Until.Cancel);
        var server = app.Services.GetRequiredKeyedService<EmbeddedNode>("").Server!; // The host has started it.
        var site = app.Urls.Single();

        Assert.Equal(Probes.Order(), await RespondersAsync(server, site, "/kvorum"));

        await client.Auth.AddUserAsync("root", "secret", Until.Cancel);
        await client.Auth.GrantRoleAsync("root", "root", Until.Cancel);
        await client.Auth.EnableAsync(Until.Cancel);
        Assert.Equal(OpenWithAuthentication.Order(), await RespondersAsync(server, site, "/kvorum"));
        Assert.Equal(OpenWithAuthentication.Concat(OnlyAtOwnPort).Order(), await RespondersAsync(server, own, ""));
    }

    public void Dispose() => _http.Dispose();

    private async Task<IEnumerable<string>> RespondersAsync(KvorumServer server, string site, string prefix)
    {
        var responders = new HashSet<string>();
        var routes = server.Routes.RestRoutes()
            .Select(route => Regex.Replace(Regex.Replace(route.Name, "{file}", "app.js"), "{.*?}", "x"));
        foreach (var path in routes.Concat(["/version", "/dashboard/cluster"]).Distinct())
        {
            foreach (var method in (string[])["GET", "HEAD", "PUT", "POST", "DELETE", "PATCH", "OPTIONS"])
            {
                var name = method == "OPTIONS" ? method : $"{(method == "HEAD" ? "GET" : method)} {path}";
                await CallAsync(name, method, prefix + path);
            }

            if (!responders.Contains($"GET {path}"))
            {
                await CallAsync($"GET {path} as HTML", "GET", prefix + path, accept: "text/html");
            }
        }

        foreach (var (gateway, path) in EtcdPaths.GatewayPrefixes.SelectMany(
            _ => JsonGateway.Paths, (gateway, route) => (gateway, route.Path)))
        {
            await CallAsync($"POST /v3/{path}", "POST", prefix + gateway + path);
        }

        foreach (var method in EtcdApi.Methods(server.Context, () => SelfReport.Empty, NullLogger.Instance))
        {
            if (prefix.Length == 0 || !OnlyAtOwnPort.Contains(method.Path))
            {
                await CallAsync(method.Path, "POST", method.Path, GrpcText.ContentType);
            }
        }

        return responders.Order();

        async Task CallAsync(string name, string method, string path, string? type = null, string accept = "*/*")
        {
            using var request = new HttpRequestMessage(new(method), site + path)
            {
                Version = HttpVersion.Version20,
                VersionPolicy = HttpVersionPolicy.RequestVersionExact,
                Headers = { { "Accept", accept }, { "Sec-Fetch-Site", "same-origin" } },

                // The message is malformed, so a call that is admitted ends at once.
                Content = method != "POST" ? null : new ByteArrayContent([0, 0, 0, 0, 1, 0xFF])
                {
                    Headers = { ContentType = new(type ?? "application/json") },
                },
            };
            using var response = await _http.SendAsync(request, Until.Cancel);
            var text = $"{response.Headers}{await response.Content.ReadAsStringAsync(Until.Cancel)}";
            var isRefused = (int)response.StatusCode is 401 or 403 or 405
                || text.Contains(Problem.RouteNotFound.Type, StringComparison.Ordinal)
                || text.Contains(NoUser, StringComparison.Ordinal)
                || text.Contains($"{GrpcText.StatusHeader}: 7", StringComparison.Ordinal);
            if (!isRefused)
            {
                responders.Add(name);
            }
        }
    }
}
