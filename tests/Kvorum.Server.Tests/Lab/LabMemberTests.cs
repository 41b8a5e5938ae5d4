using System.Collections.Concurrent;
using System.Text.Json;
using Kvorum.Server.Lab;

namespace Kvorum.Server.Tests.Lab;

/// <summary>What the lab does when a member is removed or added.</summary>
public sealed class LabMemberTests
{
    [Theory]
    [InlineData("""{"groups":[["n1","n3"],["n2"]]}""", """{"groups":[["n1"],["n2"]]}""")]
    [InlineData("""{"groups":[["n1"],["n2"],["n3"]]}""", """{"groups":[["n1"],["n2"]]}""")]
    [InlineData("""{"groups":[["n1","n2"],["n3"]]}""", null)]
    [InlineData("""{"kind":"cut","from":["n1","n3"],"to":["n2"]}""", """{"kind":"cut","from":["n1"],"to":["n2"]}""")]
    [InlineData("""{"kind":"cut","from":["n1"],"to":["n2","n3"]}""", """{"kind":"cut","from":["n1"],"to":["n2"]}""")]
    [InlineData("""{"kind":"cut","from":["n1","n3"],"to":["n1","n3"]}""", null)]
    [InlineData("""{"kind":"cut","from":["n3"],"to":["n1","n2"]}""", null)]
    [InlineData("""{"kind":"isolate","nodes":["n1","n3"]}""", """{"kind":"isolate","nodes":["n1"]}""")]
    [InlineData("""{"kind":"isolate","nodes":["n3"]}""", null)]
    public void A_fault_keeps_only_its_effect_on_the_other_nodes(string before, string? after)
    {
        using var faults = new FaultRegistry("n1", TimeProvider.System, () => { }, _ => { });
        faults.Begin(Parse(before), duration: null);

        faults.Release("n3", _ => true);

        Assert.Equal(after is null ? null : Parse(after).Text, faults.Active.SingleOrDefault()?.Text);
    }

    [Fact]
    public async Task A_new_node_needs_a_quorum_and_takes_a_removed_members_name_without_its_faults()
    {
        var asked = new ConcurrentQueue<string>();
        await using var cluster = await LabCluster.StartAsync(lab: new LabOptions { AskOwner = asked.Enqueue });
        var leader = await cluster.LeaderAsync();
        var follower = (leader % 3) + 1;
        var removed = (follower % 3) + 1;
        await cluster.BreakAsync($$"""{"kind":"isolate","nodes":["n{{follower}}"]}""");

        using var refused = await cluster.SendAsync(follower, "POST", "/lab/nodes");

        Assert.Equal(503, (int)refused.StatusCode);
        Assert.Empty(asked);

        await cluster.HealAsync();
        await cluster.PutUntilDoneAsync(follower, "healed", "yes");
        await cluster.BreakAsync(
            $$"""{"kind":"delay","from":["n{{leader}}"],"to":["n{{follower}}","n{{removed}}"],"amount":1}""");
        using var removal = await cluster.SendAsync(leader, "DELETE", $"/v1/members/n{removed}");
        Assert.True(removal.IsSuccessStatusCode, await removal.Content.ReadAsStringAsync(LabCluster.Cancel));

        await LabCluster.WaitAsync("a delay of the remaining link only", () => new[] { leader, follower }.All(node =>
            cluster.Servers[node - 1].Sources.Feature<FaultLab>()!.Faults.Active.ToArray() is [{ To: [var to] }]
                && to == $"n{follower}"));
        var added = await cluster.LabAsync(leader, "POST", "/nodes");
        Assert.Equal($"n{removed}", added.GetProperty("node").GetString());
    }

    private static Fault Parse(string json)
    {
        var root = JsonElement.Parse(json);
        string[] names = ["n1", "n2", "n3"];
        return root.TryGetProperty("groups", out _)
            ? FaultSpec.ReadPartition(root, names, "test").Fault
            : FaultSpec.Read(root, names, "test").Fault;
    }
}
