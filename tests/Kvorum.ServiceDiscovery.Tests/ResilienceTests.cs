using System.Globalization;
using System.Net;
using System.Net.Sockets;
using System.Text.RegularExpressions;
using Microsoft.Extensions.Http.Resilience;
using Microsoft.Extensions.Time.Testing;
using Polly.CircuitBreaker;

namespace Kvorum.ServiceDiscovery.Tests;

/// <summary>The guide's resilience handler, while one of two listed instances has crashed.</summary>
public sealed class ResilienceTests(SharedNode node)
{
    /// <summary>Each takes two attempts, and the circuit breaker judges after 100 attempts.</summary>
    private const int Calls = 100;

    private const string SlowRefusal = "Windows takes 2 s to refuse each connection.";

    private readonly string _name = SharedNode.NewName();

    public static bool IsWindows => OperatingSystem.IsWindows();

    [Theory(Skip = SlowRefusal, SkipWhen = nameof(IsWindows))]
    [InlineData(false)]
    [InlineData(true)]
    public Task With_the_guides_options_no_call_fails(bool usesServiceDefaults) =>
        CallAsync(usesServiceDefaults, options =>
        {
            var ratio = Regex.Match(Repository.Read("docs/guide/discovery.md"), @"\.FailureRatio = ([\d.]+);");
            options.Retry.DisableForUnsafeHttpMethods();
            options.CircuitBreaker.FailureRatio = double.Parse(ratio.Groups[1].Value, CultureInfo.InvariantCulture);
        });

    [Theory(Skip = SlowRefusal, SkipWhen = nameof(IsWindows))]
    [InlineData(false)]
    [InlineData(true)]
    public Task The_default_circuit_breaker_blocks_the_healthy_instance(bool usesServiceDefaults) =>
        Assert.ThrowsAsync<BrokenCircuitException>(() => CallAsync(usesServiceDefaults, _ => { }));

    /// <summary>The caller's clock stands still, so no attempt times out or leaves the breaker's window.</summary>
    private async Task CallAsync(bool usesServiceDefaults, Action<HttpStandardResilienceOptions> configure)
    {
        using var crashed = new Socket(AddressFamily.InterNetwork, SocketType.Stream, ProtocolType.Tcp);
        crashed.Bind(new IPEndPoint(IPAddress.Loopback, 0));
        var port = Assert.IsType<IPEndPoint>(crashed.LocalEndPoint).Port;
        await node.Client.AddAsync(_name, port);
        await using var healthy = await App.ServiceAsync(node.Endpoints, _name);
        await using var caller = await App.StartAsync(node.Endpoints, builder =>
        {
            builder.Services.AddSingleton<TimeProvider>(new FakeTimeProvider()).AddKvorumServiceDiscovery([_name]);
            if (usesServiceDefaults)
            {
                builder.Services.AddServiceDiscovery().ConfigureHttpClientDefaults(AddHandlers);
            }
            else
            {
                AddHandlers(builder.Services.AddHttpClient("discovering"));
            }
        });
        await caller.ResolvesAsync($"http://{_name}", healthy.Url, Entries.Url(port));

        for (var call = 0; call < Calls; call++)
        {
            Assert.Equal(healthy.Url, await caller.Http.GetStringAsync($"http://{_name}/who"));
        }

        void AddHandlers(IHttpClientBuilder http)
        {
            http.AddStandardResilienceHandler(configure).Configure(options => options.Retry.Delay = TimeSpan.Zero);
            http.AddServiceDiscovery();
        }
    }
}
