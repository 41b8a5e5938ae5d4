using System.Net;
using Kvorum.Client.Tests;
using Microsoft.AspNetCore.Hosting;
using Microsoft.AspNetCore.Http;
using Microsoft.Extensions.Configuration;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.ServiceDiscovery;
using Yarp.ReverseProxy;

namespace Kvorum.ServiceDiscovery.Tests;

/// <summary>A web application on Kestrel in the test's process. <c>/who</c> responds with its own URL.</summary>
internal sealed class App : IAsyncDisposable
{
    private readonly RecordedLog _log = new();

    /// <param name="endpoints">The cluster; null if the test registers a client itself.</param>
    public App(string? endpoints, Action<WebApplicationBuilder> configure)
    {
        var builder = WebApplication.CreateEmptyBuilder(new());
        builder.WebHost.UseKestrelCore().UseUrls("http://127.0.0.1:0");
        builder.Services.AddRouting().AddSingleton<ILoggerFactory>(new OwnCategories(_log));
        builder.Services.ConfigureHttpClientDefaults(
            http => http.UseSocketsHttpHandler((handler, _) => handler.UseProxy = false));
        if (endpoints is not null)
        {
            builder.Services.AddKvorumClient(endpoints);
        }

        configure(builder);
        Web = builder.Build();
        if (Web.Services.GetService<IProxyStateLookup>() is null)
        {
            Web.MapGet("/who", (HttpContext http) => $"{http.Request.Scheme}://127.0.0.1:{http.Connection.LocalPort}");
        }
        else
        {
            Web.MapReverseProxy();
        }
    }

    public WebApplication Web { get; }

    /// <summary>The first listener's URL, which stays known after the server has stopped.</summary>
    public string Url { get; private set; } = "";

    public string Authority => new Uri(Url).Authority;

    /// <summary>The client of a caller, which uses service discovery.</summary>
    public HttpClient Http => Get<IHttpClientFactory>().CreateClient("discovering");

    public static HttpClient Plain { get; } = new(new SocketsHttpHandler { UseProxy = false });

    public static async Task<App> StartAsync(string? endpoints, Action<WebApplicationBuilder> configure)
    {
        var app = await Task.Run(() => new App(endpoints, configure)).WaitAsync(Wait.Usual);
        try
        {
            await app.Web.StartAsync().WaitAsync(Wait.Usual);
            app.Url = app.Web.Urls.FirstOrDefault() ?? "";
            return app;
        }
        catch
        {
            await app.Web.DisposeAsync();
            throw;
        }
    }

    /// <summary>An instance that stops without draining.</summary>
    public static Task<App> ServiceAsync(
        string? endpoints, string name, Action<ServiceRegistrationOptions>? options = null,
        Action<WebApplicationBuilder>? configure = null) => StartAsync(endpoints, builder =>
    {
        builder.Services.AddKvorumRegistration(name, registration =>
        {
            registration.DrainTime = TimeSpan.Zero;
            options?.Invoke(registration);
        });
        configure?.Invoke(builder);
    });

    public static Task<App> CallerAsync(
        string? endpoints, string[] names, Action<WebApplicationBuilder>? configure = null) =>
        StartAsync(endpoints, builder =>
        {
            builder.Services.AddKvorumServiceDiscovery(names).AddHttpClient("discovering").AddServiceDiscovery();
            configure?.Invoke(builder);
        });

    /// <summary>A caller that also passes every request on to the service through YARP.</summary>
    public static Task<App> GatewayAsync(
        string endpoints, string name, Action<WebApplicationBuilder>? configure = null) =>
        CallerAsync(endpoints, [name], builder =>
        {
            builder.Configuration.AddInMemoryCollection(new Dictionary<string, string?>
            {
                ["Proxy:Routes:all:ClusterId"] = "service",
                ["Proxy:Routes:all:Match:Path"] = "{**rest}",
                ["Proxy:Clusters:service:LoadBalancingPolicy"] = "RoundRobin",
                ["Proxy:Clusters:service:Destinations:any:Address"] = $"http://{name}",
            });
            builder.Services.AddReverseProxy().LoadFromConfig(builder.Configuration.GetSection("Proxy"))
                .AddServiceDiscoveryDestinationResolver();
            configure?.Invoke(builder);
        });

    public T Get<T>()
        where T : notnull => Web.Services.GetRequiredService<T>();

    /// <summary>Kvorum's log lines that contain the text.</summary>
    public string[] Logged(string text) => [.. _log.Lines.Where(line => line.Contains(text))];

    public Task LogsAsync(string text, int times = 1) =>
        Wait.UntilAsync($"'{text}' {times} times in the log", Wait.Usual, () => Logged(text).Length >= times);

    /// <summary>What Microsoft's resolver returns, in order, without the name itself that it passes through.</summary>
    public async Task<string[]> ResolveAsync(string query)
    {
        using var limit = new CancellationTokenSource(Wait.Usual);
        var found = await Get<ServiceEndpointResolver>().GetEndpointsAsync(query, limit.Token);
        return
        [
            .. found.Endpoints
                .Where(endpoint => endpoint.EndPoint is not DnsEndPoint passed || !query.Contains(passed.Host))
                .Select(endpoint => $"{endpoint}".TrimEnd('/')).Order(StringComparer.Ordinal),
        ];
    }

    public async Task ResolvesAsync(string query, params string[] urls)
    {
        string[] found = [];
        try
        {
            await Wait.UntilAsync($"{query} at {string.Join(", ", urls)}", Wait.Usual, async () =>
            {
                found = await ResolveAsync(query);
                return found.SequenceEqual(urls.Order(StringComparer.Ordinal));
            });
        }
        catch (TimeoutException e)
        {
            Assert.Fail($"{e.Message} Found {string.Join(", ", found)}.\n{string.Join('\n', _log.Lines)}");
        }
    }

    /// <summary>Waits until YARP has exactly these destinations.</summary>
    public Task ProxiesAsync(params string[] urls) => Wait.UntilAsync("YARP's destinations", Wait.Usual, () =>
        Get<IProxyStateLookup>().GetClusters().SelectMany(cluster => cluster.DestinationsState.AvailableDestinations)
            .Select(destination => destination.Model.Config.Address.TrimEnd('/')).ToHashSet().SetEquals(urls));

    public async ValueTask DisposeAsync()
    {
        await Web.StopAsync();
        await Web.DisposeAsync();
    }

    /// <summary>Records only Kvorum's messages.</summary>
    private sealed class OwnCategories(RecordedLog log) : ILoggerFactory
    {
        public ILogger CreateLogger(string categoryName) => categoryName is "Kvorum.ServiceDiscovery"
            ? log
            : Microsoft.Extensions.Logging.Abstractions.NullLogger.Instance;

        public void AddProvider(ILoggerProvider provider) => throw new NotSupportedException();

        public void Dispose() => log.Dispose();
    }
}
