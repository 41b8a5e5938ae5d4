using Kvorum.Kv;
using Kvorum.Raft;

namespace Kvorum.Simulator.Tests;

/// <summary>K4, K5 and L1.</summary>
public class LeaseRuleTests
{
    private const long Second = 1_000_000;
    private const ulong Leads = 1;

    private readonly CoverageCounters _marks = new(new SimSettings());
    private readonly LeaseLedger _leases;
    private readonly ChangeLedger _changes;
    private readonly KvMachine _machine = new(MemoryEngine.Create(), new KvOptions());
    private readonly List<string> _broken = [];
    private ulong _index;

    public LeaseRuleTests()
    {
        _leases = new LeaseLedger(new SimPlan(1, new SimSettings(), [], []), _marks);
        _changes = new ChangeLedger(_leases, _marks);
        _changes.Attach(new SimWorld(1, null), (rule, text) => _broken.Add($"{rule}: {text}"));
    }

    [Fact]
    public void A_lease_that_ends_before_its_time_since_an_acknowledged_renewal_breaks_L1()
    {
        Apply(new LeaseGrant(7, 5), at: 1 * Second);
        Assert.Null(_leases.Acknowledged(7, invoked: 1 * Second));
        Assert.Null(_leases.Acknowledged(7, invoked: 4 * Second));
        Assert.Equal("L1", Apply(new LeaseExpire(7, 1, 1), at: 8 * Second)?.Rule);
    }

    [Theory]
    [InlineData(false, 200_000, "L1")]
    [InlineData(true, 700_000, null)]
    [InlineData(true, 1_000_000, "L1")]
    public void Only_a_jump_amid_pauses_may_shorten_a_lease_and_by_two_pauses(bool hasJump, long early, string? rule)
    {
        Fault starve = new(1, FaultKind.Starve, Second, 4 * Second, [1], 400_000);
        Fault jump = new(2, FaultKind.ClockJump, 3 * Second, 0, [1], 3_600 * Second);
        var plan = new SimPlan(1, new SimSettings(), hasJump ? [starve, jump] : [starve], []);
        var leases = new LeaseLedger(plan, _marks);
        var done = new CommandResult(CommandStatus.Ok, 2, 0);
        leases.Applied(new LeaseGrant(7, 5), done, [], Second);
        leases.Acknowledged(7, invoked: Second);
        Assert.Equal(rule, leases.Applied(new LeaseExpire(7, 1, 1), done, [], (6 * Second) - early)?.Rule);
    }

    [Fact]
    public void A_renewal_that_is_acknowledged_after_the_early_end_breaks_L1_and_an_unanswered_one_does_not()
    {
        Apply(new LeaseGrant(7, 5), at: 1 * Second);
        Assert.Null(_leases.Acknowledged(7, invoked: 1 * Second));
        Assert.Null(Apply(new LeaseExpire(7, 1, 1), at: 6 * Second));
        Assert.NotNull(_leases.Acknowledged(7, invoked: 4 * Second));
    }

    [Fact]
    public void A_lease_ends_with_the_keys_on_it_and_no_others_or_K4_is_broken()
    {
        Apply(new LeaseGrant(7, 5), at: 1);
        Assert.Null(Apply(new Put("a"u8.ToArray(), default), at: 2, Written("a", "", lease: 7)));
        Assert.Null(Apply(new Put("b"u8.ToArray(), default), at: 2, Written("b", "", lease: 7)));
        Assert.Null(Apply(new Put("b"u8.ToArray(), default), at: 3, Written("b", "", lease: 0)));
        Assert.Equal("K4", Apply(new LeaseRevoke(7), at: 4, Written("a", null), Written("b", null))?.Rule);
    }

    [Fact]
    public void An_end_of_a_lease_is_a_delete_of_its_keys_for_the_judges()
    {
        Apply(new LeaseGrant(7, 5), at: 1);
        Apply(new Put("a"u8.ToArray(), default), at: 2, Written("a", "", lease: 7));
        Assert.Null(Apply(new LeaseRevoke(7), at: 4, Written("a", null)));
        var end = Assert.Single(CheckableHistory.WithEnds([], _leases.Ends));
        Assert.Equal((4, 4, StepKind.Delete, "a"), (end.Invoked, end.Returned, end.Steps[0].Kind, end.Steps[0].Key));
        Assert.True(_leases.IsEmpty);
    }

    [Fact]
    public void A_lease_that_is_denied_or_told_against_the_log_breaks_L1()
    {
        Apply(new LeaseGrant(7, 5), at: 1);
        Assert.Null(_leases.CheckNotFound(7, invoked: 1)); // It may have been asked for before the grant.
        Assert.NotNull(_leases.CheckNotFound(7, invoked: 2));
        Assert.Null(_leases.CheckQueryResult(View(), invoked: 2));
        Assert.NotNull(_leases.CheckQueryResult(View("a"u8.ToArray()), invoked: 2));
        Apply(new LeaseRevoke(7), at: 3);
        Assert.Null(_leases.CheckNotFound(7, invoked: 2));
        Assert.NotNull(_leases.CheckQueryResult(View(), invoked: 4));
    }

    [Fact]
    public void A_leader_that_lets_a_lease_live_anew_breaks_L1_and_one_that_was_just_elected_has_its_time()
    {
        var settings = new SimSettings();
        var late = Proposal(settings, leadsFrom: 300, at: 300 + (2 * settings.ElectionTicks) + 1);
        var inTime = Proposal(settings, leadsFrom: 300, at: 300 + (2 * settings.ElectionTicks));
        Assert.Contains("too late", late!, StringComparison.Ordinal);
        Assert.Null(inTime);
    }

    [Fact]
    public void What_is_told_of_the_past_is_what_the_log_says_or_K5_is_broken()
    {
        var rules = new ResponseInvariants(_changes, _leases, _marks);
        Log(new Put("a"u8.ToArray(), "x"u8.ToArray()));
        Log(new Put("a"u8.ToArray(), "y"u8.ToArray()));
        Log(new Compact(2));
        var row = new KeyValue("a"u8.ToArray(), "x"u8.ToArray(), 2, 2, 1, 0);
        Assert.Null(rules.FindViolation(ReadAt(2), 0, Answer(CommandStatus.Ok, row)));
        Assert.Null(rules.FindViolation(ReadAt(1), 0, Answer(CommandStatus.Compacted)));
        Assert.Null(rules.FindViolation(ReadAt(4), 0, Answer(CommandStatus.FutureRevision)));
        Assert.Equal("K5", rules.FindViolation(ReadAt(3), 0, Answer(CommandStatus.Ok, row))?.Rule);
        Assert.Equal("K5", rules.FindViolation(ReadAt(2), 0, Answer(CommandStatus.Ok))?.Rule);
        Assert.Equal("K5", rules.FindViolation(ReadAt(2), 0, Answer(CommandStatus.Compacted))?.Rule);
        Assert.Empty(_broken);
    }

    [Theory]
    [InlineData(5, 6, true)]
    [InlineData(5, 5, false)]
    public void Leases_that_differ_make_another_state_hash(long seconds, long otherSeconds, bool isOther)
    {
        var other = new KvMachine(MemoryEngine.Create(), new KvOptions());
        _machine.Apply(Entry(1, new LeaseGrant(7, seconds)));
        other.Apply(Entry(1, new LeaseGrant(7, otherSeconds)));
        Assert.Equal(isOther, _machine.StateHash != other.StateHash);
    }

    [Fact]
    public void A_leader_may_propose_before_its_first_tick_what_it_held_back()
    {
        string? broken = null;
        var settings = new SimSettings();
        var ends = new LeaseExpiryInvariant(settings);
        ends.Attach(new SimWorld(1, null), (_, text) => broken = text);
        ends.Begin(1);
        ends.Applied(1, [Entry(1, new LeaseGrant(7, 1))], [default], 0);
        for (var tick = 0; tick < 10 * settings.ElectionTicks; tick++)
        {
            ends.Ticked(1, 0);
        }

        ends.Led(1, Leads);
        ends.Proposed(1, new LeaseExpire(7, 1, Leads));
        Assert.Null(broken); // What comes too late is told, by the tests above.
    }

    [Fact]
    public void A_lease_that_ends_right_after_a_long_outage_breaks_L2()
    {
        string? broken = null;
        var settings = new SimSettings();
        var ends = new LeaseExpiryInvariant(settings);
        ends.Attach(new SimWorld(1, null), (rule, _) => broken = rule);
        ends.Begin(1);
        ends.Ticked(1, 0);
        ends.Applied(1, [Entry(1, new LeaseGrant(7, 5))], [default], 0);
        for (var tick = 0; tick < 2_000 + settings.ElectionTicks; tick++)
        {
            ends.Ticked(1, tick < 2_000 ? 0 : Leads, hasLeader: tick >= 2_000);
        }

        ends.Proposed(1, new LeaseExpire(7, 1, Leads));
        Assert.Equal("L2", broken);
    }

    [Fact]
    public void A_lease_that_runs_out_while_applying_stalls_breaks_L3()
    {
        string? broken = null;
        var settings = new SimSettings();
        var ends = new LeaseExpiryInvariant(settings);
        ends.Attach(new SimWorld(1, null), (rule, _) => broken = rule);
        ends.Begin(1);
        ends.Ticked(1, Leads);
        ends.Applied(1, [Entry(1, new LeaseGrant(7, 5))], [default], 0);
        for (var tick = 0; tick < (5_000_000 / settings.TickMicroseconds) + settings.ElectionTicks; tick++)
        {
            ends.Ticked(1, Leads, commit: new LogIndex(2), applied: new LogIndex(1));
        }

        ends.Proposed(1, new LeaseExpire(7, 1, Leads));
        Assert.Equal("L3", broken);
    }

    [Fact]
    public void An_acknowledged_renewal_that_then_fails_breaks_L4()
    {
        string? broken = null;
        var ends = new LeaseExpiryInvariant(new SimSettings());
        ends.Attach(new SimWorld(1, null), (rule, _) => broken = rule);
        ends.RenewalAnswered(new LogIndex(1), 5);
        ends.Applied(1, [Entry(1, new LeaseRenew(7))], [new CommandResult(CommandStatus.LeaseNotFound, 1)], 0);
        Assert.Equal("L4", broken);
    }

    private static string? Proposal(SimSettings settings, long leadsFrom, long at)
    {
        string? broken = null;
        var ends = new LeaseExpiryInvariant(settings);
        ends.Attach(new SimWorld(1, null), (_, text) => broken = text);
        ends.Begin(1);
        ends.Applied(1, [Entry(1, new LeaseGrant(7, 1))], [default], 0);
        for (var tick = 1L; tick <= at; tick++)
        {
            ends.Ticked(1, tick >= leadsFrom ? Leads : 0);
        }

        ends.Proposed(1, new LeaseExpire(7, 1, Leads));
        return broken;
    }

    private static WrittenValue Written(string key, string? value, long lease = 0) =>
        new(2, key, value, false, null) { Lease = lease };

    private static LeaseView View(params byte[][] keys) => new(7, 5, 1, keys) { SecondsLeft = 5 };

    private static PlannedOperation ReadAt(long revision) =>
        new(1, 1, 0, [new Step(StepKind.ReadAt, "a", null, null) { Revision = revision }], false, false);

    private static SimResponse Answer(CommandStatus status, params KeyValue[] rows) =>
        new(default, null, new RangeResult(status, 3, 2, rows, rows.Length, false));

    private static LogEntry Entry(ulong index, Command command)
    {
        var bytes = new byte[CommandCodec.Size(command)];
        CommandCodec.Encode(command, bytes);
        return new LogEntry(new EntryId(new Term(1), new LogIndex(index)), EntryKind.Command, bytes);
    }

    private (string Rule, string Text)? Apply(Command command, long at, params WrittenValue[] written)
    {
        var deleted = written.Count(change => change.Value is null);
        return _leases.Applied(command, new CommandResult(CommandStatus.Ok, 2, deleted), written, at);
    }

    private void Log(Command command) => _changes.Applied(1, [Entry(++_index, command)], [default], 0);
}
