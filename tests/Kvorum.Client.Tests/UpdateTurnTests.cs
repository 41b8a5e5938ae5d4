namespace Kvorum.Client.Tests;

[Collection(ClusterCollection.Name)]
public sealed class UpdateTurnTests(ClusterFixture nodes)
{
    private static readonly TimeSpan Limit = TimeSpan.FromSeconds(5);

    private readonly TestClock _clock = new() { HoldsTimers = true };
    private readonly string _name = $"turns-{Guid.NewGuid():N}";

    [Fact]
    public Task Updates_of_one_dictionary_take_one_attempt_and_one_revision_each() =>
        AssertOneAttemptEachAsync(nodes.Client, _name);

    /// <summary>The load lasts until every client has had its share, so a starved client gives up.</summary>
    [Fact]
    public async Task None_of_100_callers_in_each_of_three_clients_gives_up()
    {
        var written = new int[3];
        await Task.WhenAll(nodes.Cluster.Nodes.Select(async (node, index) =>
        {
            await using var client = new KvorumClient($"Endpoints={node.ClientUrl};Timeout=30s");
            await using var totals = await DistributedDictionary<int>.OpenAsync(client, _name);
            await Task.WhenAll(Enumerable.Range(0, 100).Select(async _ =>
            {
                while (written.Min() < 100)
                {
                    await totals.AddOrUpdateAsync("hits", 1, total => total + 1);
                    Interlocked.Increment(ref written[index]);
                }
            }));
        })).WaitAsync(4 * Wait.Usual);

        Assert.Equal(written.Sum(), (await nodes.Client.GetJsonAsync<int>($"{_name}/hits"))?.Value);
    }

    [Fact]
    public async Task A_function_that_blocks_or_throws_holds_up_neither_other_keys_nor_its_own_for_long()
    {
        await using var totals = await DistributedDictionary<int>.OpenAsync(nodes.Client, _name);
        await totals.SetAsync("slow", 0);
        await Assert.ThrowsAsync<NotSupportedException>(
            () => totals.UpdateAsync("slow", _ => throw new NotSupportedException()));
        using var release = new ManualResetEventSlim();
        var entered = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
        var slow = Task.Run(() => totals.UpdateAsync("slow", total =>
        {
            entered.TrySetResult();
            return release.Wait(2 * Wait.Usual) ? total + 10 : -1;
        }));
        await entered.Task;

        Assert.Equal(1, await totals.AddOrUpdateAsync("other", 1, total => total + 1).WaitAsync(Wait.Usual));
        Assert.Equal(1, await totals.UpdateAsync("slow", total => total + 1).WaitAsync(Wait.Usual));
        release.Set();

        Assert.Equal(11, await slow);
    }

    [Fact]
    public async Task Turns_pass_in_order_around_a_cancelled_caller_and_leave_nothing_behind()
    {
        var turns = new UpdateTurns(_clock, Limit);
        using var cancel = new CancellationTokenSource();
        var first = await turns.TakeAsync("a", default);
        var (cancelled, second, third) =
            (turns.TakeAsync("a", cancel.Token), turns.TakeAsync("a", default), turns.TakeAsync("a", default));
        (await turns.TakeAsync("b", default).WaitAsync(Wait.Usual)).Dispose();

        await cancel.CancelAsync();
        await Assert.ThrowsAnyAsync<OperationCanceledException>(() => cancelled);
        Assert.False(second.IsCompleted);
        first.Dispose();
        first.Dispose();
        using (await second.WaitAsync(Wait.Usual))
        {
            Assert.False(third.IsCompleted);
        }

        (await third.WaitAsync(Wait.Usual)).Dispose();
        Assert.Equal(0, turns.Count);
    }

    [Fact]
    public async Task A_long_wait_fails_behind_an_outage_but_not_behind_a_write()
    {
        var turns = new UpdateTurns(_clock, Limit);
        var first = await turns.TakeAsync("a", default);
        var waiting = Enumerable.Range(0, 3).Select(_ => turns.TakeAsync("a", default)).ToArray();
        _clock.Advance(Limit);
        var recent = turns.TakeAsync("a", default);

        first.EndAfterWrite(TimeSpan.Zero);
        (await waiting[0]).EndAfterFailure(new KvorumOutcomeUnknownException("no response"));

        await Assert.AllAsync(waiting[1..], wait => Assert.ThrowsAsync<KvorumUnavailableException>(() => wait));
        (await recent).Dispose();
        Assert.Equal(0, turns.Count);
    }

    [Fact]
    public async Task A_long_wait_fails_behind_an_update_that_gave_up()
    {
        var turns = new UpdateTurns(_clock, Limit);
        var first = await turns.TakeAsync("a", default);
        var waiting = Enumerable.Range(0, 2).Select(_ => turns.TakeAsync("a", default)).ToArray();
        _clock.Advance(Limit);
        var recent = turns.TakeAsync("a", default);

        first.EndAfterFailure(new KvorumContentionException("gave up"));

        await Assert.AllAsync(
            waiting, wait => Assert.ThrowsAsync<KvorumContentionException>(() => wait.WaitAsync(Wait.Usual)));
        (await recent.WaitAsync(Wait.Usual)).Dispose();
        Assert.Equal(0, turns.Count);
    }

    [Fact]
    public async Task A_run_of_writes_is_followed_by_a_pause_for_other_processes()
    {
        var (turns, attempt) = (new UpdateTurns(_clock, Limit), TimeSpan.FromMilliseconds(10));
        var waiting = Enumerable.Range(0, UpdateTurns.WritesBetweenPauses + 1)
            .Select(_ => turns.TakeAsync("a", default)).ToArray();
        foreach (var wait in waiting[..^1])
        {
            (await wait.WaitAsync(Wait.Usual)).EndAfterWrite(attempt);
        }

        var endPause = await _clock.NextTimerAsync(UpdateTurns.PauseAttempts * attempt);
        Assert.False(waiting[^1].IsCompleted);
        endPause();

        (await waiting[^1].WaitAsync(Wait.Usual)).Dispose();
    }

    [Fact]
    public async Task The_number_of_pending_updates_is_limited()
    {
        var turns = new UpdateTurns(_clock, Limit);
        var pending = Enumerable.Range(0, UpdateTurns.PendingMax).Select(_ => turns.TakeAsync("a", default)).ToArray();

        await Assert.ThrowsAsync<KvorumUnavailableException>(() => turns.TakeAsync("a", default));

        Assert.False(pending[^1].IsCompleted);
    }

    internal static async Task AssertOneAttemptEachAsync(KvorumClient client, string name)
    {
        await using var totals = await DistributedDictionary<int>.OpenAsync(client, name);
        await totals.SetAsync("hits", 0);
        var attempts = 0;

        var results = await Task.WhenAll(Enumerable.Range(0, 100).Select(_ => totals.UpdateAsync("hits", total =>
        {
            Interlocked.Increment(ref attempts);
            return total + 1;
        })));

        Assert.Equal(Enumerable.Range(1, 100), results);
        Assert.Equal((100, 101), (attempts, (await client.GetAsync($"{name}/hits"))?.Version));
    }
}
