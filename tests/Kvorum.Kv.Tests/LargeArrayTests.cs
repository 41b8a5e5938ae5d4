using System.Diagnostics;
using System.Runtime.CompilerServices;

namespace Kvorum.Kv.Tests;

public sealed class LargeArrayTests
{
    private const long HeapBytes = 192 << 20;
    private const string LimitVariable = "DOTNET_GCHeapHardLimit";

    /// <summary>
    /// Whether a small allocation fails in a full heap depends on its moment, so this checks that the heap never gets
    /// full. With one thread and no background collection, that depends only on the sizes.
    /// </summary>
    [Fact]
    public async Task Dead_large_arrays_leave_an_eighth_of_a_limited_heap_free()
    {
        if (await RanInLimitedProcessAsync(HeapBytes))
        {
            return;
        }

        Assert.All<int>(
            [86_000, 90_000, 100_000, 120_000, 1 << 20],
            valueBytes => Assert.InRange(PeakOfOverwrites(valueBytes), HeapBytes / 2, HeapBytes / 8 * 7));
    }

    [Fact]
    public async Task Dead_large_arrays_do_not_grow_with_the_live_ones()
    {
        if (await RanInLimitedProcessAsync(8L << 30))
        {
            return;
        }

        Assert.All<long>(
            [100 << 20, 1_000 << 20],
            liveBytes => Assert.InRange(PeakOfOverwrites(1 << 20, liveBytes) - liveBytes, 0, 64 << 20));
    }

    /// <param name="liveBytes">By default half of the heap, as in a store at its default quota.</param>
    private static long PeakOfOverwrites(int valueBytes, long liveBytes = HeapBytes / 2)
    {
        GC.Collect(GC.MaxGeneration, GCCollectionMode.Aggressive, blocking: true, compacting: true);
        var (values, peak) = (new byte[liveBytes / valueBytes][], 0L);
        for (var i = 0; i < 6 * values.Length; i++)
        {
            values[i % values.Length] = LargeArray.Allocate(valueBytes);
            peak = Math.Max(peak, GC.GetTotalMemory(forceFullCollection: false));
        }

        return peak;
    }

    /// <returns>False in that process.</returns>
    private static async Task<bool> RanInLimitedProcessAsync(long heapBytes, [CallerMemberName] string test = "")
    {
        if (Environment.GetEnvironmentVariable(LimitVariable) == $"{heapBytes:x}")
        {
            return false;
        }

        var start = new ProcessStartInfo(Environment.ProcessPath ?? "", ["--filter-method", $"*.{test}", "--no-ansi"])
        {
            RedirectStandardOutput = true,
            Environment = { [LimitVariable] = $"{heapBytes:x}" },
        };
        using var process = Process.Start(start) ?? throw new InvalidOperationException("The test did not start.");
        var output = await process.StandardOutput.ReadToEndAsync(TestContext.Current.CancellationToken);
        await process.WaitForExitAsync(TestContext.Current.CancellationToken);
        Assert.True(process.ExitCode == 0 && output.Contains("succeeded: 1", StringComparison.Ordinal), output);
        return true;
    }
}
