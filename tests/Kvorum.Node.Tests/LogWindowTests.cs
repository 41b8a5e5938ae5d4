using Kvorum.Kv;

namespace Kvorum.Node.Tests;

public sealed class LogWindowTests : IAsyncLifetime
{
    private const int KiB = 1024;

    private readonly TestCluster _cluster = new(1);
    private readonly LogWindow _window;

    /// <summary>A window of 100 KiB.</summary>
    public LogWindowTests() =>
        _window = new(_cluster.OptionsOf(1) with { InboxBytesMax = 300 * KiB, InboxMax = 80 }, new Inline());

    public async ValueTask InitializeAsync()
    {
        _cluster.Start(1);
        await _cluster.LeaderAsync();
    }

    public ValueTask DisposeAsync() => _cluster.DisposeAsync();

    [Fact]
    public void Nothing_waits_until_it_is_full_and_then_the_user_who_holds_least_goes_first()
    {
        var bobs = Enumerable.Range(0, 6).Select(_ => _window.Enter("bob", 25 * KiB, long.MaxValue)).ToArray();
        var alices = _window.Enter("alice", 25 * KiB, long.MaxValue);
        Assert.Equal([false, false, false, false, true, true], bobs.Select(place => place.MustWait));

        _window.Leave(bobs[0]);
        Assert.Equal((true, false), (alices.Task.IsCompletedSuccessfully, bobs[4].Task.IsCompleted));
        _window.Leave(bobs[1]);
        Assert.Equal((true, false), (bobs[4].Task.IsCompletedSuccessfully, bobs[5].Task.IsCompleted));
    }

    [Fact]
    public void A_write_whose_caller_has_left_keeps_its_place_until_it_is_applied()
    {
        _window.Leave(_window.Enter("bob", 100 * KiB, long.MaxValue), lastIndex: 7);
        var next = _window.Enter("bob", KiB, long.MaxValue);

        _window.OnTurn(1, _cluster[1].Status with { AppliedIndex = 6, LastLogIndex = 9 });
        Assert.False(next.Task.IsCompleted);
        _window.OnTurn(2, _cluster[1].Status with { AppliedIndex = 7, LastLogIndex = 9 });
        Assert.True(next.Task.IsCompletedSuccessfully);
    }

    [Fact]
    public async Task A_wait_ends_with_its_cause_and_takes_nothing()
    {
        var first = _window.Enter("bob", 100 * KiB, long.MaxValue);
        var waiting = Enumerable.Range(1, 80).Select(tick => _window.Enter("bob", KiB, tick)).ToArray();
        Assert.Throws<OverloadedException>(() => _window.Enter("bob", KiB, long.MaxValue));
        var alices = _window.Enter("alice", KiB, long.MaxValue);

        _window.OnTurn(1, _cluster[1].Status);
        _window.OnTurn(2, _cluster[1].Status with { Leader = null });
        Assert.Equal(LoadResource.Log, (await Assert.ThrowsAsync<OverloadedException>(() => waiting[0].Task)).Resource);
        await Assert.ThrowsAsync<NoLeaderException>(() => waiting[1].Task);

        Array.ForEach([.. waiting, first, alices], place => _window.Leave(place));
        Assert.False(_window.Enter("bob", 100 * KiB, long.MaxValue).MustWait);
        var last = _window.Enter("bob", KiB, long.MaxValue);
        _window.Stop("a test");
        await Assert.ThrowsAsync<NodeStoppedException>(() => last.Task);
    }

    [Theory]
    [InlineData(100, 10, 0, 0)]
    [InlineData(100, 0, 8_193, KiB)]
    [InlineData(50_000, 0, 0, 50_000)]
    [InlineData(0, LogWindow.UnitsMeasured + 1, 0, 25 * KiB)]
    public void A_write_costs_its_bytes_and_its_work(int valueBytes, long units, long pendingWrites, long cost)
    {
        var put = new Put("k"u8.ToArray(), new byte[valueBytes]);
        Assert.InRange(_window.CostOf(put, units, pendingWrites), cost, cost * 1.01);
    }

    [Fact]
    public void An_expensive_transaction_of_many_operations_is_in_flight_alone()
    {
        var read = new TxnOperation { Range = RangeQuery.Prefix("k"u8.ToArray()) };
        var txn = new Txn([], [new() { Txn = new([], [.. Enumerable.Repeat(read, 100)], []) }], []);

        _window.Enter("bob", _window.CostOf(txn, LogWindow.UnitsMeasured + 1, pendingWrites: 0), long.MaxValue);

        Assert.True(_window.Enter("bob", KiB, long.MaxValue).MustWait);
    }

    private sealed class Inline : IExecutor
    {
        public IWorker Attach(string name, Action turn, TimeSpan? every = null) => throw new NotSupportedException();

        public void Queue(IThreadPoolWorkItem work) => work.Execute();
    }
}
