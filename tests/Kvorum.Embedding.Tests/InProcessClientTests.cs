using System.Security.Cryptography;
using Kvorum.Client;
using Kvorum.Embedding.Tests.Running;
using Kvorum.Server;
using Kvorum.Testing;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Hosting;
using Microsoft.AspNetCore.Http;
using Microsoft.Extensions.Caching.Distributed;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.DependencyInjection.Extensions;
using Microsoft.Extensions.Hosting;

namespace Kvorum.Embedding.Tests;

/// <summary>The <see cref="KvorumClient"/> that AddKvorum registers.</summary>
public sealed class InProcessClientTests
{
    private static readonly ReadOptions Brief = new() { Timeout = TimeSpan.FromMilliseconds(300) };

    private static CancellationToken Cancel => Until.Cancel;

    [Fact]
    public async Task Followers_share_a_dictionary_and_a_lock_until_the_quorum_is_lost()
    {
        await using var programs = new ProgramSet(3);
        await programs.StartAllAsync();
        var leader = await programs.LeaderAsync();
        int[] followers = [.. programs.Running.Where(program => program != leader)];
        var (first, second) = (programs.Client(followers[0]), programs.Client(followers[1]));
        await using var written = await DistributedDictionary<int>.OpenAsync(first, "stock", cancellationToken: Cancel);
        await using var seen = await DistributedDictionary<int>.OpenAsync(second, "stock", cancellationToken: Cancel);

        await written.SetAsync("tea", 7, cancellationToken: Cancel);
        await Until.TrueAsync("the change arrives", () => seen.TryGetValue("tea", out var count) && count == 7);
        await using var held = await new DistributedLock(first, "job", TimeSpan.FromSeconds(3)).AcquireAsync(Cancel);
        Assert.Null(await new DistributedLock(second, "job").TryAcquireAsync(TimeSpan.Zero, Cancel));

        await programs.StopAsync(leader);
        await programs.StopAsync(followers[1]);
        await Until.TrueAsync("the holder is told", () => held.Lost.IsCancellationRequested);
        await Assert.ThrowsAsync<KvorumUnavailableException>(
            () => first.GetAsync("stock/tea", Brief, Cancel));

        await programs.StartAsync(leader);
        await programs.App(followers[0]).Services.WaitForKvorumAsync(Cancel);
        Assert.Equal("7", (await first.GetAsync("stock/tea", cancellationToken: Cancel))?.Text);
    }

    [Fact]
    public async Task Settings_keys_and_the_cache_work_before_and_while_the_host_starts()
    {
        await using var programs = new ProgramSet(1);
        var builder = ProgramSet.NewBuilder();
        builder.Services.AddDataProtection().PersistKeysToKvorum();
        builder.Services.AddKvorumCache();
        builder.AddKvorum(options => programs.Configure(1, options));
        var app = builder.Build();
        var client = app.Services.GetRequiredService<KvorumClient>();

        await client.PutAsync("shop/colour", "red", new() { Timeout = Until.Patience }, Cancel);
        builder.Configuration.AddKvorum(app.Services.GetKvorumClientOptions(), "shop");
        Assert.Equal("red", app.Configuration["colour"]);
        await programs.StartAsync(1, app);

        Assert.Equal(1, await client.CountAsync(KeyRange.Prefix(KvorumDataProtection.DefaultName), Cancel));
        var cache = app.Services.GetRequiredService<IDistributedCache>();
        await cache.SetStringAsync("page", "cached", Cancel);
        Assert.Equal("cached", await cache.GetStringAsync("page", Cancel));
        await client.PutAsync("shop/colour", "blue", cancellationToken: Cancel);
        await Until.TrueAsync("the setting changes", () => app.Configuration["colour"] == "blue");
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task A_value_that_comes_back_changed_is_refused_unless_the_option_allows_it(bool allows)
    {
        await using var programs = new ProgramSet(1);
        await programs.StartAsync(1, allows ? options => options.RefusesChangedValues = false : null);
        var wallet = new Wallet().Deposit(1250);
        Func<Task>[] writes =
        [
            () => programs.Kvorum(1).PutJsonAsync("a", wallet, Cancel),
            () => programs.Kvorum(1).TryPutJsonAsync("b", wallet, expectedRevision: 0, Cancel),
            () => new DistributedList<Wallet>(programs.Client(1), "c").AppendAsync(wallet, Cancel),
        ];

        foreach (var write in writes)
        {
            var error = await Record.ExceptionAsync(write);
            Assert.Equal(allows ? null : typeof(ArgumentException), error?.GetType());
        }

        Assert.Equal(allows, await programs.Kvorum(1).GetTextAsync("a", Cancel) is not null);
    }

    [Fact]
    public async Task A_node_that_cannot_start_says_why_to_its_client_and_to_the_host()
    {
        var builder = ProgramSet.NewBuilder();
        builder.AddKvorum(options => options.HeartbeatInterval = TimeSpan.Zero);
        await using var app = builder.Build();

        await Assert.ThrowsAsync<Microsoft.Extensions.Options.OptionsValidationException>(
            () => app.Services.WaitForKvorumAsync(Cancel));
        var error = await Assert.ThrowsAsync<KvorumUnavailableException>(() => app.Services
            .GetRequiredService<KvorumClient>().GetAsync("a", new() { Timeout = TimeSpan.FromSeconds(2) }, Cancel));

        Assert.Contains("The embedded node: ", error.Message, StringComparison.Ordinal);
        Assert.Contains("KvorumOptions.HeartbeatInterval", error.Message, StringComparison.Ordinal);
        Assert.DoesNotContain(".invalid", error.Message, StringComparison.Ordinal);
    }

    [Fact]
    public async Task A_node_that_cannot_start_ends_an_injection_and_the_calls_that_wait()
    {
        var builder = ProgramSet.NewBuilder();
        builder.AddKvorum(options => options.HeartbeatInterval = TimeSpan.Zero);
        builder.Services.AddKvorumDictionary<int>("stock");
        await using var app = builder.Build();
        var client = app.Services.GetRequiredService<KvorumClient>();

        Task[] waits =
        [
            Task.Run(app.Services.GetRequiredService<DistributedDictionary<int>>, Cancel),
            new DistributedQueue<int>(client, "jobs").DequeueAsync(Cancel),
            new DistributedLock(client, "job").AcquireAsync(Cancel),
        ];

        foreach (var wait in waits)
        {
            var error = await Assert.ThrowsAsync<KvorumUnavailableException>(
                () => wait.WaitAsync(Until.Patience, Cancel));
            Assert.Contains("KvorumOptions.HeartbeatInterval", error.Message, StringComparison.Ordinal);
        }
    }

    [Fact]
    public async Task Watches_outlast_the_hosted_services_and_a_singleton_releases_its_lock_when_disposed()
    {
        await using var programs = new ProgramSet(3);
        await programs.StartAsync(2);
        await programs.StartAsync(3);
        var builder = ProgramSet.NewBuilder();
        builder.Services.AddSingleton<Holder>().AddHostedService(services => services.GetRequiredService<Holder>());
        builder.AddKvorum(options => programs.Configure(1, options));
        await programs.StartAsync(1, builder.Build());
        var holder = programs.App(1).Services.GetRequiredService<Holder>();
        var rival = new DistributedLock(programs.Client(2), "job");
        Assert.Null(await rival.TryAcquireAsync(TimeSpan.Zero, Cancel));

        await programs.StopAsync(1);

        Assert.True(holder.SawLastChange);
        await programs.LeaderAsync();
        await using var next = await rival.TryAcquireAsync(TimeSpan.Zero, Cancel);
        Assert.NotNull(next);
    }

    [Fact]
    public async Task The_largest_value_passes_whatever_the_applications_middleware_and_limits()
    {
        await using var programs = new ProgramSet(1);
        var builder = ProgramSet.NewBuilder();
        builder.WebHost.ConfigureKestrel(kestrel => kestrel.Limits.MaxRequestBodySize = 10);
        builder.AddKvorum(options =>
        {
            programs.Configure(1, options);
            (options.RequestBytesMax, options.RequestTimeout) = (32 << 20, Until.Patience);
        });
        var app = builder.Build();
        app.Run(http => Results.StatusCode(418).ExecuteAsync(http));
        await programs.StartAsync(1, app);
        using var client = new KvorumClient(app.Services.GetKvorumClientOptions() with { Timeout = Until.Patience });
        var value = RandomNumberGenerator.GetBytes((32 << 20) - 100);

        await client.PutAsync("large", value, cancellationToken: Cancel);

        var stored = await client.GetAsync("large", cancellationToken: Cancel);
        Assert.True(stored?.Value.Span.SequenceEqual(value));
        Assert.Empty(await client.ListAlarmsAsync(cancellationToken: Cancel));
        Assert.Equal("p1", Assert.Single(await client.ListMembersAsync(cancellationToken: Cancel)).Name);
    }

    [Fact]
    public async Task It_is_root_unless_it_names_a_user_and_no_network_caller_can_pass_for_it()
    {
        await using var programs = new ProgramSet(1);
        var audit = Path.Combine(programs.DataPath, "audit.log");
        var app = await programs.StartAsync(
            1, options => options.Auth = new() { IsRequired = true, BcryptCost = 4, AuditLogPath = audit });
        await app.Services.WaitForKvorumAsync(Cancel);
        var (own, options) = (programs.Client(1), app.Services.GetKvorumClientOptions());
        await own.Auth.AddUserAsync("root", "secret", Cancel);
        await own.Auth.GrantRoleAsync("root", "root", Cancel);
        await own.Auth.EnableAsync(Cancel);
        await own.Auth.AddUserAsync("guest", "guest", Cancel);

        await own.PutAsync("colour", "red", cancellationToken: Cancel);

        using var guest = new KvorumClient(options with { User = "guest", Password = "guest" });
        var denied = await Assert.ThrowsAsync<KvorumRefusedException>(() => guest.GetAsync("colour", Cancel));
        Assert.Equal("PermissionDenied", denied.Reason);
        using var http = new HttpClient { DefaultRequestHeaders = { Host = options.Endpoints[0].Host } };
        using var outside = await http.GetAsync(new Uri($"{app.Urls.First()}/kvorum/v1/kv/colour"), Cancel);
        Assert.Equal(401, (int)outside.StatusCode);
        await programs.StopAsync(1);
        Assert.Contains("root (embedded)", await File.ReadAllTextAsync(audit, Cancel), StringComparison.Ordinal);
    }

    [Fact]
    public async Task A_users_quota_applies_to_mapped_routes_and_not_to_the_application()
    {
        await using var programs = new ProgramSet(1);
        var app = await programs.StartAsync(1, options => options.Auth = new() { BcryptCost = 4 });
        await app.Services.WaitForKvorumAsync(Cancel);
        var own = programs.Client(1);
        await own.Auth.AddUserAsync("root", "secret", Cancel);
        await own.Auth.GrantRoleAsync("root", "root", Cancel);
        await own.Auth.EnableAsync(Cancel);
        await own.Auth.AddUserAsync("guest", "guest", Cancel);
        var quota = new Kv.SetQuota(new Kv.UserQuota("") { RequestsPerSecondMax = 0 });
        await programs.Kvorum(1).ProposeAsync(quota, TimeSpan.FromMinutes(1), Cancel);

        using var http = new HttpClient();
        http.DefaultRequestHeaders.Authorization = new("Basic", Convert.ToBase64String("guest:guest"u8));
        using var refused = await http.GetAsync(new Uri($"{app.Urls.First()}/kvorum/v1/leader"), Cancel);
        Assert.Equal(429, (int)refused.StatusCode);
        Assert.Contains("0 of 0 requests", await refused.Content.ReadAsStringAsync(Cancel), StringComparison.Ordinal);
        Assert.Null(await own.GetAsync("colour", cancellationToken: Cancel));
    }

    [Theory]
    [InlineData(true, "before")]
    [InlineData(true, "after")]
    [InlineData(true, "TryAdd after")]
    [InlineData(true, "none")]
    [InlineData(false, "before")]
    [InlineData(false, "after")]
    [InlineData(false, "TryAdd after")]
    [InlineData(false, "none")]
    public async Task The_applications_own_client_wins(bool isWeb, string own)
    {
        await using var other = await KvorumTestCluster.StartAsync(nodes: 1, cancellationToken: Cancel);
        await other.Nodes[0].Kvorum.PutTextAsync("where", "other", Cancel);
        await using var programs = new ProgramSet(1);
        var url = other.Nodes[0].ClientUrl.ToString();
        IHostApplicationBuilder builder = isWeb ? ProgramSet.NewBuilder() : Host.CreateEmptyApplicationBuilder(null);
        _ = own == "before" ? builder.Services.AddKvorumClient(url) : null;
        builder.AddKvorum(options => programs.Configure(1, options));
        _ = own == "after" ? builder.Services.AddKvorumClient(url) : null;
        if (own == "TryAdd after")
        {
            builder.Services.TryAddSingleton(_ => new KvorumClient(url));
        }

        using var host = (builder as WebApplicationBuilder)?.Build() ?? ((HostApplicationBuilder)builder).Build();

        var found = await Assert.Single(host.Services.GetServices<KvorumClient>())
            .GetAsync("where", new() { Timeout = Until.Patience }, Cancel);
        Assert.Equal(own == "none" ? null : "other", found?.Text);
    }

    [Fact]
    public async Task A_named_node_has_a_keyed_client()
    {
        await using var programs = new ProgramSet(1);
        var builder = ProgramSet.NewBuilder();
        builder.AddKvorum("orders", options => programs.Configure(1, options));
        await programs.StartAsync(1, builder.Build());
        var services = programs.App(1).Services;

        await services.GetRequiredKeyedService<KvorumClient>("orders").PutAsync("a", "b", cancellationToken: Cancel);

        Assert.Null(services.GetService<KvorumClient>());
        Assert.Equal(
            "b", await services.GetRequiredKeyedService<Node.IKvorum>("orders").GetTextAsync("a", Cancel));
    }

    [Fact]
    public async Task A_test_nodes_client_and_its_watch_survive_a_crash()
    {
        await using var cluster = await KvorumTestCluster.StartAsync(nodes: 1, cancellationToken: Cancel);
        var node = cluster.Nodes[0];
        using var client = new KvorumClient(node.ClientOptions);
        await using var stock = await DistributedDictionary<int>.OpenAsync(client, "stock", cancellationToken: Cancel);

        await cluster.KillAsync(node);
        await Assert.ThrowsAsync<KvorumUnavailableException>(() => client.CountAsync(
            KeyRange.Prefix("stock"), Brief, Cancel));
        await cluster.StartAsync(node, Cancel);
        await node.Kvorum.PutTextAsync("stock/tea", "7", Cancel);

        await Until.TrueAsync("the change arrives", () => stock.ContainsKey("tea"));
    }

    /// <summary>Takes a lock at the start that would outlive the test, and needs a watch while it stops.</summary>
    private sealed class Holder(KvorumClient client) : IHostedService, IAsyncDisposable
    {
        private HeldLock? _held;

        public bool SawLastChange { get; private set; }

        public async Task StartAsync(CancellationToken cancellationToken)
        {
            await Until.TrueAsync("the cluster serves", async () =>
            {
                try
                {
                    return await client.GetAsync("last", cancellationToken) is null;
                }
                catch (KvorumUnavailableException)
                {
                    return false;
                }
            });
            _held = await new DistributedLock(client, "job", TimeSpan.FromHours(1)).AcquireAsync(cancellationToken);
        }

        public async Task StopAsync(CancellationToken cancellationToken)
        {
            await using var seen = await DistributedDictionary<int>.OpenAsync(client, "end", cancellationToken);
            await client.PutAsync("end/last", "1", cancellationToken);
            await Until.TrueAsync("the watch delivers", () => seen.ContainsKey("last"));
            SawLastChange = true;
        }

        public ValueTask DisposeAsync() => _held?.DisposeAsync() ?? default;
    }

    private sealed class Wallet
    {
        private long _cents;

        public string? Owner { get; set; }

        public decimal Balance => _cents / 100m;

        public Wallet Deposit(long cents)
        {
            _cents += cents;
            return this;
        }
    }
}
