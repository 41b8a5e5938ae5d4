using Microsoft.Extensions.Time.Testing;

namespace Kvorum.Client.Tests;

/// <summary>What a caller gives up is given up in the cluster too, and in the right order.</summary>
[Collection(ClusterCollection.Name)]
public sealed class AbandonedWorkTests(ClusterFixture nodes)
{
    private static readonly TimeSpan Hour = TimeSpan.FromHours(1);

    private readonly KvorumClient _client = nodes.Client;

    [Fact]
    public async Task A_leader_learns_of_its_resignation_before_its_successor_is_elected()
    {
        using var link = new FrozenLink(nodes.Cluster.Nodes[0].ClientUrl);
        using var client = Connect(link);
        var leader = await new LeaderElection(client, "abandoned/election", Hour).CampaignAsync("first");
        using var work = CancellationTokenSource.CreateLinkedTokenSource(leader.Lost);
        link.DropResponses();

        var resigning = leader.ResignAsync();

        await using var next = await new LeaderElection(_client, "abandoned/election").CampaignAsync("second")
            .WaitAsync(Wait.Usual);
        Assert.True(leader.Lost.IsCancellationRequested);
        link.Reset();
        await resigning;
        Assert.True(work.IsCancellationRequested);
    }

    [Fact]
    public async Task A_grant_that_is_cancelled_after_it_arrived_leaves_no_lease()
    {
        using var link = new FrozenLink(nodes.Cluster.Nodes[0].ClientUrl);
        using var client = Connect(link);
        using var cancel = new CancellationTokenSource();
        await client.GetAsync("k");
        var before = await _client.ListLeasesAsync();
        link.DropResponses();

        var granting = client.GrantLeaseAsync(Hour, cancellationToken: cancel.Token);
        await Wait.UntilAsync("the lease", Wait.Usual, HasNewLeaseAsync);
        await cancel.CancelAsync();
        await Assert.ThrowsAnyAsync<OperationCanceledException>(() => granting);
        link.Reset();

        await Wait.UntilAsync("its end", Wait.Usual, async () => !await HasNewLeaseAsync());

        async Task<bool> HasNewLeaseAsync() => (await _client.ListLeasesAsync()).Except(before).Any();
    }

    [Fact]
    public async Task Disposing_a_lock_whose_key_was_deleted_ends_its_lease()
    {
        var held = await new DistributedLock(_client, "abandoned/deleted", Hour).AcquireAsync();
        await _client.DeleteAsync(held.Key);
        await Wait.UntilAsync("the loss", Wait.Usual, () => held.Lost.IsCancellationRequested);

        await held.DisposeAsync();

        await Wait.UntilAsync("its end", Wait.Usual, async () => await _client.FindLeaseAsync(held.LeaseId) is null);
    }

    [Fact]
    public async Task A_waiter_that_is_cancelled_in_a_black_hole_returns_and_leaves_the_queue_later()
    {
        using var link = new FrozenLink(nodes.Cluster.Nodes[0].ClientUrl);
        using var client = new KvorumClient(OptionsFor(link) with { Timeout = Hour, PingInterval = Hour });
        await using var held = await new DistributedLock(_client, "abandoned/waiter", Hour).AcquireAsync();
        using var cancel = new CancellationTokenSource();
        var contender = new DistributedLock(client, "abandoned/waiter", Hour)
        {
            OnWaiting = _ =>
            {
                link.Freeze();
                cancel.CancelAfter(1);
            },
        };

        await Assert.ThrowsAnyAsync<OperationCanceledException>(
            () => contender.AcquireAsync(cancel.Token).WaitAsync(Wait.Usual));
        link.Reset();

        await Wait.UntilAsync("one key", Wait.Usual, async () =>
            await _client.CountAsync(KeyRange.Prefix("abandoned/waiter/")) == 1);
    }

    [Fact]
    public async Task A_wait_that_runs_out_in_a_black_hole_returns_and_leaves_the_queue_later()
    {
        using var link = new FrozenLink(nodes.Cluster.Nodes[0].ClientUrl);
        var clock = new FakeTimeProvider();
        using var client = new KvorumClient(OptionsFor(link) with { Time = clock });
        await using var held = await new DistributedLock(_client, "abandoned/timed", Hour).AcquireAsync();
        var queued = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
        var waiting = new DistributedLock(client, "abandoned/timed", Hour) { OnWaiting = _ => queued.SetResult() }
            .TryAcquireAsync(TimeSpan.FromSeconds(2));
        await queued.Task.WaitAsync(Wait.Usual);
        link.Freeze();

        clock.Advance(TimeSpan.FromMilliseconds(2_250));

        Assert.Null(await waiting.WaitAsync(Wait.Usual));
        link.Thaw();
        await Wait.UntilAsync("one key", Wait.Usual, async () =>
            await _client.CountAsync(KeyRange.Prefix("abandoned/timed/")) == 1);
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task Disposing_a_client_ends_its_waits_but_leaves_what_it_holds_to_expire(bool isAsync)
    {
        var name = $"abandoned/disposed-{isAsync}";
        using var link = new FrozenLink(nodes.Cluster.Nodes[0].ClientUrl);
        var client = Connect(link);
        await using var other = await new DistributedLock(_client, $"{name}/busy", Hour).AcquireAsync();
        var before = await _client.ListLeasesAsync();
        var queued = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
        var waiting = new DistributedLock(client, $"{name}/busy", Hour) { OnWaiting = _ => queued.SetResult() }
            .AcquireAsync();
        await queued.Task.WaitAsync(Wait.Usual);
        var queue = new DistributedQueue<int>(client, $"{name}/jobs", Hour);
        await queue.EnqueueAsync(1);
        await using var job = await queue.TakeAsync();
        await using var held = await new DistributedLock(client, $"{name}/lock", Hour).AcquireAsync();
        await using var handle = await new KvorumDistributedLock(
            name, client, own => own.Expiry(Hour).KeyPrefix($"{name}/shared/")).AcquireAsync();
        var shared = (await _client.ListAsync(KeyRange.Prefix($"{name}/shared/"))).Items[0].LeaseId;
        await using var tied = await client.GrantLeaseAsync(Hour, new LeaseOptions { EndsWithClient = true });
        await using var kept = await client.GrantLeaseAsync(Hour);
        var unrenewed = await client.GrantFixedLeaseAsync(Hour);
        var taking = queue.TakeAsync();
        CancellationToken[] losses = [job.Lost, held.Lost, handle.HandleLostToken, tied.Lost];
        link.Freeze();

        var disposing = isAsync ? client.DisposeAsync().AsTask() : Task.Run(client.Dispose);

        await Wait.UntilAsync("the losses", Wait.Usual, () => losses.All(lost => lost.IsCancellationRequested));
        link.Thaw();
        await disposing;
        long[] left = [kept.Id, unrenewed, job.LeaseId, held.LeaseId, shared];
        Assert.Equal(left.Order(), (await _client.ListLeasesAsync()).Except(before));
        Assert.False(kept.Lost.IsCancellationRequested);
        await Assert.ThrowsAnyAsync<OperationCanceledException>(() => waiting); // As in every release.
        Assert.True(await Record.ExceptionAsync(() => taking) is OperationCanceledException or ObjectDisposedException);
        await Assert.ThrowsAsync<ObjectDisposedException>(() => client.GrantLeaseAsync(Hour));
        await Task.WhenAll(left.Select(lease => _client.RevokeLeaseAsync(lease)));
        Assert.Equal(1, await new DistributedQueue<int>(_client, $"{name}/jobs").DequeueAsync());
    }

    [Fact]
    public async Task A_grant_that_is_under_way_when_the_client_is_disposed_leaves_no_lease()
    {
        using var link = new FrozenLink(nodes.Cluster.Nodes[0].ClientUrl);
        var client = Connect(link);
        var before = await _client.ListLeasesAsync();
        link.Freeze();
        var granting = client.GrantLeaseAsync(Hour);

        var disposing = client.DisposeAsync().AsTask();
        link.Thaw();
        await disposing;

        await Assert.ThrowsAsync<ObjectDisposedException>(() => granting);
        Assert.Empty((await _client.ListLeasesAsync()).Except(before));
    }

    private static KvorumClientOptions OptionsFor(FrozenLink link) =>
        new() { Endpoints = [link.Url], Timeout = Wait.Usual, PingInterval = Wait.Usual, DisposalWait = Wait.Usual };

    private static KvorumClient Connect(FrozenLink link) => new(OptionsFor(link));
}
