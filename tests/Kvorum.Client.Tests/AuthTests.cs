using Microsoft.Extensions.Caching.Distributed;
using Microsoft.Extensions.Configuration;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Diagnostics.HealthChecks;
using Microsoft.Extensions.Hosting;

namespace Kvorum.Client.Tests;

/// <summary>A user with access to one prefix, on a real node.</summary>
[Trait("Campaign", "sample")]
public sealed class AuthTests : IAsyncLifetime
{
    private static readonly KeyRange Shop = KeyRange.Prefix("shop/");

    private readonly Cluster _cluster = Cluster.Start(1, environment: null, "--bcrypt-cost", "4");
    private readonly KvorumClient _root;
    private readonly KvorumClient _alice;

    public AuthTests() => (_root, _alice) = (Connect("root"), Connect("alice"));

    [Fact]
    public async Task Watches_and_locks_survive_new_tokens_and_end_with_their_permission()
    {
        using var limit = new CancellationTokenSource(4 * Wait.Usual);
        await using var held = await new DistributedLock(_alice, "shop/lock").AcquireAsync();
        await using var copy = await DistributedDictionary<int>.OpenAsync(_alice, "shop/stock");
        await using var watch = _alice.Watch(KeyRange.Of("shop/stock/tea"), new WatchOptions { FromRevision = 1 })
            .GetAsyncEnumerator(limit.Token);
        var waiter = new DistributedLock(_alice, "shop/lock").AcquireAsync(limit.Token);
        Func<Task>[] changes =
        [
            () => Task.CompletedTask,
            () => _root.Auth.EnableAsync(),
            () => _root.Auth.ChangePasswordAsync("alice", "pässword"), // Revokes her token.
            () => _root.Auth.DisableAsync(),
            () => _root.Auth.EnableAsync(),
        ];
        foreach (var (i, change) in changes.Index())
        {
            await change();
            Assert.NotNull(await _alice.RenewLeaseAsync(held.LeaseId));
            await held.PutAsync("shop/stock/tea", $"{i}");
            Assert.True(await watch.MoveNextAsync());
            Assert.Equal($"{i}", Assert.Single(watch.Current.Changes).Current.Text);
            await Wait.UntilAsync("the copy", Wait.Usual, () => copy.GetValueOrDefault("tea", -1) == i);
        }

        await held.DisposeAsync();
        await using var next = await waiter;
        await _root.Auth.RevokePermissionAsync("shop", Shop);
        await AssertDeniedAsync(async () => await watch.MoveNextAsync());
        await Wait.UntilAsync("a stale copy", Wait.Usual, () => !copy.IsCurrent);

        await _root.PutAsync("shop/stock/tea", "9");
        await _root.Auth.GrantPermissionAsync("shop", PermissionType.Read, Shop);
        await Wait.UntilAsync("a current copy", Wait.Usual, () => copy["tea"] == 9);
    }

    [Fact]
    public async Task One_prefix_suffices_for_everything_under_it()
    {
        await _root.Auth.EnableAsync();
        await AssertDeniedAsync(() => _alice.PutAsync("other", "1"));
        await AssertDeniedAsync(() => _alice.SaveSnapshotAsync(Stream.Null));

        Assert.Equal([new(PermissionType.ReadWrite, Shop)], await _alice.Auth.GetPermissionsAsync("shop"));
        Assert.Equal(1, await new DistributedCounter(_alice, "shop/count").AddAsync());
        Assert.True(await new DistributedSet<int>(_alice, "shop/set").AddAsync(1));
        var list = new DistributedList<int>(_alice, "shop/list");
        await list.AppendAsync(2);
        Assert.Single(await list.ReadAsync());
        var queue = new DistributedQueue<int>(_alice, "shop/queue");
        await queue.EnqueueAsync([3, 4]);
        await using var taken = await queue.TakeAsync();
        Assert.Equal(4, await queue.DequeueAsync());
        var election = new LeaderElection(_alice, "shop/leader");
        await using var leadership = await election.CampaignAsync("me");
        Assert.Equal("me", (await election.LeaderAsync())?.Text);

        await using var services = new ServiceCollection().AddLogging().AddKvorumClient(_alice.Options)
            .AddKvorumCache("shop/cache").AddHealthChecks().AddKvorum().Services.BuildServiceProvider();
        var cache = services.GetRequiredService<IDistributedCache>();
        await cache.SetStringAsync("k", "v");
        Assert.Equal("v", await cache.GetStringAsync("k"));
        var health = await services.GetRequiredService<HealthCheckService>().CheckHealthAsync();
        Assert.Equal(HealthStatus.Healthy, health.Status);
        using var settings = new ConfigurationManager();
        settings.AddKvorum(_alice.Options, "shop");
        Assert.Equal("1", settings["count"]);
        Assert.True(await _root.SaveSnapshotAsync(Stream.Null) > 1);
    }

    [Fact]
    public async Task A_candidate_that_may_not_describe_itself_is_elected_all_the_same()
    {
        await _root.Auth.EnableAsync();

        await using var leadership = await new LeaderElection(_alice, "shop").CampaignAsync("host-7");

        Assert.Equal("host-7", Assert.Single((await _root.ListAsync(KeyRange.Prefix("shop"))).Items).Text);
    }

    [Fact]
    public async Task A_leader_service_without_access_stops_its_host_and_names_the_prefix()
    {
        await _root.Auth.GrantPermissionAsync("shop", PermissionType.Read, KeyRange.Prefix("leader-services/"));
        await _root.Auth.EnableAsync();
        foreach (var options in new[] { _alice.Options, _alice.Options with { User = null, Password = null } })
        {
            var builder = Host.CreateEmptyApplicationBuilder(settings: null);
            builder.Services.AddKvorumClient(options)
                .AddKvorumLeaderService("billing", (_, _) => throw new NotSupportedException());
            using var host = builder.Build();

            await host.StartAsync();
            var failure = await Assert.ThrowsAsync<InvalidOperationException>(
                () => host.WaitForShutdownAsync().WaitAsync(Wait.Usual));

            Assert.Matches("User.*'leader-services/billing/'", failure.Message);
        }
    }

    [Fact]
    public async Task A_leader_service_with_a_prefix_needs_no_other_permission()
    {
        await _root.Auth.EnableAsync();
        var elected = new TaskCompletionSource<Leadership>();
        var builder = Host.CreateEmptyApplicationBuilder(settings: null);
        Assert.Throws<ArgumentException>(() => builder.Services.AddKvorumLeaderService<Idle>("a", prefix: "shop"));
        builder.Services.AddKvorumClient(_alice.Options).AddKvorumLeaderService("billing", Create, prefix: "shop/");
        using var host = builder.Build();

        await host.StartAsync();

        var key = (await elected.Task.WaitAsync(Wait.Usual)).Key;
        Assert.StartsWith("shop/billing/", $"{key}", StringComparison.Ordinal);
        await host.StopAsync();

        Idle Create(IServiceProvider _, Leadership leadership)
        {
            elected.TrySetResult(leadership);
            return new Idle();
        }
    }

    [Fact]
    public async Task A_producer_without_read_permission_enqueues_in_a_transaction_and_in_order()
    {
        await _root.Auth.GrantPermissionAsync("shop", PermissionType.Write, KeyRange.Prefix("jobs/"));
        await _root.Auth.EnableAsync();
        var queue = new DistributedQueue<int>(_root, "jobs");
        await queue.EnqueueAsync(1);

        var step = await new DistributedQueue<int>(_alice, "jobs").EnqueueStepAsync(2);
        await _alice.CommitAsync(new Transaction().Then(Step.Put("shop/order", "paid"), step));

        Assert.Equal([1, 2], await OutboxTests.DrainAsync(queue));
    }

    [Fact]
    public async Task A_wrong_password_is_logged_once_where_no_call_throws()
    {
        await _root.Auth.EnableAsync();
        using var log = new RecordedLog();
        using var settings = new ConfigurationManager();

        settings.AddKvorum(_alice.Options with { Password = "wrong", Loggers = log }, "shop", optional: true);

        await Wait.UntilAsync("a retry", Wait.Usual, () => log.Lines.Count >= 3);
        Assert.Single(log.Lines, line => line.StartsWith("Error: ", StringComparison.Ordinal)
            && line.Contains("refused the login of user alice", StringComparison.Ordinal));
    }

    [Fact]
    public async Task A_put_with_a_time_to_live_needs_the_permission_for_its_key()
    {
        await _root.Auth.EnableAsync();
        var hour = new PutOptions { Ttl = TimeSpan.FromHours(1) };

        await _alice.PutAsync("shop/code", "1", hour);
        await AssertDeniedAsync(() => _alice.PutAsync("other/code", "1", hour));

        Assert.Equal((await _root.GetAsync("shop/code"))?.LeaseId, Assert.Single(await _root.ListLeasesAsync()));
    }

    public async ValueTask InitializeAsync()
    {
        await _cluster.LeaderAsync();
        await _root.Auth.AddUserAsync("root", "pässword");
        await _root.Auth.AddUserAsync("alice", "pässword");
        await _root.Auth.AddRoleAsync("shop");
        await _root.Auth.GrantPermissionAsync("shop", PermissionType.ReadWrite, Shop);
        await _root.Auth.GrantRoleAsync("alice", "shop");
    }

    public ValueTask DisposeAsync()
    {
        _root.Dispose();
        _alice.Dispose();
        _cluster.Dispose();
        return ValueTask.CompletedTask;
    }

    private static async Task AssertDeniedAsync(Func<Task> call) =>
        Assert.Equal("PermissionDenied", (await Assert.ThrowsAsync<KvorumRefusedException>(call)).Reason);

    private KvorumClient Connect(string user) => new(new KvorumClientOptions
    {
        Endpoints = [new Uri(_cluster.Nodes[0].ClientUrl)],
        Timeout = Wait.Usual,
        User = user,
        Password = "pässword",
    });

    private sealed class Idle : BackgroundService
    {
        protected override Task ExecuteAsync(CancellationToken stoppingToken) => Task.CompletedTask;
    }
}
