using Kvorum.Raft;

namespace Kvorum.Node.Tests;

/// <summary>Default timeouts: 100 ticks to a second, impaired after five seconds.</summary>
public sealed class ImpairmentDetectorTests : IDisposable
{
    private const int Second = 100;

    private static readonly NodeOptions Options =
        new() { Name = "n1", Node = 1, ClusterId = 7, Voters = [1, 2, 3], DataPath = "unused" };

    private readonly LineLogger _log = new();
    private readonly ImpairmentDetector _judge;
    private Vitals _vitals = new(new(9), new(9), new(9), new(9), default, false, HasLeader: true, false, false);
    private long _now;

    public ImpairmentDetectorTests() => _judge = new ImpairmentDetector(Options, _log);

    public void Dispose() => _log.Dispose();

    [Theory]
    [InlineData(600)]
    [InlineData(4_000)]
    public void Slow_syncs_that_end_impair_nothing(int milliseconds)
    {
        for (var i = 0; i < 50; i++)
        {
            Sync(milliseconds / 10);
        }

        Assert.Empty(_log.Lines);
    }

    [Fact]
    public void A_hung_disk_refuses_only_once_the_others_have_moved_on()
    {
        _vitals = _vitals with { Last = new(10) };
        Sync(6 * Second);
        Assert.Equal((Impairment.DiskHung, false), (_judge.Impairment, _judge.IsRefusing));
        LeaderCommitted(10);
        Run(1);
        Assert.Equal(Impairment.DiskHung, _judge.Refusal(isWrite: false, 3_600 * Second)?.Impairment);
    }

    [Fact]
    public void A_pause_of_the_process_is_no_hung_disk()
    {
        _vitals = _vitals with { SyncAge = TimeSpan.FromMinutes(1) };
        Run(TickClock.TicksMax);
        Assert.Equal(Impairment.None, _judge.Impairment);
    }

    [Fact]
    public void A_disk_that_hangs_again_and_again_is_one_impairment()
    {
        for (var i = 0; i < 10; i++)
        {
            Sync(6 * Second);
        }

        Assert.StartsWith("This node is impaired: its disk does not finish a sync. Check", Assert.Single(_log.Lines));
        _vitals = _vitals with { SyncAge = default };
        Run(1);
        Assert.Equal("This node has recovered; it was impaired for 55 s.", _log.Lines[^1]);
    }

    [Fact]
    public void Warnings_are_ten_seconds_apart()
    {
        for (var i = 0; i < 30; i++)
        {
            _vitals = _vitals with { IsDiskFull = i % 2 == 0 };
            Run(Second);
        }

        Assert.Equal(6, _log.Lines.Count);
    }

    [Fact]
    public void A_full_follower_reads_until_it_misses_an_entry()
    {
        _vitals = _vitals with { IsDiskFull = true };
        Run(1);
        Assert.NotNull(_judge.Refusal(isWrite: true, Second));
        Assert.Null(_judge.Refusal(isWrite: false, Second));
        LeaderCommitted(10);
        Run(1);
        Assert.NotNull(_judge.Refusal(isWrite: false, Second));
    }

    [Fact]
    public void A_follower_far_behind_refuses_all_but_patient_callers_until_it_has_nearly_caught_up()
    {
        Follow(lagTicks: 4 * Second);
        Assert.Equal((Impairment.None, true), (_judge.Impairment, _judge.IsLagging));
        Follow(lagTicks: 6 * Second);
        Assert.Equal(Impairment.FarBehind, _judge.Refusal(isWrite: true, 5 * Second)?.Impairment);
        Assert.Null(_judge.Refusal(isWrite: true, 30 * Second));
        Follow(lagTicks: 2 * Second);
        Assert.True(_judge.IsRefusing);
        Follow(lagTicks: Second);
        Assert.Equal(Impairment.None, _judge.Impairment);
    }

    [Fact]
    public void Time_without_a_leader_is_not_time_behind()
    {
        LeaderCommitted(10);
        _vitals = _vitals with { HasLeader = false };
        Run(60 * Second);
        Assert.Equal(Impairment.None, _judge.Impairment);
    }

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public void A_stalled_state_machine_refuses_unless_the_node_is_alone(bool isAlone)
    {
        _vitals = _vitals with { Last = new(10), Commit = new(10), IsLeader = true, IsAlone = isAlone };
        Run(6 * Second);
        Assert.Equal((Impairment.ApplyStalled, !isAlone), (_judge.Impairment, _judge.IsRefusing));
    }

    [Theory]
    [InlineData(1_000, false)]
    [InlineData(1_000_000, true)]
    public void Renewals_are_relayed_while_large_entries_arrive(int bytes, bool isRelayed)
    {
        LogEntry[] entries = [new(default, EntryKind.Command, new byte[bytes])];
        _judge.OnReceived(new AppendEntries(default, new(2), new(1), new(1), default, default, entries));
        Run(1);
        Assert.Equal((isRelayed, false), (_judge.IsLagging, _judge.IsRefusing));
        Run(Options.ElectionTicks);
        Assert.False(_judge.IsLagging);
    }

    private void LeaderCommitted(ulong index) =>
        _judge.OnReceived(new ReadIndexReply(default, new(2), new(1), new(1), 1, true, new LogIndex(index)));

    /// <summary>The leader commits an entry per tick, which this node applies so much later.</summary>
    private void Follow(int lagTicks)
    {
        for (var i = 0; i < 20 * Second; i++)
        {
            LeaderCommitted((ulong)_now + 10);
            var own = new LogIndex((ulong)Math.Max(9, _now + 10 - lagTicks));
            _vitals = _vitals with { Last = own, Durable = own, Commit = own, Applied = own };
            Run(1);
        }
    }

    private void Sync(int ticks)
    {
        for (var i = 1; i <= ticks; i++)
        {
            _vitals = _vitals with { SyncAge = i * Options.TickInterval };
            Run(1);
        }
    }

    private void Run(int ticks)
    {
        for (var i = 0; i < ticks; i++)
        {
            _judge.Tick(++_now, _vitals);
        }
    }
}
