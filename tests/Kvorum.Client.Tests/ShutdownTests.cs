using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;

namespace Kvorum.Client.Tests;

/// <summary>What the disposal of a host's client gives up, depending on whether the host's stop timed out.</summary>
[Collection(ClusterCollection.Name)]
public sealed class ShutdownTests(ClusterFixture nodes)
{
    private static readonly TimeSpan Hour = TimeSpan.FromHours(1);

    private readonly string _name = $"shutdown-{Guid.NewGuid():N}";
    private readonly KvorumClient _other = nodes.Client;

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task Only_held_locks_are_left_to_expire(bool isLate)
    {
        using var host = await StartAsync();
        var client = host.Services.GetRequiredService<KvorumClient>();
        await using var held = await new DistributedLock(client, _name, Hour).AcquireAsync();
        await using var released = await new DistributedLock(client, $"{_name}-released", Hour).AcquireAsync();
        await using var handle = await new KvorumDistributedLock(_name, client, own => own.Expiry(Hour)).AcquireAsync();
        await using var tied = await client.GrantLeaseAsync(Hour, new LeaseOptions { EndsWithClient = true });
        var waiting = new DistributedLock(client, _name, Hour).AcquireAsync();
        await Wait.UntilAsync("the waiter", Wait.Usual, async () => await CountAsync("/") == 2);
        var isHandleHeld = new Transaction().If(handle.IsHeld);

        await host.StopAsync(new CancellationToken(isLate));
        await released.DisposeAsync();
        await client.DisposeAsync();

        Assert.True(held.Lost.IsCancellationRequested);
        Assert.Equal(1, await CountAsync("/"));
        Assert.True((await _other.CommitAsync(isHandleHeld)).Succeeded);
        Assert.Equal(0, await CountAsync("-released/"));
        Assert.Null(await _other.FindLeaseAsync(tied.Id));
        Assert.NotNull(await Record.ExceptionAsync(() => waiting));
    }

    [Theory]
    [InlineData(false, false)]
    [InlineData(true, false)]
    [InlineData(true, true)]
    public async Task An_item_that_outlasts_the_stop_uses_no_attempt(bool isLate, bool isQuotaFull)
    {
        using var host = await StartAsync();
        var queue = new DistributedQueue<int>(_other, _name) { AttemptsMax = 1 };
        await queue.EnqueueAsync(7);
        await _other.Quotas.SetPrefixAsync($"{_name}/", new PrefixLimits { Keys = isQuotaFull ? 1 : 2 });
        var taken = await host.Services.GetRequiredService<DistributedQueue<int>>().TakeAsync();
        taken.Lost.Register(() => _ = taken.DisposeAsync().AsTask());

        await host.StopAsync(new CancellationToken(isLate));
        await host.Services.GetRequiredService<KvorumClient>().DisposeAsync();

        Assert.False((await queue.TryDequeueAsync()).Found);
        await _other.RevokeLeaseAsync(taken.LeaseId);

        await using var again = await queue.TakeAsync().WaitAsync(Wait.Usual);
        Assert.Equal((7, 1), (again.Value, again.Attempt));
        await _other.Quotas.RemovePrefixAsync($"{_name}/");
    }

    [Fact]
    public async Task An_item_of_an_unregistered_queue_that_outlasts_the_stop_uses_no_attempt()
    {
        using var host = await StartAsync();
        var client = host.Services.GetRequiredService<KvorumClient>();
        var queue = new DistributedQueue<int>(_other, _name) { AttemptsMax = 1 };
        await queue.EnqueueAsync(7);
        await using var taken = await new DistributedQueue<int>(client, _name, Hour).TakeAsync();

        await host.StopAsync(new CancellationToken(canceled: true));
        await client.DisposeAsync();
        await _other.RevokeLeaseAsync(taken.LeaseId);

        await using var again = await queue.TakeAsync().WaitAsync(Wait.Usual);
        Assert.Equal((7, 1), (again.Value, again.Attempt));
    }

    [Fact]
    public async Task A_failure_still_counts_on_a_client_that_outlives_its_host()
    {
        using var host = await StartAsync();
        var queue = new DistributedQueue<int>(host.Services.GetRequiredService<KvorumClient>(), _name);
        await queue.EnqueueAsync(7);
        await host.StopAsync(new CancellationToken(canceled: true));

        await (await queue.TakeAsync()).DisposeAsync();

        await using var again = await queue.TakeAsync().WaitAsync(Wait.Usual);
        Assert.Equal(2, again.Attempt);
    }

    [Fact]
    public async Task Disposing_a_client_without_a_stop_uses_the_attempt()
    {
        using var host = await StartAsync();
        var queue = new DistributedQueue<int>(_other, _name);
        await queue.EnqueueAsync(7);
        await using var taken = await host.Services.GetRequiredService<DistributedQueue<int>>().TakeAsync();

        await host.Services.GetRequiredService<KvorumClient>().DisposeAsync();
        await _other.RevokeLeaseAsync(taken.LeaseId);

        await using var again = await queue.TakeAsync().WaitAsync(Wait.Usual);
        Assert.Equal(2, again.Attempt);
    }

    [Fact]
    public async Task Disposal_ends_the_shared_lease_of_a_lock_provider_that_only_waits()
    {
        var client = new KvorumClient(_other.Options with { DisposalWait = Wait.Usual });
        await using var held = await new KvorumDistributedLock(_name, _other, Shared).AcquireAsync();
        var waiting = new KvorumDistributedLock(_name, client, Shared).AcquireAsync().AsTask();
        await Wait.UntilAsync("the waiter", Wait.Usual, async () => await CountAsync("/lock/") == 2);

        await client.DisposeAsync();

        Assert.Equal(1, await CountAsync("/lock/"));
        Assert.NotNull(await Record.ExceptionAsync(() => waiting));

        void Shared(KvorumDistributedSynchronizationOptionsBuilder own) => own.Expiry(Hour).KeyPrefix($"{_name}/");
    }

    [Fact]
    public async Task Disposal_finishes_a_release_that_has_begun()
    {
        using var link = new FrozenLink(nodes.Cluster.Nodes[0].ClientUrl);
        var client = new KvorumClient(_other.Options with { Endpoints = [link.Url], DisposalWait = Wait.Usual });
        var held = await new DistributedLock(client, _name, Hour).AcquireAsync();
        link.Freeze();
        var releasing = held.DisposeAsync().AsTask();
        await Wait.UntilAsync("the release", Wait.Usual, () => held.Lost.IsCancellationRequested);

        var disposing = client.DisposeAsync().AsTask();
        link.Thaw();
        await Task.WhenAll(releasing, disposing);

        Assert.Equal(0, await CountAsync("/"));
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task A_late_stop_waits_until_the_release_or_for_a_second(bool releases)
    {
        var clock = new TestClock();
        using var host = await StartAsync(clock);
        var client = host.Services.GetRequiredService<KvorumClient>();
        await using var held = await new DistributedLock(client, _name, Hour).AcquireAsync();

        var stopping = host.StopAsync(new CancellationToken(canceled: true));
        await Wait.UntilAsync("the wait", Wait.Usual, () => clock.TimestampReads > 2);
        Assert.False(stopping.IsCompleted);
        var releasing = releases ? held.DisposeAsync().AsTask() : Task.CompletedTask;
        clock.Advance(TimeSpan.FromSeconds(releases ? 0 : 1));
        await stopping.WaitAsync(Wait.Usual);
        await host.StopAsync(new CancellationToken(canceled: true)).WaitAsync(Wait.Usual);
        await client.DisposeAsync();
        await releasing;

        Assert.Equal(releases ? 0 : 1, await CountAsync("/"));
    }

    [Fact]
    public async Task A_late_stop_does_not_wait_for_leases_that_protect_no_work()
    {
        using var host = await StartAsync(new TestClock()); // On this clock, the second never ends.
        var client = host.Services.GetRequiredService<KvorumClient>();
        await using var tied = await client.GrantLeaseAsync(Hour, new LeaseOptions { EndsWithClient = true });
        var handle = await new KvorumDistributedLock(_name, client, own => own.Expiry(Hour)).AcquireAsync();
        Assert.True(client.HoldsLocks);
        await handle.DisposeAsync();

        await host.StopAsync(new CancellationToken(canceled: true)).WaitAsync(Wait.Usual);

        Assert.False(client.HoldsLocks);
    }

    [Fact]
    public async Task A_container_with_a_dictionary_can_be_disposed_synchronously()
    {
        var services = new ServiceCollection().AddSingleton(_other).AddKvorumDictionary<int>(_name)
            .BuildServiceProvider();
        await using var changes = services.GetRequiredService<DistributedDictionary<int>>().Changes()
            .GetAsyncEnumerator();
        var next = changes.MoveNextAsync().AsTask();

        services.Dispose();

        Assert.False(await next.WaitAsync(Wait.Usual));
    }

    private Task<long> CountAsync(string suffix) => _other.CountAsync(KeyRange.Prefix(_name + suffix));

    private async Task<IHost> StartAsync(TestClock? clock = null)
    {
        var builder = Host.CreateEmptyApplicationBuilder(settings: null);
        builder.Services.AddKvorumClient(_other.Options with { DisposalWait = Wait.Usual })
            .AddKvorumQueue<int>(_name, ttl: Hour);
        if (clock is not null)
        {
            builder.Services.AddSingleton(new ReleaseWait(clock));
        }

        var host = builder.Build();
        await host.StartAsync();
        return host;
    }
}
