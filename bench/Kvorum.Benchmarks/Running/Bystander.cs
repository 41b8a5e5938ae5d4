using System.Diagnostics;

namespace Kvorum.Benchmarks;

/// <summary>Writes, reads and renews a lease of 5 s, one call after the other, while something else happens.</summary>
internal static class Bystander
{
    private const string Key = "/bystander";
    private const int LeaseSeconds = 5;

    private static readonly TimeSpan Rest = TimeSpan.FromMilliseconds(100);

    /// <returns>The longest time between two rounds whose write and read succeeded, without the rest.</returns>
    public static async Task<(TimeSpan Pause, bool HasLostLease)> AccompanyAsync(StoreCaller caller, Func<Task> work)
    {
        var lease = await caller.GrantAsync(LeaseSeconds);
        var (pause, isLost, sinceServed) = (TimeSpan.Zero, false, Stopwatch.StartNew());
        var working = Task.Run(work);
        for (var isLast = false; !isLast;)
        {
            isLast = working.IsCompleted;
            var isServed = await SucceedsAsync(caller.PutAsync(Key, "x"));
            isServed &= await SucceedsAsync(caller.RangeAsync(StoreCaller.Key(Key)));
            var renewal = caller.RenewAsync(lease);
            isLost |= await SucceedsAsync(renewal) ? !await renewal : isLast;
            pause = sinceServed.Elapsed > pause ? sinceServed.Elapsed : pause;
            await Task.Delay(Rest);
            sinceServed = isServed ? Stopwatch.StartNew() : sinceServed;
        }

        await working;
        return (pause, isLost);
    }

    private static async Task<bool> SucceedsAsync(Task call)
    {
        await call.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        return call.IsCompletedSuccessfully;
    }
}
