namespace Kvorum.Node.Tests;

/// <summary>On any thread: no wake is lost, no two turns overlap, and a blocked one stops nothing.</summary>
public sealed class ThreadExecutorTests
{
    private static readonly TimeSpan Patience = Wait.Usual;

    private readonly ThreadExecutor _executor = new();

    [Fact]
    public void A_lent_thread_runs_the_workers_that_it_woke_and_those_that_they_woke()
    {
        List<(string, Thread)> turns = [];
        var second = _executor.Attach("second", () => turns.Add(("second", Thread.CurrentThread)));
        var first = _executor.Attach("first", () =>
        {
            second.Wake(Handoff.AfterTurn);
            turns.Add(("first", Thread.CurrentThread));
        });

        using (var loan = new ThreadLoan(() => Assert.Fail("No turn blocks.")))
        {
            first.Wake(Handoff.AfterTurn);
            Assert.Empty(turns);
            Assert.True(loan.RunWorkers());
        }

        Assert.Equal([("first", Thread.CurrentThread), ("second", Thread.CurrentThread)], turns);
        first.Stop();
        second.Stop();
    }

    [Fact]
    public async Task A_turn_for_callers_runs_on_the_pool_and_the_next_worker_on_its_own_thread()
    {
        var other = new TaskCompletionSource<string?>(TaskCreationOptions.RunContinuationsAsynchronously);
        var second = _executor.Attach("second", () => other.SetResult(Thread.CurrentThread.Name));
        var isOnPool = false;
        var first = _executor.Attach("first", () =>
        {
            isOnPool = Thread.CurrentThread.IsThreadPoolThread;
            second.Wake(Handoff.AfterTurn);
        });

        first.Wake(Handoff.AfterCallers);

        Assert.Equal("second", await other.Task.WaitAsync(Patience, TestContext.Current.CancellationToken));
        Assert.True(isOnPool);
        first.Stop();
        second.Stop();
    }

    [Fact]
    public async Task A_blocked_turn_gets_its_thread_replaced_and_the_next_one_runs_on_the_workers_own()
    {
        using var replaced = new ManualResetEventSlim();
        using var overtaken = new ManualResetEventSlim();
        var next = new TaskCompletionSource<string?>(TaskCreationOptions.RunContinuationsAsynchronously);
        var isFirst = true;
        var queued = _executor.Attach("queued", overtaken.Set);
        var slow = _executor.Attach("slow", () =>
        {
            if (!isFirst)
            {
                next.SetResult(Thread.CurrentThread.Name);
                return;
            }

            isFirst = false;
            WaitHandle.WaitAll([replaced.WaitHandle, overtaken.WaitHandle], Patience);
        });

        IWorker? ticker = null;
        var starter = _executor.Attach("starter", () =>
        {
            queued.Wake(Handoff.AfterTurn);
            slow.Wake(Handoff.AfterTurn);
        });
        var attempts = 0;
        using (var loan = new ThreadLoan(() => (++attempts < 3 ? throw NoThread() : replaced).Set()))
        {
            // The supervisor may start only once the turn blocks, or it could give that turn to its own thread.
            starter.Wake(Handoff.AfterTurn);
            var supervised = Task.Run(() =>
            {
                SpinWait.SpinUntil(() => !Volatile.Read(ref isFirst), Patience);
                ticker = _executor.Attach("ticker", () => { }, TimeSpan.FromMilliseconds(1));
            }, TestContext.Current.CancellationToken);
            Assert.False(loan.RunWorkers());
            Assert.True(overtaken.IsSet);
            slow.Wake(Handoff.AfterTurn);
            SpinWait.SpinUntil(() => supervised.IsCompleted, Patience);
            ticker?.Stop();
            loan.RunWorkers();
        }

        Assert.Equal("slow", await next.Task.WaitAsync(Patience, TestContext.Current.CancellationToken));
        Assert.Equal(3, attempts);
        Array.ForEach([queued, slow, starter], worker => worker.Stop());

        static OutOfMemoryException NoThread() => new InsufficientMemoryException();
    }

    [Fact]
    public async Task Every_wake_is_followed_by_a_turn_and_turns_never_overlap()
    {
        const int Rounds = 2_000;
        Handoff?[] ways = [null, Handoff.AfterTurn, Handoff.AfterTurn, Handoff.AfterCallers];
        var asked = new int[ways.Length];
        var served = new int[ways.Length];
        var (inside, overlaps) = (0, 0);
        var worker = _executor.Attach("worker", () =>
        {
            Interlocked.Add(ref overlaps, Interlocked.Increment(ref inside) - 1);
            lock (served)
            {
                asked.CopyTo(served, 0);
                Monitor.PulseAll(served);
            }

            Interlocked.Decrement(ref inside);
        });

        await Task.WhenAll(ways.Select((_, way) => Task.Factory.StartNew(
            () => Call(way), CancellationToken.None, TaskCreationOptions.LongRunning, TaskScheduler.Default)));

        worker.Stop();
        Assert.Equal(0, overlaps);

        void Call(int way)
        {
            using var loan = ways[way] is Handoff.AfterTurn ? new ThreadLoan(() => { }) : null;
            for (var round = 1; round <= Rounds; round++)
            {
                Volatile.Write(ref asked[way], round);
                Action wake = ways[way] is { } handoff ? () => worker.Wake(handoff) : worker.Wake;
                wake();
                loan?.RunWorkers();
                lock (served)
                {
                    while (served[way] < round)
                    {
                        Assert.True(Monitor.Wait(served, Patience), $"Wake {round} by {ways[way]} was lost.");
                    }
                }
            }
        }
    }

    [Fact]
    public void Stop_waits_for_a_turn_on_another_thread_and_none_follows()
    {
        var cancel = TestContext.Current.CancellationToken;
        using var begun = new ManualResetEventSlim();
        using var stopping = new ManualResetEventSlim();
        var (turns, hasEnded) = (0, false);
        IWorker worker = null!;
        worker = _executor.Attach("worker", () =>
        {
            turns++;
            begun.Set();
            stopping.Wait(Patience, cancel);
            SpinWait.SpinUntil(() => ((ThreadWorker)worker).IsStopped, Patience);
            worker.Wake();
            hasEnded = true;
        });
        worker.Wake(Handoff.AfterCallers);
        Assert.True(begun.Wait(Patience, cancel));

        stopping.Set();
        worker.Stop();

        Assert.True(hasEnded);
        using var loan = new ThreadLoan(() => { });
        worker.Wake(Handoff.AfterTurn);
        loan.RunWorkers();
        Assert.Equal(1, turns);
    }
}
