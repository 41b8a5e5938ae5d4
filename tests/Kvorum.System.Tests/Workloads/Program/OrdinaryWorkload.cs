using System.Diagnostics;

namespace Kvorum.Workloads;

/// <summary>What an ordinary application does. It runs with every released client, so it uses 0.1's API.</summary>
internal abstract class OrdinaryWorkload(int workers)
{
    public virtual Task PrepareAsync() => Task.CompletedTask;

    /// <summary>Runs until either limit is reached, and then checks the store.</summary>
    /// <returns>The operations done and their duration, without the check.</returns>
    public async Task<(long Operations, TimeSpan Time)> RunAsync(long stepsMax, TimeSpan timeMax)
    {
        var clock = Stopwatch.StartNew();
        var steps = 0L;
        var operations = 0L;
        await Parallel.ForAsync(0, workers, Concurrently(workers), async (worker, failed) =>
        {
            while (!failed.IsCancellationRequested
                && clock.Elapsed < timeMax
                && Interlocked.Increment(ref steps) <= stepsMax)
            {
                Interlocked.Add(ref operations, await StepAsync(worker));
            }
        });
        var time = clock.Elapsed;
        await FinishTurnAsync();
        return (operations, time);
    }

    protected static ParallelOptions Concurrently(int count) => new() { MaxDegreeOfParallelism = count };

    protected static void Expect<T>(string what, T expected, T found)
    {
        if (!EqualityComparer<T>.Default.Equals(expected, found))
        {
            throw new InvalidDataException($"{what}: expected {expected}, found {found}.");
        }
    }

    protected static byte[] RandomBytes(int count, int seed)
    {
        var bytes = new byte[count];
        new Random(seed).NextBytes(bytes);
        return bytes;
    }

    /// <returns>The number of operations that it did.</returns>
    protected abstract Task<int> StepAsync(int worker);

    protected virtual Task FinishTurnAsync() => Task.CompletedTask;
}
