namespace Kvorum.Client.Tests;

[Collection(ClusterCollection.Name)]
public sealed class LeaseTests(ClusterFixture nodes)
{
    /// <summary>Survives a stall of three seconds on a busy machine.</summary>
    private static readonly TimeSpan Ttl = TimeSpan.FromSeconds(5);

    private readonly KvorumClient _client = nodes.Client;

    [Fact]
    public async Task A_lease_lives_on_while_it_is_renewed_and_takes_its_keys_with_it()
    {
        var lease = await _client.GrantLeaseAsync(Ttl);
        await _client.PutAsync("leased", "here", new PutOptions { LeaseId = lease.Id });
        await Task.Delay(1.5 * lease.Ttl); // Time is what this is about.

        Assert.Equal("here", (await _client.GetAsync("leased"))?.Text);
        Assert.Equal(["leased"], (await _client.FindLeaseAsync(lease.Id))?.Keys.Select(key => key.ToString()));
        Assert.Contains(lease.Id, await _client.ListLeasesAsync());
        Assert.False(lease.Lost.IsCancellationRequested);

        await lease.DisposeAsync();
        Assert.Null(await _client.GetAsync("leased"));
        Assert.Null(await _client.FindLeaseAsync(lease.Id));
    }

    [Fact]
    public async Task The_holder_hears_when_a_lease_is_ended_by_somebody_else()
    {
        await using var lease = await _client.GrantLeaseAsync(Ttl);
        var lost = new TaskCompletionSource();
        await using var registration = lease.Lost.Register(lost.SetResult);

        Assert.True(await _client.RevokeLeaseAsync(lease.Id));

        await lost.Task.WaitAsync(Wait.Usual);
        Assert.False(await _client.RevokeLeaseAsync(lease.Id));
    }

    [Fact]
    [Trait("Campaign", "sample")]
    public Task The_holder_hears_of_the_loss_before_the_cluster_lets_go() => Cluster.RunAsync(1, async cluster =>
    {
        await cluster.LeaderAsync();
        using var client = ClusterFixture.Connect(cluster);
        await using var lease = await client.GrantLeaseAsync(Ttl);
        await client.PutAsync("leased", "here", new PutOptions { LeaseId = lease.Id });
        var lost = new TaskCompletionSource();
        await using var registration = lease.Lost.Register(lost.SetResult);

        cluster.Nodes[0].Pause(); // Nobody renews it now, and nobody lets go of it.
        await lost.Task.WaitAsync(Wait.Usual);
        Assert.Equal(TimeSpan.Zero, lease.Left);
        cluster.Nodes[0].Continue();
    });
}
