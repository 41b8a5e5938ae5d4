namespace Kvorum.Simulator.Tests;

/// <summary>Whether a key on a lease is still there when it is read.</summary>
public class LeaseTimeTests
{
    /// <summary>A key whose write may fail.</summary>
    private const string Lost = "lost";

    [Fact]
    public void A_lease_can_be_renewed_three_seconds_after_a_long_outage() => Assert.Equal("v1", Read("""
        fault 1 Crash at 4 for 12 nodes 1 amount 0
        fault 2 Crash at 4 for 12 nodes 2 amount 0
        operation 3 client 1 at 20.5 session: keep-alive 1
        operation 4 client 1 at 23: read k
        """));

    [Fact]
    public void A_dead_lease_ends_on_time_on_a_starved_node() => Assert.Null(Read("""
        set voters 1
        fault 1 Starve at 3.5 for 20 nodes 1 amount 400000
        operation 4 client 1 at 12: read k
        """));

    [Fact]
    public void A_jump_of_the_clock_ends_no_lease() => Assert.Equal("v1", Read("""
        set voters 1
        fault 1 ClockJump at 4 for 0 nodes 1 amount 3600000000
        operation 4 client 1 at 7.5: read k
        """));

    [Theory]
    [InlineData(1, 2, 3)]
    [InlineData(2, 3, 1)]
    [InlineData(3, 1, 2)]
    public void A_lease_can_be_renewed_after_all_disks_were_full(int first, int second, int last) =>
        Assert.Equal("v1", Read($"""
            fault 1 NoSpace at 4 for 12 nodes {first} amount 1000000
            fault 2 NoSpace at 4 for 12 nodes {second} amount 1000000
            fault 3 NoSpace at 4 for 16 nodes {last} amount 1000000
            operation 3 client 2 at 4.5 session: write {Lost} v2
            operation 4 client 1 at 20.5 session: keep-alive 1
            operation 5 client 1 at 23: read k
            """));

    [Theory]
    [InlineData(1)]
    [InlineData(3)]
    public void A_dead_lease_ends_although_every_apply_is_slow(int voters) => Assert.Null(Read($"""
        set voters {voters}
        fault 1 SlowApply at 4 for 30 nodes 1 amount 1500001
        operation 4 client 1 at 22 local: read k
        """));

    [Theory]
    [InlineData(1)]
    [InlineData(3)]
    public void A_lease_can_be_renewed_after_a_long_apply(int voters) => Assert.Equal("v1", Read($"""
        set voters {voters}
        fault 1 SlowApply at 4 for 14 nodes 1 amount 14000001
        operation 3 client 2 at 4.1 session: write {Lost} v2
        operation 4 client 1 at 20: keep-alive 1
        operation 5 client 1 at 23: read k
        """));

    [Theory]
    [InlineData(1, 1)]
    [InlineData(3, 1)]
    [InlineData(3, 3)]
    public void Renewals_are_answered_during_a_long_apply(int voters, int newBuilds) => Assert.Equal("v1", Read($"""
        set voters {voters}
        set new-builds {newBuilds}
        fault 1 SlowApply at 4 for 14 nodes 1 amount 14000001
        operation 3 client 2 at 4.1 session: write {Lost} v2
        {string.Join('\n', Enumerable.Range(5, 15).Select(at => $"operation {at} client 1 at {at}: keep-alive 1"))}
        operation 4 client 1 at 23: read k
        """));

    [Theory]
    [InlineData(8, "v2")]
    [InlineData(14, null)]
    public void A_key_lasts_for_the_time_to_live_of_its_last_put(int readAt, string? value) =>
        Assert.Equal(value, Read($"""
            set new-builds 3
            operation 3 client 1 at 4 session: write k v3 ttl 1
            operation 4 client 1 at 4.5 session: write k v2 ttl 5
            operation 5 client 1 at {readAt}: read k
            """));

    private static string? Read(string story)
    {
        var plan = ScenarioText.Parse($"""
            seed 1
            {story}
            operation 1 client 1 at 3 session: grant 1 5
            operation 2 client 1 at 3.1 session: write k v1 lease 1
            """).Plan;
        var result = Simulation.Run(plan with { Settings = plan.Settings with { SafetyPhase = 25_000_000 } });
        Assert.Null(result.Violation);
        Assert.All(
            result.History.Where(operation => operation.Steps[0].Key != Lost),
            operation => Assert.Equal(OperationOutcome.Done, operation.Outcome));
        return result.History.First(operation => operation.Steps[0].Kind is StepKind.Read).Steps[0].Seen?.Value;
    }
}
