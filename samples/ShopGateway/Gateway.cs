using Kvorum.Client;
using Kvorum.Server;
using Yarp.ReverseProxy;
using Yarp.ReverseProxy.Configuration;

namespace ShopGateway;

/// <summary>
/// A YARP gateway that embeds the registry's node, and passes requests on to the service's instances.
/// </summary>
internal static class Gateway
{
    private static readonly RouteConfig Route =
        new() { RouteId = "orders", ClusterId = "orders", Match = new() { Path = "/orders/{**rest}" } };

    private static readonly ClusterConfig Service = new()
    {
        ClusterId = "orders",
        LoadBalancingPolicy = "RoundRobin",
        Destinations = new Dictionary<string, DestinationConfig> { ["any"] = new() { Address = "http://orders" } },
    };

    public static async Task RunAsync(WebApplicationBuilder builder)
    {
        var port = builder.Configuration.GetValue("port", 5100);
        var url = $"http://127.0.0.1:{port}";
        var cluster = $"http://127.0.0.1:{port + 1}";
        builder.AddKvorum(options =>
        {
            options.Name = "gateway";
            options.DataPath = builder.Configuration["data"];
            options.ClientUrls.Add(new(cluster));
            options.Members["gateway"] = new($"http://127.0.0.1:{port + 2}");
        });
        builder.Services.AddKvorumServiceDiscovery(["orders"]);
        builder.Services.AddReverseProxy().LoadFromMemory([Route], [Service]).AddServiceDiscoveryDestinationResolver();

        await using var app = builder.Build();
        await app.Services.WaitForKvorumAsync();
        using var instances = new Instances(cluster);
        app.MapReverseProxy();
        app.MapPut("/instances/{number:range(1,9)}", (int number) => instances.Start(number));
        app.MapDelete("/instances/{number:range(1,9)}", (int number) => instances.StopAsync(number));
        app.Urls.Add(url);
        await app.StartAsync();

        instances.Start(1);
        instances.Start(2);
        var proxy = app.Services.GetRequiredService<IProxyStateLookup>();
        var stopping = app.Lifetime.ApplicationStopping;
        while (proxy.GetClusters().Single().Destinations.Count < 2 && !stopping.IsCancellationRequested)
        {
            if (instances.HasFailure)
            {
                throw new InvalidOperationException("An instance has ended during its start; see its output above.");
            }

            await Task.Delay(100);
        }

        Console.WriteLine($"""

            Each call goes to the next instance:   curl {url}/orders
            Stop one, and no call fails:           curl -X DELETE {url}/instances/1
            Start it again:                        curl -X PUT {url}/instances/1
            Ctrl-C stops everything.

            """);
        await app.WaitForShutdownAsync();
    }
}
