using Kvorum.Node;
using Kvorum.Server.Cluster;
using Kvorum.Server.Security;
using Kvorum.Server.Settings;
using Kvorum.Server.Tests.Health;
using Microsoft.Extensions.Logging.Abstractions;

namespace Kvorum.Server.Tests.Hosting;

public sealed class MembershipMonitorTests
{
    private const string OwnUrl = "http://127.0.0.1:2";
    private const string FormerUrl = "http://127.0.0.1:7";
    private const string OperatorsUrl = "https://127.0.0.1:2";

    private static readonly TimeSpan Interval = TimeSpan.FromMilliseconds(250);

    private static readonly ServerOptions Options =
        FakeKvorum.Options with { InitialCluster = [new("n1", new Uri(OwnUrl))] };

    /// <summary>A peer may not know a new member yet, and a new leader may overwrite a removal.</summary>
    [Theory]
    [InlineData("a peer", 12)]
    [InlineData("its log", 4)]
    public async Task A_node_does_not_stop_for_a_removal_that_passes(string source, int harmlessLooks)
    {
        var (time, node, isRemoved) = (new TestClock { HoldsTimers = true }, new FakeKvorum(), false);
        var watch = new MembershipMonitor(
            node, Options, () => isRemoved && source is "a peer" ? ["n2"] : [], LiveCredentials.None,
            NullLogger.Instance, time);
        var running = watch.RunAsync(TestContext.Current.CancellationToken);
        var wake = await time.NextTimerAsync(Interval);
        bool[] episode = [false, .. Enumerable.Repeat(true, harmlessLooks)];
        foreach (var look in episode.Concat(episode))
        {
            isRemoved = look;
            node.Status = FakeKvorum.Leading with { IsRemoved = look && source is "its log" };
            time.Advance(Interval);
            wake();
            wake = await time.NextTimerAsync(Interval);
            Assert.False(watch.Removal.Removed.IsCompleted);
        }

        time.Advance(Interval);
        wake();
        await running.WaitAsync(Wait.Usual, TestContext.Current.CancellationToken);
        Assert.Contains(RemovalDetector.RemovedText, await watch.Removal.Removed, StringComparison.Ordinal);
    }

    [Fact]
    public async Task A_moved_node_publishes_its_url_again_after_a_new_leader_has_replaced_the_entry()
    {
        var published = await PublishedUrlsAsync(
            succeeds: false, Listing(FormerUrl), Listing(OwnUrl, committedUrl: FormerUrl), Listing(FormerUrl));

        Assert.Equal([OwnUrl, OwnUrl], published);
    }

    [Fact]
    public async Task An_operators_url_stays_once_the_nodes_own_was_committed()
    {
        var published = await PublishedUrlsAsync(succeeds: false, Listing(OwnUrl), Listing(OperatorsUrl));

        Assert.Empty(published);
    }

    [Fact]
    public async Task An_operators_url_stays_if_the_node_started_during_another_change()
    {
        var published = await PublishedUrlsAsync(
            succeeds: false, Listing(OwnUrl, committedUrl: OwnUrl), Listing(OperatorsUrl, committedUrl: OwnUrl),
            Listing(OperatorsUrl));

        Assert.Empty(published);
    }

    [Fact]
    public async Task A_node_that_starts_at_its_former_url_replaces_an_operators_pending_url()
    {
        var published = await PublishedUrlsAsync(
            succeeds: true, Listing(OperatorsUrl, committedUrl: OwnUrl), Listing(OwnUrl));

        Assert.Equal([OwnUrl], published);
    }

    /// <summary>A leader's heartbeat can arrive before the entries that the node has missed.</summary>
    [Fact]
    public async Task A_url_that_is_listed_before_the_node_is_warm_does_not_count_as_published()
    {
        var published = await PublishedUrlsAsync(
            succeeds: true, Listing(OwnUrl) with { Phase = StartPhase.HeardLeader }, Listing(OperatorsUrl),
            Listing(OwnUrl));

        Assert.Equal([OwnUrl], published);
    }

    [Fact]
    public async Task A_member_that_restarts_at_its_former_url_replaces_the_unused_one()
    {
        await using var cluster = new TestCluster(nodes: 3);
        await cluster.StartAllAsync();
        var (first, third) = (cluster.Servers[0], cluster.Servers[2]);
        await cluster.LeadAsync(first.Node);
        var own = third.Node.Status.Members.Single(member => member.Node == third.Node.Status.Node).Address!; // Listed.
        await third.StopAsync();
        var unused = own with { PeerUrl = $"http://127.0.0.1:{Peers.TestNode.FreePorts(1)[1]}" };
        await first.Node.ChangeMembersAsync(
            new(MemberChangeKind.Update, own.Node, unused), isDryRun: false, Wait.Usual,
            TestContext.Current.CancellationToken);

        await cluster.StartAsync(cluster.Options(3));

        await Wait.UntilAsync("the former URL", Wait.Usual, () =>
            first.Node.Status.Members.Any(one => one.Address?.PeerUrl == own.PeerUrl));
    }

    /// <summary>One message can bring both the commit of the node's entry and the operator's entry.</summary>
    [Fact]
    public async Task An_operators_url_stays_if_it_follows_the_nodes_own_at_once()
    {
        var published = await PublishedUrlsAsync(
            succeeds: true, Listing(FormerUrl), Listing(OperatorsUrl, committedUrl: OwnUrl), Listing(OperatorsUrl));

        Assert.Equal([OwnUrl], published);
    }

    /// <summary>With <paramref name="committedUrl"/>, the membership that lists the URL is uncommitted.</summary>
    private static NodeStatus Listing(string peerUrl, string? committedUrl = null)
    {
        var members = FakeKvorum.Leading.Members;
        var self = members[0] with { Address = new MemberAddress(members[0].Node, "n1", peerUrl, []) };
        return FakeKvorum.Leading with
        {
            Members = [self, .. members.Skip(1)],
            IsChanging = committedUrl is not null,
            CommittedPeerUrl = committedUrl ?? peerUrl,
        };
    }

    /// <summary>Shows a monitor each status in turn, and returns the peer URLs that it tried to publish.</summary>
    private static async Task<List<string?>> PublishedUrlsAsync(bool succeeds, params NodeStatus[] statuses)
    {
        List<string?> published = [];
        var (time, node) = (new TestClock { HoldsTimers = true }, new FakeKvorum());
        node.OnChange = change =>
        {
            published.Add(change.New?.PeerUrl);
            return succeeds ? new(null, [], [], 2, 1) : throw new OutcomeUnknownException("the leader changed");
        };
        using var stop = new CancellationTokenSource();
        var running = new MembershipMonitor(node, Options, () => [], LiveCredentials.None, NullLogger.Instance, time)
            .RunAsync(stop.Token);
        var wake = await time.NextTimerAsync(Interval);
        foreach (var status in statuses)
        {
            node.Status = status;
            time.Advance(TimeSpan.FromMinutes(1)); // Longer than any pause between two attempts.
            wake();
            wake = await time.NextTimerAsync(Interval);
        }

        await stop.CancelAsync();
        await Assert.ThrowsAnyAsync<OperationCanceledException>(() => running);
        return published;
    }
}
