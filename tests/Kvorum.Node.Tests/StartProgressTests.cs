using Kvorum.Kv;
using Kvorum.Raft;

namespace Kvorum.Node.Tests;

public sealed class StartProgressTests : IDisposable
{
    private readonly IEngine _engine = MemoryEngine.Create();
    private readonly StartProgress _start;

    public StartProgressTests() => _start = new(new KvMachine(_engine, new KvOptions()), heartbeatTicks: 10);

    public void Dispose() => _engine.Dispose();

    [Fact]
    public void A_node_trusts_nothing_before_it_has_looked_at_its_log() =>
        Assert.Equal(new StartState(StartPhase.Starting, LocalData.Outdated, IsAuthKnown: false), _start.Current);

    [Fact]
    public void A_follower_asks_once_per_heartbeat_until_it_has_a_read_index()
    {
        Assert.False(_start.Tick(1, hasLeader: false));
        Assert.Equal([2, 12, 22], Enumerable.Range(2, 25).Where(now => _start.Tick(now, hasLeader: true)));

        _start.OnReadIndex(new LogIndex(7));

        Assert.False(_start.Tick(100, hasLeader: true));
    }

    [Fact]
    public void A_follower_goes_through_the_phases_in_order_and_never_back()
    {
        Assert.Equal(StartPhase.Starting, Follow(hasLeader: false, knowsLeaderCommit: false, applied: 6));
        Assert.Equal(StartPhase.HeardLeader, Follow(hasLeader: true, knowsLeaderCommit: false, applied: 6));
        Assert.Equal(StartPhase.HeardLeader, Follow(hasLeader: false, knowsLeaderCommit: false, applied: 6));
        _start.OnReadIndex(new LogIndex(7));
        _start.OnReadIndex(new LogIndex(9));

        Assert.Equal(StartPhase.CatchingUp, Follow(hasLeader: false, knowsLeaderCommit: true, applied: 6));
        Assert.Equal(StartPhase.Warm, Follow(hasLeader: true, knowsLeaderCommit: true, applied: 7));
        Assert.Equal(StartPhase.Warm, _start.Current.Phase);
    }

    [Fact]
    public void A_node_that_has_led_is_warm_and_asks_nothing()
    {
        _start.Advance(isLeader: true, hasLeader: true, knowsLeaderCommit: false, LogIndex.Zero);

        Assert.Equal(StartPhase.Warm, Follow(hasLeader: false, knowsLeaderCommit: false, applied: 0));
        Assert.False(_start.Tick(1, hasLeader: true));
    }

    [Fact]
    public void The_data_is_outdated_until_readers_can_see_the_first_target()
    {
        var entry = new EntryId(new Term(1), new LogIndex(7));
        _start.OnCommitted(entry.Index);
        _start.OnCommitted(new LogIndex(9));
        _start.OnApplied(entry, readable: LogIndex.Zero);
        Assert.Equal((LocalData.Outdated, false), (_start.Current.Data, _start.UpToDate.IsCompleted));

        _start.OnApplied(entry, readable: entry.Index);

        Assert.Equal((LocalData.Current, true), (_start.Current.Data, _start.UpToDate.IsCompleted));
    }

    private StartPhase Follow(bool hasLeader, bool knowsLeaderCommit, ulong applied) =>
        _start.Advance(isLeader: false, hasLeader, knowsLeaderCommit, new LogIndex(applied));
}
