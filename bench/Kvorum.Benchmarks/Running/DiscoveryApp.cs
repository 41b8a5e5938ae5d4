using Kvorum.Client;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Hosting;
using Microsoft.Extensions.Configuration;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Primitives;
using Microsoft.Extensions.ServiceDiscovery;
using Yarp.ReverseProxy;
using Yarp.ReverseProxy.Configuration;

namespace Kvorum.Benchmarks;

/// <summary>The services, callers and gateways of <see cref="DiscoveryScenario"/>. Each has its own client.</summary>
internal static class DiscoveryApp
{
    private static readonly TimeSpan WaitMax = TimeSpan.FromMinutes(1);

    public static ServiceProvider Caller(string endpoints, IEnumerable<string> names)
    {
        var services = new ServiceCollection().AddKvorumClient(endpoints).AddKvorumServiceDiscovery(names);
        services.AddSingleton<IConfiguration>(_ => new ConfigurationManager());
        services.AddHttpClient("").UseSocketsHttpHandler((handler, _) => handler.UseProxy = false)
            .AddServiceDiscovery();
        return services.BuildServiceProvider();
    }

    /// <summary>Starts a web server that responds to <c>/</c>.</summary>
    public static async Task<WebApplication> StartAsync(string endpoints, Action<IServiceCollection> add)
    {
        var builder = WebApplication.CreateEmptyBuilder(new());
        builder.WebHost.UseKestrelCore().UseUrls("http://127.0.0.1:0");
        add(builder.Services.AddRouting().AddKvorumClient(endpoints));
        var app = builder.Build();
        app.MapGet("/", () => "ok");
        if (app.Services.GetService<IProxyStateLookup>() is not null)
        {
            app.MapReverseProxy();
        }

        await app.StartAsync();
        return app;
    }

    public static Task<WebApplication> StartGatewayAsync(string endpoints, string name)
    {
        var destinations = new Dictionary<string, DestinationConfig> { ["any"] = new() { Address = $"http://{name}" } };
        return StartAsync(endpoints, services => services.AddKvorumServiceDiscovery([name]).AddReverseProxy()
            .LoadFromMemory([], [new ClusterConfig { ClusterId = name, Destinations = destinations }])
            .AddServiceDiscoveryDestinationResolver());
    }

    /// <summary>Waits until Microsoft's resolver returns this many registered addresses.</summary>
    public static async Task ShowsAsync(this IServiceProvider caller, string name, int count)
    {
        var resolver = caller.GetRequiredService<ServiceEndpointResolver>();
        while (true)
        {
            var found = await resolver.GetEndpointsAsync($"http://{name}", default);
            if (found.Endpoints.Count(endpoint => endpoint.EndPoint is UriEndPoint) == count)
            {
                return;
            }

            await ChangeAsync(found.ChangeToken);
        }
    }

    /// <summary>Waits until YARP has this many destinations. It looks every millisecond.</summary>
    public static async Task ProxiesAsync(this WebApplication gateway, int count)
    {
        using var limit = new CancellationTokenSource(WaitMax);
        var cluster = gateway.Services.GetRequiredService<IProxyStateLookup>().GetClusters().Single();
        await Task.Factory.StartNew(
            () =>
            {
                while (cluster.DestinationsState.AvailableDestinations.Count != count)
                {
                    limit.Token.ThrowIfCancellationRequested();
                    Thread.Sleep(1); // Task.Delay is coarser.
                }
            },
            limit.Token, TaskCreationOptions.LongRunning, TaskScheduler.Default);
    }

    private static async Task ChangeAsync(IChangeToken token)
    {
        var changed = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
        using var registration = token.RegisterChangeCallback(_ => changed.TrySetResult(), null);
        await changed.Task.WaitAsync(WaitMax);
    }
}
