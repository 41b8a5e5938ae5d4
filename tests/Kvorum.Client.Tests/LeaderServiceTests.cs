using System.Collections.Concurrent;
using Microsoft.AspNetCore.DataProtection;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Diagnostics.HealthChecks;
using Microsoft.Extensions.Hosting;

namespace Kvorum.Client.Tests;

[Collection(ClusterCollection.Name)]
public sealed class LeaderServiceTests(ClusterFixture nodes)
{
    private static readonly TimeSpan Long = TimeSpan.FromHours(1);

    private readonly KvorumClient _client = nodes.Client;
    private readonly string _name = $"job-{Guid.NewGuid():N}";
    private readonly ConcurrentQueue<string> _events = [];

    [Fact]
    public async Task The_service_runs_on_one_instance_and_moves_after_it_has_stopped_there()
    {
        using var one = await StartAsync("one", nodes.Client.Options, Long);
        await EventsAreAsync("one starts");
        using var two = await StartAsync("two", nodes.Client.Options, Long);
        await CandidatesAsync(2);

        await one.StopAsync();
        await EventsAreAsync("one starts", "one stops", "two starts");

        await _client.DeleteAsync(Assert.Single(await CandidatesAsync(1)).Key);
        await EventsAreAsync("one starts", "one stops", "two starts", "two stops", "two starts");
        await two.StopAsync();
        await CandidatesAsync(0);
    }

    [Fact]
    public async Task A_service_that_outlasts_the_shutdown_timeout_keeps_its_leadership()
    {
        var release = new TaskCompletionSource();
        var builder = Host.CreateEmptyApplicationBuilder(settings: null);
        builder.Services.Configure<HostOptions>(options => options.ShutdownTimeout = TimeSpan.FromMilliseconds(50))
            .AddKvorumClient(nodes.Client.Options with { DisposalWait = Wait.Usual })
            .AddKvorumLeaderService(_name, (_, _) => new Scripted(_ => IgnoreStopAsync()), Long);
        using var host = builder.Build();
        await host.StartAsync();
        await EventsAreAsync("starts");

        await host.StopAsync();
        await host.Services.GetRequiredService<KvorumClient>().DisposeAsync();

        Assert.Equal(1, await _client.CountAsync(KeyRange.Prefix($"leader-services/{_name}/")));
        release.SetResult();

        Task IgnoreStopAsync()
        {
            _events.Enqueue("starts");
            return release.Task;
        }
    }

    [Fact]
    public async Task A_client_that_outlives_its_host_resigns_after_one_ttl()
    {
        var builder = Host.CreateEmptyApplicationBuilder(settings: null);
        builder.Services.Configure<HostOptions>(options => options.ShutdownTimeout = TimeSpan.FromMilliseconds(50))
            .AddKvorumClient(nodes.Client.Options)
            .AddKvorumLeaderService(_name, (_, _) => new SlowToStop(_events.Enqueue), Long);
        using var host = builder.Build();
        var clock = new TestClock { HoldsTimers = true };
        var service = host.Services.GetRequiredService<IHostedService>();
        service.GetType().GetProperty("ResignTime")!.SetValue(service, clock); // It is the internal LeaderService.
        await host.StartAsync();
        await EventsAreAsync("starts");

        await host.StopAsync();
        var endWait = await clock.NextTimerAsync(Long);
        Assert.Equal(1, await _client.CountAsync(KeyRange.Prefix($"leader-services/{_name}/")));

        endWait(); // The lease itself has an hour left, so only a resignation removes the key.
        await CandidatesAsync(0);
    }

    [Fact]
    public void The_applications_own_service_is_still_the_one_that_resolves()
    {
        using var services = new ServiceCollection().AddSingleton<IHostedService>(new SlowToStop(_events.Enqueue))
            .AddKvorumClient(nodes.Client.Options).BuildServiceProvider();

        Assert.IsType<SlowToStop>(services.GetRequiredService<IHostedService>());
    }

    [Fact]
    public async Task A_service_that_throws_resigns_and_stops_its_host()
    {
        var builder = Host.CreateEmptyApplicationBuilder(settings: null);
        builder.Services.AddKvorumClient(nodes.Client.Options)
            .AddKvorumLeaderService(_name, (_, leadership) => new FailingJob(leadership, $"{_name}/token"), Long);
        using var host = builder.Build();

        await host.StartAsync();
        var failure = await Assert.ThrowsAsync<InvalidOperationException>(
            () => host.WaitForShutdownAsync().WaitAsync(Wait.Usual));

        Assert.Equal("The job fails on purpose.", failure.Message);
        Assert.NotNull(await _client.GetAsync($"{_name}/token"));
        await CandidatesAsync(0);
    }

    [Fact]
    public async Task An_outage_or_a_failure_after_the_term_leads_to_a_new_term()
    {
        Func<Leadership, CancellationToken, Task>[] terms =
        [
            (_, _) => throw new KvorumUnavailableException("On purpose."),
            (_, _) => throw new KvorumOutcomeUnknownException("On purpose."),
            async (leadership, stop) =>
            {
                await _client.DeleteAsync(leadership.Key, cancellationToken: CancellationToken.None);
                await Task.Delay(Timeout.Infinite, stop).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
                throw new InvalidOperationException("On purpose.");
            },
        ];
        var builder = Host.CreateEmptyApplicationBuilder(settings: null);
        builder.Services.AddKvorumClient(nodes.Client.Options);
        foreach (var (i, term) in terms.Index())
        {
            var count = 0;
            builder.Services.AddKvorumLeaderService(
                $"{_name}-{i}",
                (_, leader) => count++ == 0 ? new Scripted(stop => term(leader, stop)) : new Job(_events.Enqueue),
                Long);
        }

        using var host = builder.Build();
        await host.StartAsync();

        await EventsAreAsync("starts", "starts", "starts");
        await host.StopAsync();
    }

    [Fact]
    public void Wrong_arguments_are_named()
    {
        var services = new ServiceCollection().AddKvorumLeaderService<Job>("a").AddKvorumLeaderService<Job>("a/b");

        Assert.Throws<ArgumentException>("name", () => services.AddKvorumLeaderService<Job>("a"));
        Assert.Throws<ArgumentOutOfRangeException>("ttl", () => services.AddKvorumLeaderService<Job>("c", -Long));
    }

    [Fact]
    [Trait("Campaign", "sample")]
    public async Task The_service_stops_on_an_instance_that_is_cut_off_and_then_moves()
    {
        using var link = new FrozenLink((await nodes.Cluster.LeaderAsync()).ClientUrl);
        var far = nodes.Client.Options with { Endpoints = [link.Url] };
        using var one = await StartAsync("one", far, TimeSpan.FromSeconds(3));
        await Wait.UntilAsync("the service", Wait.Usual, () => !_events.IsEmpty);

        link.Freeze();
        using var two = await StartAsync("two", nodes.Client.Options, Long);

        await Wait.UntilAsync("the move", Wait.Usual, () => _events.Contains("two starts"));
        Assert.Equal(["one starts", "one stops", "two starts"], _events.TakeLast(3));
        link.Thaw();
        await CandidatesAsync(2);
        await one.StopAsync();
        await two.StopAsync();
    }

    [Fact]
    [Trait("Campaign", "sample")]
    public async Task An_instance_starts_without_the_cluster_is_unhealthy_and_recovers()
    {
        using var link = new FrozenLink((await nodes.Cluster.LeaderAsync()).ClientUrl);
        link.Freeze();
        var far = nodes.Client.Options with { Endpoints = [link.Url], Timeout = TimeSpan.FromSeconds(1) };
        using var host = await StartAsync("one", far, TimeSpan.FromSeconds(10), services =>
            services.AddDataProtection().PersistKeysToKvorum(_name).Services.AddHealthChecks().AddKvorum());
        var health = host.Services.GetRequiredService<HealthCheckService>();
        Assert.Equal(HealthStatus.Unhealthy, (await health.CheckHealthAsync()).Status);
        Assert.Empty(_events);

        link.Thaw();

        await Wait.UntilAsync("the service", Wait.Usual, () => !_events.IsEmpty);
        await Wait.UntilAsync("health and a key ring", Wait.Usual, async () =>
            (await health.CheckHealthAsync()).Status is HealthStatus.Healthy
            && Record.Exception(() => host.Services.GetDataProtector("test").Protect("secret")) is null);
        await host.StopAsync();
    }

    private async Task<IHost> StartAsync(
        string instance, KvorumClientOptions client, TimeSpan ttl, Action<IServiceCollection>? more = null)
    {
        var builder = Host.CreateEmptyApplicationBuilder(settings: null);
        builder.Services.AddScoped<Action<string>>(_ => what => _events.Enqueue($"{instance} {what}"))
            .AddKvorumClient(client).AddKvorumLeaderService<Job>(_name, ttl);
        more?.Invoke(builder.Services);
        var host = builder.Build();
        await host.StartAsync();
        return host;
    }

    private async Task EventsAreAsync(params string[] expected)
    {
        await Wait.UntilAsync(expected[^1], Wait.Usual, () => _events.Count >= expected.Length);
        Assert.Equal(expected, _events);
    }

    private Task<IReadOnlyList<KeyValue>> CandidatesAsync(int count) =>
        Wait.ForAsync($"{count} candidates", Wait.Usual, async () =>
            (await _client.ListAsync(KeyRange.Prefix($"leader-services/{_name}/"))).Items is var found
                && found.Count == count ? found : null);

    private sealed class Job(Action<string> record) : BackgroundService
    {
        protected override async Task ExecuteAsync(CancellationToken stoppingToken)
        {
            record("starts");
            await Task.Delay(Timeout.Infinite, stoppingToken).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            record("stops");
        }
    }

    private sealed class Scripted(Func<CancellationToken, Task> run) : BackgroundService
    {
        protected override Task ExecuteAsync(CancellationToken stoppingToken) => run(stoppingToken);
    }

    /// <summary>Has no task that shows when its work ends, and waits in its stop until that times out.</summary>
    private sealed class SlowToStop(Action<string> record) : IHostedService
    {
        public Task StartAsync(CancellationToken cancellationToken)
        {
            record("starts");
            return Task.CompletedTask;
        }

        public Task StopAsync(CancellationToken cancellationToken) =>
            Task.WhenAny(Task.Delay(Timeout.Infinite, cancellationToken));
    }

    private sealed class FailingJob(Leadership leadership, string key) : BackgroundService
    {
        protected override async Task ExecuteAsync(CancellationToken stoppingToken)
        {
            await leadership.PutAsync(key, $"{leadership.Token}", cancellationToken: stoppingToken);
            throw new InvalidOperationException("The job fails on purpose.");
        }
    }
}
