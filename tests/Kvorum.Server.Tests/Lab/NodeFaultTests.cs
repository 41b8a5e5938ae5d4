using System.Collections.Concurrent;
using Kvorum.Node;
using Kvorum.Server.Lab;

namespace Kvorum.Server.Tests.Lab;

/// <summary>What a lab does to nodes: stopping, disks, clocks, elections; what their owner is asked.</summary>
public sealed class NodeFaultTests
{
    [Fact]
    public async Task A_stopped_leader_is_replaced_and_comes_back_without_a_new_election()
    {
        await using var cluster = await LabCluster.StartAsync();
        var old = await cluster.LeaderAsync();
        var other = (old % 3) + 1;
        var term = cluster.StatusOf(old).Term;

        await cluster.LabAsync(other, "POST", $"/nodes/n{old}/stop");
        await cluster.LabAsync(other, "POST", $"/nodes/n{old}/stop");

        Assert.Equal(NodeRole.Stopped, cluster.StatusOf(old).Role);
        using (var status = await cluster.SendAsync(old, "GET", "/"))
        {
            var text = await status.Content.ReadAsStringAsync(LabCluster.Cancel);
            Assert.Contains("\"up\":false", text, StringComparison.Ordinal);
        }

        using (var key = await cluster.SendAsync(old, "GET", "/color"))
        {
            Assert.Equal(503, (int)key.StatusCode); // It does not send anybody to itself.
        }

        await cluster.PutUntilDoneAsync(other, "color", "green");
        var leader = await cluster.LeaderAsync();
        var later = cluster.StatusOf(leader).Term;
        Assert.True(later > term);

        await cluster.LabAsync(leader, "POST", $"/nodes/n{old}/start");
        await cluster.LabAsync(leader, "POST", $"/nodes/n{old}/start");

        await LabCluster.WaitAsync("the old leader to follow", () => cluster.StatusOf(old).Leader is not null);
        Assert.Equal("green", await cluster.ReadAsync(old, "color"));
        Assert.Equal(later, cluster.StatusOf(old).Term);
        Assert.Equal(leader, await cluster.LeaderAsync());
    }

    [Fact]
    public async Task The_short_forms_stop_and_start_this_node_as_often_as_they_are_asked()
    {
        await using var cluster = await LabCluster.StartAsync(nodes: 1);
        await cluster.PutUntilDoneAsync(1, "color", "blue");
        foreach (var (path, role) in ((string, NodeRole)[])[("/stop", NodeRole.Stopped), ("/start", NodeRole.Leader)])
        {
            foreach (var method in (string[])["GET", "POST"])
            {
                using var answer = await cluster.SendAsync(1, method, path);
                Assert.Equal("""{"ok":true}""", await answer.Content.ReadAsStringAsync(LabCluster.Cancel));
                await LabCluster.WaitAsync($"{role} after {path}", () => cluster.StatusOf(1).Role == role);
            }
        }

        Assert.Equal("blue", await cluster.ReadAsync(1, "color"));
        Assert.False(cluster.Servers[0].Stopped.IsCompleted);
    }

    [Fact]
    [Trait("Leadership", "unstable")]
    public async Task What_a_leader_without_a_majority_took_is_gone_when_it_was_stopped_and_returns()
    {
        await using var cluster = await LabCluster.StartAsync();
        var old = await cluster.LeaderAsync();
        var other = (old % 3) + 1;
        await cluster.PutUntilDoneAsync(old, "color", "blue");
        await cluster.BreakAsync($$"""{"kind":"isolate","nodes":["n{{old}}"]}""");
        Assert.Equal(503, await cluster.PutAsync(old, "lost", "yes"));

        await cluster.LabAsync(old, "POST", $"/nodes/n{old}/stop");
        await cluster.PutUntilDoneAsync(other, "color", "green");
        await cluster.HealAsync();

        await cluster.ReadyAsync(old); // It may know the leader before it takes requests again.
        Assert.Equal("green", await cluster.ReadAsync(old, "color"));
        Assert.Null(await cluster.ReadAsync(old, "lost"));
    }

    [Fact]
    public async Task Without_a_majority_writes_fail_and_nothing_is_missing_when_it_is_back()
    {
        await using var cluster = await LabCluster.StartAsync();
        var leader = await cluster.LeaderAsync();
        int[] others = [.. Enumerable.Range(1, 3).Where(node => node != leader)];
        await cluster.LabAsync(leader, "POST", $"/nodes/n{others[0]}/stop");
        await cluster.PutUntilDoneAsync(leader, "color", "blue");
        await cluster.LabAsync(leader, "POST", $"/nodes/n{leader}/stop");

        Assert.Equal(503, await cluster.PutAsync(others[1], "color", "red"));
        await LabCluster.WaitAsync("no quorum", () => !cluster.StatusOf(others[1]).HasQuorum);

        await cluster.HealAsync(others[1]);

        await cluster.PutUntilDoneAsync(others[1], "size", "large");
        Assert.Equal("blue", await cluster.ReadAsync(others[1], "color"));
    }

    [Fact]
    public async Task A_node_that_is_stopped_for_a_time_starts_by_itself()
    {
        await using var cluster = await LabCluster.StartAsync(nodes: 1);

        await cluster.LabAsync(1, "POST", "/nodes/n1/stop", """{"seconds":0.5}""");

        await LabCluster.WaitAsync("a node that starts by itself", () => cluster.EventsOf(1, "healed").Length == 1);
        await cluster.PutUntilDoneAsync(1, "color", "blue");
    }

    [Fact]
    public async Task A_slow_disk_holds_up_what_waits_for_it_until_it_is_healed()
    {
        await using var cluster = await LabCluster.StartAsync(nodes: 1);
        await cluster.BreakAsync("""{"kind":"slow-disk","nodes":["n1"],"amount":300}""");

        var asked = TimeProvider.System.GetTimestamp();
        await cluster.PutUntilDoneAsync(1, "color", "blue");
        Assert.True(TimeProvider.System.GetElapsedTime(asked) >= TimeSpan.FromMilliseconds(300));

        await cluster.BreakAsync("""{"kind":"slow-disk","nodes":["n1"],"amount":60000}""");
        var writing = cluster.PutAsync(1, "color", "green");
        await cluster.HealAsync();
        await writing; // Not after a minute.
        await cluster.PutUntilDoneAsync(1, "color", "green");
    }

    [Fact]
    public async Task A_node_whose_disk_fails_stops_by_itself_and_starts_with_all_it_had_acknowledged()
    {
        await using var cluster = await LabCluster.StartAsync(nodes: 1);
        await cluster.PutUntilDoneAsync(1, "color", "blue");
        await cluster.BreakAsync("""{"kind":"failing-disk","nodes":["n1"]}""");

        Assert.Equal(503, await cluster.PutAsync(1, "color", "red"));

        await LabCluster.WaitAsync("a stopped node", () => cluster.StatusOf(1).Role is NodeRole.Stopped);
        Assert.Contains("sync failure injected", cluster.StatusOf(1).StopReason, StringComparison.Ordinal);
        var node = Assert.Single((await cluster.LabAsync(1, "GET", "/status")).GetProperty("nodes").EnumerateArray());
        Assert.Equal("stopped", node.GetProperty("raft").GetString());
        Assert.False(cluster.Servers[0].Stopped.IsCompleted); // The process goes on, so that people can look at it.

        await cluster.HealAsync();
        await cluster.PutUntilDoneAsync(1, "size", "large");
        Assert.Contains(await cluster.ReadAsync(1, "color"), (string[])["blue", "red"]); // Nobody was told about red.
    }

    [Fact]
    public async Task A_node_with_a_full_disk_resumes_writing_after_the_heal()
    {
        await using var cluster = await LabCluster.StartAsync(nodes: 1);
        await cluster.PutUntilDoneAsync(1, "color", "blue");
        await cluster.BreakAsync("""{"kind":"full-disk","nodes":["n1"]}""");

        var writing = cluster.PutAsync(1, "size", "large");
        await LabCluster.WaitAsync("a full disk", () => cluster.StatusOf(1).IsDiskFull);
        Assert.Equal(507, await cluster.PutAsync(1, "color", "red"));

        await cluster.HealAsync();
        await writing;
        await cluster.PutUntilDoneAsync(1, "size", "small");
        Assert.Equal("blue", await cluster.ReadAsync(1, "color"));
    }

    [Fact]
    [Trait("Leadership", "unstable")]
    public async Task A_leader_whose_clock_is_slow_is_late_and_replaced()
    {
        await using var cluster = await LabCluster.StartAsync();
        var old = await cluster.LeaderAsync();

        await cluster.BreakAsync($$"""{"kind":"clock","nodes":["n{{old}}"],"amount":0.05}""");

        await LabCluster.WaitAsync(
            "another leader", () => cluster.Servers.Any(server =>
                server.Node.Status is { Role: NodeRole.Leader } status && status.Name != $"n{old}"));
    }

    [Fact]
    public async Task A_timer_that_is_made_to_run_out_deposes_nobody_while_the_leader_is_heard()
    {
        await using var cluster = await LabCluster.StartAsync();
        var leader = await cluster.LeaderAsync();
        var follower = (leader % 3) + 1;
        var term = cluster.StatusOf(leader).Term;

        await cluster.LabAsync(leader, "POST", $"/nodes/n{follower}/campaign");

        await cluster.Logs.WaitForAsync($"Starting a pre-vote for term {term + 1}");
        await LabCluster.WaitAsync("the leader to be heard again", () => cluster.StatusOf(follower).Leader is not null);
        Assert.Equal((NodeRole.Leader, term), (cluster.StatusOf(leader).Role, cluster.StatusOf(leader).Term));
        using var refused = await cluster.SendAsync(follower, "POST", $"/lab/nodes/n{leader}/campaign");
        Assert.Equal(409, (int)refused.StatusCode);
        var problem = await refused.Content.ReadAsStringAsync(LabCluster.Cancel);
        Assert.Contains("found the leader", problem, StringComparison.Ordinal);
    }

    [Fact]
    public async Task The_owner_of_the_processes_is_asked_for_what_no_node_can_do_to_itself()
    {
        var lines = new ConcurrentQueue<string>();
        await using var cluster = await LabCluster.StartAsync(lab: new LabOptions { AskOwner = lines.Enqueue });

        await cluster.LabAsync(1, "POST", "/nodes/n2/pause", """{"owner":"a test"}""");
        await LabCluster.WaitAsync("a line", () => !lines.IsEmpty);
        var status = await cluster.LabAsync(3, "GET", "/status");
        Assert.True(status.GetProperty("owner").GetBoolean());
        Assert.Equal(
            [false, true, false],
            status.GetProperty("nodes").EnumerateArray().Select(node => node.GetProperty("paused").GetBoolean()));
        await cluster.HealAsync(at: 3);

        await LabCluster.WaitAsync("two lines", () => lines.Count == 2);
        Assert.Equal(
            ["""{"lab":"pause","node":"n2","owner":"a test"}""", """{"lab":"resume","node":"n2","owner":"a test"}"""],
            lines);
    }

    [Fact]
    public async Task That_a_node_was_killed_stands_in_the_recordings_of_the_others()
    {
        await using var cluster = await LabCluster.StartAsync(lab: new LabOptions { AskOwner = _ => { } });

        await cluster.LabAsync(1, "POST", "/nodes/n2/kill");
        foreach (var other in new[] { 1, 3 })
        {
            var fault = Assert.Single(cluster.EventsOf(other, "fault"));
            Assert.Contains("\"kind\":\"kill\"", fault, StringComparison.Ordinal);
        }

        await cluster.HealAsync();
        Assert.Single(cluster.EventsOf(1, "healed"));
    }

    [Fact]
    public async Task A_node_that_is_killed_with_others_asks_for_its_own_end_last()
    {
        var asked = new ConcurrentQueue<string>();
        await using var cluster = await LabCluster.StartAsync(lab: new LabOptions { AskOwner = asked.Enqueue });

        await cluster.BreakAsync("""{"kind":"kill","nodes":["n1","n2","n3"]}""");

        await LabCluster.WaitAsync("three requests", () => asked.Count == 3);
        Assert.Contains("\"node\":\"n1\"", asked.Last(), StringComparison.Ordinal);
    }

    [Fact]
    public async Task Without_an_owner_of_the_processes_none_is_killed()
    {
        await using var cluster = await LabCluster.StartAsync(nodes: 1);
        using var answer = await cluster.SendAsync(1, "POST", "/lab/nodes/n1/kill");
        Assert.Equal(409, (int)answer.StatusCode);
        var problem = await answer.Content.ReadAsStringAsync(LabCluster.Cancel);
        Assert.Contains("kvorum up --lab", problem, StringComparison.Ordinal);
        Assert.Empty((await cluster.LabAsync(1, "GET", "/status")).GetProperty("faults").EnumerateArray());
    }
}
