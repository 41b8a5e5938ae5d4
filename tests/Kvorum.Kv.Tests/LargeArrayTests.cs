using System.Diagnostics;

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
        if (Environment.GetEnvironmentVariable(LimitVariable) != $"{HeapBytes:x}")
        {
            await RunInLimitedProcessAsync(nameof(Dead_large_arrays_leave_an_eighth_of_a_limited_heap_free));
            return;
        }

        Assert.All<int>(
            [86_000, 90_000, 100_000, 120_000, 1 << 20],
            valueBytes => Assert.InRange(PeakOfOverwrites(valueBytes), HeapBytes / 2, HeapBytes / 8 * 7));
    }

    /// <summary>Half of the heap stays alive, as in a store at its default quota.</summary>
    private static long PeakOfOverwrites(int valueBytes)
    {
        GC.Collect(GC.MaxGeneration, GCCollectionMode.Aggressive, blocking: true, compacting: true);
        var (values, peak) = (new byte[HeapBytes / 2 / valueBytes][], 0L);
        for (var i = 0; i < 6 * values.Length; i++)
        {
            values[i % values.Length] = LargeArray.Allocate(valueBytes);
            peak = Math.Max(peak, GC.GetTotalMemory(forceFullCollection: false));
        }

        return peak;
    }

    private static async Task RunInLimitedProcessAsync(string test)
    {
        var start = new ProcessStartInfo(Environment.ProcessPath ?? "", ["--filter-method", $"*.{test}", "--no-ansi"])
        {
            RedirectStandardOutput = true,
            Environment = { [LimitVariable] = $"{HeapBytes:x}" },
        };
        using var process = Process.Start(start) ?? throw new InvalidOperationException("The test did not start.");
        var output = await process.StandardOutput.ReadToEndAsync(TestContext.Current.CancellationToken);
        await process.WaitForExitAsync(TestContext.Current.CancellationToken);
        Assert.True(process.ExitCode == 0 && output.Contains("succeeded: 1", StringComparison.Ordinal), output);
    }
}
