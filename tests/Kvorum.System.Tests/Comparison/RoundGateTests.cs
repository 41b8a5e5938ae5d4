namespace Kvorum.SystemTests.Comparison;

public sealed class RoundGateTests
{
    [Fact]
    public async Task Round_that_runs_alone_waits_for_earlier_ones_and_holds_later_ones_back()
    {
        var gate = new RoundGate();
        var first = new TaskCompletionSource<int>();
        var started = 0;

        var shared = gate.RunAsync(isAlone: false, () => first.Task);
        var beside = gate.RunAsync(isAlone: false, StartAsync);
        var alone = gate.RunAsync(isAlone: true, StartAsync);
        var later = gate.RunAsync(isAlone: false, StartAsync);

        Assert.Equal(1, await beside.WaitAsync(Wait.Usual));
        Assert.Equal(1, started);
        first.SetResult(0);
        var order = await Task.WhenAll(shared, alone, later).WaitAsync(Wait.Usual);
        Assert.Equal([0, 2, 3], order);

        Task<int> StartAsync() => Task.FromResult(Interlocked.Increment(ref started));
    }
}
