using System.Collections.Concurrent;
using Kvorum.Client;
using Microsoft.Extensions.Configuration;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Diagnostics.HealthChecks;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Options;
using Orleans.Storage;

namespace Kvorum.Orleans.Tests;

public sealed class StartupTests
{
    /// <summary>Ports of this test run on which nothing listens.</summary>
    private readonly string _down = $"http://127.0.0.1:{FreePorts.Block(1)}";

    [Theory]
    [InlineData("Clustering:ConnectionString", "", "KvorumClusteringOptions: ClientOptions, Client")]
    [InlineData("Clustering:ConnectionString", "http://a b", "Orleans:Clustering:ConnectionString")]
    [InlineData("Clustering:ServiceKey", "typo", "Orleans:Clustering:ServiceKey.*'typo'")]
    [InlineData("Clustering:KeyPrefix", "shop", "KvorumClusteringOptions: KeyPrefix")]
    [InlineData("Reminders:ConnectionName", "typo", "ConnectionStrings:typo")]
    [InlineData("Reminders:StartTimeout", "00:00:00", "KvorumReminderTableOptions: StartTimeout")]
    [InlineData("GrainStorage:p:RequestBytesMax", "0", "KvorumStorageOptions 'p': RequestBytesMax")]
    [InlineData("GrainStorage:p:DeleteStateOnClear", "yes", "Orleans:GrainStorage:p:DeleteStateOnClear")]
    [InlineData("GrainStorage:p:SerializerKey", "typo", "Orleans:GrainStorage:p:SerializerKey")]
    public async Task A_wrong_setting_fails_startup_with_its_name(string setting, string value, string expected)
    {
        var failure = await Assert.ThrowsAnyAsync<Exception>(async () =>
        {
            using var host = Configured((setting, value));
            await host.StartAsync().WaitAsync(Wait.Usual);
        });

        Assert.Matches(expected, failure.Message);
    }

    [Fact]
    public void Configuration_sets_every_option()
    {
        using var host = Configured(
            ("GrainStorage:p:KeyPrefix", "shop/"), ("GrainStorage:p:StartTimeout", "00:00:07"),
            ("GrainStorage:p:DeleteStateOnClear", "true"), ("GrainStorage:p:InitStage", "9000"),
            ("GrainStorage:p:RequestBytesMax", "4096"), ("GrainStorage:p:SerializerKey", "raw"));

        var options = host.Get<IOptionsMonitor<KvorumStorageOptions>>().Get("p");

        Assert.Equal(
            ("shop/", TimeSpan.FromSeconds(7), true, 9000, 4096),
            (options.KeyPrefix, options.StartTimeout, options.DeleteStateOnClear, options.InitStage,
                options.RequestBytesMax));
        Assert.IsType<RawSerializer>(options.GrainStorageSerializer);
        Assert.Same(host.Services.GetRequiredKeyedService<KvorumClient>("kv"), options.Client);
        Assert.Equal([new Uri(_down)], host.Get<IOptions<KvorumReminderTableOptions>>().Value.ClientOptions?.Endpoints);
    }

    [Fact]
    public async Task Wrong_client_options_fail_startup_with_their_name()
    {
        var failure = await Assert.ThrowsAsync<OrleansConfigurationException>(async () =>
        {
            using var host = Hosts.Silo(silo =>
                silo.UseKvorumClustering(options => options.ClientOptions = new() { Endpoints = [] }));
            await host.StartAsync();
        });

        Assert.Contains("ClientOptions.Endpoints", failure.Message, StringComparison.Ordinal);
    }

    [Fact]
    public async Task Startup_gives_up_after_the_start_timeout()
    {
        using var host = Hosts.Silo(silo => silo.UseKvorumClustering(options =>
        {
            options.ClientOptions = Hosts.OptionsFor(_down) with { Timeout = TimeSpan.FromMilliseconds(50) };
            options.StartTimeout = TimeSpan.FromMilliseconds(1);
        }));

        var failure = await Assert.ThrowsAsync<KvorumProviderException>(
            () => host.Get<IMembershipTable>().InitializeMembershipTableAsync(true));

        Assert.Contains("StartTimeout", failure.Message, StringComparison.Ordinal);
    }

    [Fact]
    [Trait("Campaign", "sample")]
    public async Task A_silo_is_unhealthy_and_waits_until_Kvorum_starts()
    {
        using var cluster = new Cluster(1, dataDirOf: null, []);
        var log = new EventLog();
        var client = Hosts.OptionsFor(cluster.Nodes[0].ClientUrl) with { Timeout = TimeSpan.FromSeconds(2) };
        using var host = Hosts.Silo(
            silo => silo.UseKvorumClustering().AddKvorumGrainStorageAsDefault().UseKvorumReminderService(),
            builder => builder.Services.AddSingleton<ILoggerProvider>(log).AddKvorumClient(client)
                .AddHealthChecks().AddKvorum());
        var health = host.Get<HealthCheckService>();

        var start = host.StartAsync();
        Assert.Equal(HealthStatus.Unhealthy, (await health.CheckHealthAsync()).Status);
        await Wait.UntilAsync("the warning", Wait.Usual, () => log.Ids.Contains(4600));
        Assert.False(start.IsCompleted);
        cluster.Nodes[0].Start();

        await start.WaitAsync(2 * Wait.Usual);
        await Wait.UntilAsync(
            "health", Wait.Usual, async () => (await health.CheckHealthAsync()).Status is HealthStatus.Healthy);
        await host.StopAsync();
    }

    [Fact]
    [Trait("Campaign", "sample")]
    public async Task A_role_for_the_prefix_is_enough_and_other_logins_fail_at_once()
    {
        using var cluster = Cluster.Start(1);
        var anonymous = Hosts.OptionsFor(cluster.Nodes[0].ClientUrl);
        using var admin = new KvorumClient(anonymous);
        foreach (var name in new[] { "root", "silo" })
        {
            await admin.Auth.AddRoleAsync(name);
            await admin.Auth.AddUserAsync(name, "a long password");
            await admin.Auth.GrantRoleAsync(name, name);
        }

        await admin.Auth.GrantPermissionAsync("silo", PermissionType.ReadWrite, KeyRange.Prefix("orleans/"));
        await admin.Auth.EnableAsync();
        var login = anonymous with { User = "silo", Password = "a long password" };
        using var host = Hosts.Silo(silo => silo
            .UseKvorumClustering(options => options.ClientOptions = login with { Password = "wrong" })
            .UseKvorumReminderService(options => options.ClientOptions = login));

        await host.Get<IReminderTable>().StartAsync(CancellationToken.None);
        Assert.Empty((await host.Get<IReminderTable>().ReadRows(0, 0)).Reminders);
        var failure = await Assert.ThrowsAsync<OrleansConfigurationException>(
            () => host.Get<IMembershipTable>().InitializeMembershipTableAsync(true));
        Assert.Contains("Password", failure.Message, StringComparison.Ordinal);
    }

    /// <summary>Each provider names its cluster in another way.</summary>
    private IHost Configured(params (string Setting, string Value)[] changes) => Hosts.Silo(_ => { }, builder =>
    {
        builder.Services.AddKeyedSingleton("kv", (_, _) => new KvorumClient(_down));
        builder.Services.AddKeyedSingleton<IGrainStorageSerializer, RawSerializer>("raw");
        builder.Configuration.AddInMemoryCollection([new("ConnectionStrings:named", _down)]);
        (string, string)[] settings =
        [
            ("Clustering:ProviderType", "Kvorum"), ("Clustering:ConnectionString", _down),
            ("Reminders:ProviderType", "Kvorum"), ("Reminders:ConnectionName", "named"),
            ("GrainStorage:p:ProviderType", "Kvorum"), ("GrainStorage:p:ServiceKey", "kv"), .. changes,
        ];
        foreach (var (setting, value) in settings)
        {
            builder.Configuration[$"Orleans:{setting}"] = value;
        }
    });

    private sealed class EventLog : ILoggerProvider, ILogger
    {
        public ConcurrentBag<int> Ids { get; } = [];

        public ILogger CreateLogger(string categoryName) => this;

        public bool IsEnabled(LogLevel logLevel) => logLevel >= LogLevel.Warning;

        public IDisposable? BeginScope<TState>(TState state)
            where TState : notnull => null;

        public void Log<TState>(
            LogLevel logLevel, EventId eventId, TState state, Exception? exception,
            Func<TState, Exception?, string> formatter) => Ids.Add(eventId.Id);

        public void Dispose()
        {
        }
    }
}
