using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;

namespace Kvorum.Client.Tests;

/// <summary>A call that waits for something also waits for the cluster.</summary>
[Trait("Campaign", "sample")]
[Trait("Leadership", "stable")]
public sealed class OutageTests
{
    private static readonly TimeSpan Brief = TimeSpan.FromSeconds(2);

    [Fact]
    public Task Waits_that_begin_before_or_in_an_outage_end_after_it() => Cluster.RunAsync(1, async cluster =>
    {
        var node = await cluster.LeaderAsync();
        using var patient = ClusterFixture.Connect(cluster, Wait.Usual);
        using var client = ClusterFixture.Connect(cluster, Brief);
        using var cancel = new CancellationTokenSource();
        var held = await new DistributedLock(patient, "before/lock", TimeSpan.FromHours(1)).AcquireAsync();
        var before = StartWaits(client, "before", cancel.Token);
        await Wait.UntilAsync("two in the queue", Wait.Usual, async () =>
            await patient.CountAsync(KeyRange.Prefix("before/lock/")) >= 2);
        await using var witness = await patient.GrantLeaseAsync(2 * Brief);

        node.Kill();
        var during = StartWaits(client, "during", cancel.Token);
        using var early = new CancellationTokenSource();
        var cancelled = StartWaits(client, "cancelled", early.Token);
        await Assert.ThrowsAsync<KvorumUnavailableException>(
            () => new DistributedLock(client, "limited").TryAcquireAsync(2 * Brief).WaitAsync(Wait.Usual));
        await Wait.UntilAsync("the end of short leases", Wait.Usual, () => witness.Lost.IsCancellationRequested);
        await early.CancelAsync();
        await Assert.AllAsync(cancelled, async wait => Assert.Equal(
            early.Token,
            (await Assert.ThrowsAnyAsync<OperationCanceledException>(() => wait.WaitAsync(Wait.Usual)))
                .CancellationToken));
        node.Start();

        await cluster.LeaderAsync();
        await held.DisposeAsync();
        foreach (var name in (string[])["before", "during"])
        {
            await new DistributedQueue<int>(patient, $"{name}/taken").EnqueueAsync(1);
            await new DistributedList<int>(patient, $"{name}/list").AppendAsync(1);
        }

        await Task.WhenAll([.. before, .. during]).WaitAsync(2 * Wait.Usual);
    });

    [Fact]
    public Task A_dequeue_and_a_starting_hosts_dictionary_wait() => Cluster.RunAsync(1, async cluster =>
    {
        var node = await cluster.LeaderAsync();
        using var patient = ClusterFixture.Connect(cluster, Wait.Usual);
        using var client = ClusterFixture.Connect(cluster, 3 * Brief);
        await new DistributedQueue<int>(patient, "jobs").EnqueueAsync(7);
        node.Kill();

        var dequeued = new DistributedQueue<int>(client, "jobs").DequeueAsync();
        var builder = Host.CreateEmptyApplicationBuilder(settings: null);
        builder.Services.AddKvorumClient(client.Options).AddKvorumDictionary<int>("prices");
        using var host = builder.Build();
        var injected = Task.Run(host.Services.GetRequiredService<DistributedDictionary<int>>);
        await Assert.ThrowsAsync<KvorumUnavailableException>(
            () => client.GetAsync("k", new ReadOptions { Timeout = 4 * Brief }));
        node.Start();

        Assert.Equal(7, await dequeued.WaitAsync(Wait.Usual));
        Assert.Empty(await injected.WaitAsync(Wait.Usual));
    });

    private static Task[] StartWaits(KvorumClient client, string name, CancellationToken cancel)
    {
        var election = new LeaderElection(client, $"{name}/election", Brief);
        return
        [
            new DistributedLock(client, $"{name}/lock", Brief).AcquireAsync(cancel),
            new DistributedSemaphore(client, $"{name}/slots", 2, Brief).TryAcquireAsync(TimeSpan.FromHours(1), cancel),
            election.CampaignAsync("me", cancel),
            election.ObserveAsync(cancel).FirstAsync(cancel).AsTask(),
            new DistributedQueue<int>(client, $"{name}/taken", Brief).TakeAsync(cancel),
            new DistributedList<int>(client, $"{name}/list").FollowAsync(cancel).FirstAsync(cancel).AsTask(),
        ];
    }
}
