using System.Collections.Concurrent;
using Grpc.Health.V1;

namespace Kvorum.ServiceDiscovery.Tests;

/// <summary>Calls <c>orders</c> through HttpClient, gRPC and YARP without retries, and records the results.</summary>
internal sealed class Traffic : IAsyncDisposable
{
    /// <summary>
    /// Between the calls of one worker, so that the load leaves the machine to the processes under test.
    /// </summary>
    private static readonly TimeSpan Pace = TimeSpan.FromMilliseconds(10);

    private readonly ConcurrentDictionary<(string Way, string Url), bool> _reached = [];
    private readonly ConcurrentQueue<string> _failures = [];
    private readonly CancellationTokenSource _stop = new();
    private readonly Task _running;

    private Traffic(App gateway)
    {
        Gateway = gateway;
        var http = gateway.Http;
        var grpc = gateway.Get<Health.HealthClient>();
        _running = Task.WhenAll(
            CallAsync("HttpClient", () => http.GetStringAsync("http://orders/who")),
            CallAsync("YARP", () => App.Plain.GetStringAsync($"{gateway.Url}/who")),
            CallAsync("gRPC", async () =>
            {
                using var call = grpc.CheckAsync(new HealthCheckRequest());
                await call;
                return (await call.ResponseHeadersAsync).GetValue("who") ?? "";
            }));
    }

    public App Gateway { get; }

    /// <summary>Starts once the instances are listed, and returns when each has been called in every way.</summary>
    public static async Task<Traffic> StartAsync(string endpoints, InstanceProcess[] instances)
    {
        var gateway = await App.GatewayAsync(endpoints, "orders", builder => builder.Services
            .AddGrpcClient<Health.HealthClient>(options => options.Address = new("http://_grpc.orders"))
            .AddServiceDiscovery());
        await gateway.ResolvesAsync("http://orders", [.. instances.Select(instance => instance.Url)]);
        await gateway.ResolvesAsync("http://_grpc.orders", [.. instances.Select(instance => instance.GrpcUrl)]);
        await gateway.ProxiesAsync([.. instances.Select(instance => instance.Url)]);
        var traffic = new Traffic(gateway);
        await traffic.ReachesAsync(instances);
        return traffic;
    }

    /// <summary>
    /// Waits until each instance has been called in every way from now on, and requires that no call failed.
    /// </summary>
    public async Task ReachesAsync(params InstanceProcess[] instances)
    {
        _reached.Clear();
        await Wait.UntilAsync("calls to every instance", 2 * Wait.Usual, () => !_failures.IsEmpty || instances.All(
            instance => _reached.ContainsKey(("HttpClient", instance.Url))
                && _reached.ContainsKey(("YARP", instance.Url)) && _reached.ContainsKey(("gRPC", instance.GrpcUrl))));
        Assert.Empty(_failures);
    }

    public async ValueTask DisposeAsync()
    {
        await _stop.CancelAsync();
        await _running;
        _stop.Dispose();
        await Gateway.DisposeAsync();
    }

    private async Task CallAsync(string way, Func<Task<string>> call)
    {
        while (!_stop.IsCancellationRequested && _failures.IsEmpty)
        {
            try
            {
                _reached[(way, await call())] = true;
            }
            catch (Exception e)
            {
                _failures.Enqueue($"{way}: {e.Message}");
            }

            await Task.Delay(Pace);
        }
    }
}
