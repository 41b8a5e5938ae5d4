using Kvorum.Node;
using Kvorum.Server.Lab;

namespace Kvorum.Server.Tests.Lab;

/// <summary>Faults on the links of a real cluster, and what its clients and people see of them.</summary>
public sealed class LinkFaultTests
{
    [Fact]
    [Trait("Leadership", "unstable")]
    public async Task Two_sides_write_the_minority_is_refused_and_after_healing_there_is_one_history()
    {
        await using var cluster = await LabCluster.StartAsync();
        var old = await cluster.LeaderAsync();
        int[] others = [.. Enumerable.Range(1, 3).Where(node => node != old)];
        await cluster.PutUntilDoneAsync(old, "color", "blue");

        var fault = await cluster.LabAsync(
            others[0], "POST", "/partition", $$"""{"groups":[["n{{old}}"],["n{{others[0]}}","n{{others[1]}}"]]}""");
        Assert.Equal("partition", fault.GetProperty("kind").GetString());
        Assert.Equal(0, fault.GetProperty("missed").GetArrayLength());

        Assert.Equal(503, await cluster.PutAsync(old, "color", "red"));
        await cluster.PutUntilDoneAsync(others[0], "color", "green");
        await cluster.PutUntilDoneAsync(others[1], "side", "majority");

        await cluster.HealAsync(old);

        Assert.Equal("green", await ReadUntilAsync(cluster, old, "color"));
        Assert.Equal("majority", await ReadUntilAsync(cluster, old, "side"));
        await LabCluster.WaitAsync("equal states", () =>
        {
            var states = Enumerable.Range(1, 3).Select(cluster.StatusOf).ToArray();
            return states.DistinctBy(state => (state.StateHashIndex, state.StateHash, state.Term)).Count() == 1;
        });
    }

    [Fact]
    public async Task A_follower_that_is_cut_off_does_not_depose_the_leader_when_it_is_back()
    {
        await using var cluster = await LabCluster.StartWithImpatientFollowerAsync();
        var (leader, follower) = (1, 2);
        var term = cluster.StatusOf(leader).Term;

        await cluster.BreakAsync($$"""{"kind":"isolate","nodes":["n{{follower}}"]}""");
        await LabCluster.WaitAsync("a node without a leader", () => cluster.StatusOf(follower).Leader is null);
        await cluster.PutUntilDoneAsync(leader, "color", "blue");
        await cluster.HealAsync();

        Assert.Equal("blue", await ReadUntilAsync(cluster, follower, "color"));
        Assert.Equal((term, NodeRole.Leader), (cluster.StatusOf(leader).Term, cluster.StatusOf(leader).Role));
    }

    [Fact]
    public async Task A_cut_link_carries_nothing_in_its_direction_and_the_connection_stays()
    {
        await using var cluster = await LabCluster.StartWithImpatientFollowerAsync();
        var (leader, follower) = (1, 2);

        await cluster.BreakAsync($$"""{"kind":"cut","from":["n{{leader}}"],"to":["n{{follower}}"]}""");

        await LabCluster.WaitAsync("a follower that lags", () =>
        {
            var node = cluster.StatusOf(follower).Node;
            var peer = cluster.StatusOf(leader).Members.Single(member => member.Node == node);
            return peer.IsConnected && cluster.StatusOf(follower).Leader is null;
        });
        await LabCluster.WaitAsync(
            "lost messages in the recording",
            () => cluster.EventsOf(leader, "lost").Any(line => line.Contains($"\"to\":\"n{follower}\"")));
        await cluster.HealAsync(follower);
        await LabCluster.WaitAsync("a leader again", () => cluster.StatusOf(follower).Leader is not null);
    }

    [Fact]
    public async Task A_delay_holds_messages_back_in_their_order()
    {
        await using var cluster = await LabCluster.StartAsync();
        var leader = await cluster.LeaderAsync();
        int[] others = [.. Enumerable.Range(1, 3).Where(node => node != leader)];
        await cluster.BreakAsync(
            $$"""{"kind":"delay","from":["n{{leader}}"],"to":["n{{others[0]}}","n{{others[1]}}"],"amount":150}""");

        var asked = TimeProvider.System.GetTimestamp();
        await cluster.PutUntilDoneAsync(leader, "a", "1");

        Assert.True(TimeProvider.System.GetElapsedTime(asked) >= TimeSpan.FromMilliseconds(150));
        Assert.Equal(leader, await cluster.LeaderAsync());
    }

    [Fact]
    public async Task A_narrow_link_takes_its_time_for_much()
    {
        await using var cluster = await LabCluster.StartAsync();
        var leader = await cluster.LeaderAsync();
        int[] others = [.. Enumerable.Range(1, 3).Where(node => node != leader)];
        var to = $"\"n{others[0]}\",\"n{others[1]}\"";
        await cluster.BreakAsync(
            $$"""{"kind":"bandwidth","from":["n{{leader}}"],"to":[{{to}}],"amount":50000}""");

        var asked = TimeProvider.System.GetTimestamp();
        await cluster.PutUntilDoneAsync(leader, "a", new string('a', 25_000));

        Assert.True(TimeProvider.System.GetElapsedTime(asked) >= TimeSpan.FromMilliseconds(500));
    }

    [Fact]
    public async Task A_link_that_drops_all_is_as_good_as_cut()
    {
        await using var cluster = await LabCluster.StartWithImpatientFollowerAsync();
        var (leader, follower) = (1, 2);

        await cluster.BreakAsync($$"""{"kind":"drop","from":["n{{leader}}"],"to":["n{{follower}}"],"amount":1}""");

        await LabCluster.WaitAsync("a follower without a leader", () => cluster.StatusOf(follower).Leader is null);
    }

    [Fact]
    public async Task The_next_message_is_dropped_and_the_fault_is_over()
    {
        await using var cluster = await LabCluster.StartAsync();
        var leader = await cluster.LeaderAsync();
        var follower = (leader % 3) + 1;

        await cluster.BreakAsync($$"""{"kind":"drop-next","from":["n{{leader}}"],"to":["n{{follower}}"]}""", follower);

        await LabCluster.WaitAsync(
            "a lost message", () => cluster.EventsOf(leader, "lost").Any(line => line.EndsWith("\"count\":1}")));
        await LabCluster.WaitAsync("the end of the fault", () => cluster.EventsOf(follower, "healed").Length == 1);
    }

    [Fact]
    public async Task Every_node_knows_a_fault_until_its_time_is_over()
    {
        await using var cluster = await LabCluster.StartAsync();

        var fault = await cluster.BreakAsync(
            """{"kind":"delay","from":["n1"],"to":["n2"],"amount":1,"seconds":600,"owner":"a test"}""", at: 3);

        Assert.Equal("n3-1", fault.GetProperty("id").GetString());
        Assert.Equal("delays n1 → n2 by 1 ms", fault.GetProperty("text").GetString());
        for (var node = 1; node <= 3; node++)
        {
            var status = await cluster.LabAsync(node, "GET", "/status");
            var known = Assert.Single(status.GetProperty("faults").EnumerateArray());
            Assert.Equal("n3-1", known.GetProperty("id").GetString());
            Assert.Equal("a test", known.GetProperty("owner").GetString());
        }

        await cluster.BreakAsync("""{"kind":"delay","from":["n2"],"to":["n1"],"amount":1,"seconds":1.5}""", at: 3);
        await LabCluster.WaitAsync(
            "the end on both nodes",
            () => cluster.EventsOf(1, "healed").Length + cluster.EventsOf(2, "healed").Length == 2);
        var left = (await cluster.LabAsync(2, "GET", "/status")).GetProperty("faults").EnumerateArray();
        Assert.Equal("n3-1", Assert.Single(left).GetProperty("id").GetString());
        Assert.Empty(cluster.EventsOf(3, "fault")); // It had no part in it.
    }

    [Fact]
    public async Task A_node_that_was_away_hears_of_the_faults()
    {
        await using var cluster = await LabCluster.StartAsync();
        await cluster.Servers[2].StopAsync();
        var fault = await cluster.BreakAsync("""{"kind":"cut","from":["n1"],"to":["n3"]}""");
        Assert.Equal("n3", Assert.Single(fault.GetProperty("missed").EnumerateArray()).GetString());

        await cluster.StartNodeAsync(3);

        var id = fault.GetProperty("id").GetString();
        var faults = cluster.Servers[3].Sources.Feature<FaultLab>()!.Faults; // It was started with one.
        await LabCluster.WaitAsync("the fault on the new node", () => faults.Active.Any(known => known.Id == id));
    }

    private static async Task<string> ReadUntilAsync(LabCluster cluster, int node, string key)
    {
        string? value = null;
        var asked = TimeProvider.System.GetTimestamp();
        while (value is null && TimeProvider.System.GetElapsedTime(asked) < Peers.TestNode.Patience)
        {
            value = await cluster.ReadAsync(node, key);
        }

        return value ?? "nothing";
    }
}
