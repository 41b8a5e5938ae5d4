using System.Globalization;
using System.Runtime.InteropServices;

namespace Kvorum.Server;

/// <summary>
/// A last defence against growth outside the managed heap, which could make Linux kill the process for exceeding its
/// container's memory limit. Not thread-safe.
/// </summary>
/// <param name="measure">Returns the size of the process, and the threshold of high load.</param>
/// <param name="releaseUnused">Collects garbage, and returns free memory to the system.</param>
internal sealed class ContainerLimit(Func<(long Bytes, long Threshold)> measure, Action releaseUnused)
{
    /// <summary>
    /// The process size after the last collection; reset to 0 when the size falls below the threshold.
    /// </summary>
    private long _collectedBytes;

    /// <summary>The bytes that connections held beyond the budget at the last collection.</summary>
    private long _lentBytes;

    public ContainerLimit()
        : this(() => (AnonymousBytes(), GC.GetGCMemoryInfo().HighMemoryLoadThresholdBytes), ReleaseUnused)
    {
    }

    private delegate int MallocTrim(nuint padBytes);

    /// <summary>
    /// Returns unused memory to the system if the process exceeds the runtime's high-load threshold, 90% of the
    /// container.
    /// </summary>
    /// <param name="lentBytes">The bytes that connections hold beyond the budget.</param>
    /// <returns>The bytes still to free to reach five sixths of the threshold; 0 if no collection ran.</returns>
    public long ReclaimMemory(long lentBytes)
    {
        // The memory of closed connections stays resident until the next collection.
        var closedBytes = Math.Max(0, _lentBytes - lentBytes);
        if (lentBytes == 0 && closedBytes == 0)
        {
            return 0;
        }

        var (bytes, threshold) = measure();
        _collectedBytes = bytes < threshold ? 0 : _collectedBytes;

        // A collection pauses the node. If the last one did not help, repeat it only after the process has grown or
        // connections have closed.
        if (bytes < Math.Max(threshold, _collectedBytes - closedBytes + (threshold / 32)))
        {
            return 0;
        }

        releaseUnused();
        _collectedBytes = measure().Bytes;
        _lentBytes = lentBytes;
        return Math.Max(0, _collectedBytes - (threshold / 6 * 5));
    }

    private static void ReleaseUnused()
    {
        GC.Collect(2, GCCollectionMode.Aggressive, blocking: true, compacting: true);
        if (NativeLibrary.TryGetExport(NativeLibrary.GetMainProgramHandle(), "malloc_trim", out var trim))
        {
            _ = Marshal.GetDelegateForFunctionPointer<MallocTrim>(trim)(0); // Otherwise glibc retains freed memory.
        }
    }

    /// <summary>The resident memory without mapped files, which the kernel can drop; 0 if it is unknown.</summary>
    private static long AnonymousBytes()
    {
        try
        {
            var pages = OperatingSystem.IsLinux() ? File.ReadAllText("/proc/self/statm").Split(' ') : [];
            return pages is [_, var resident, var mapped, ..] ? BytesOf(resident) - BytesOf(mapped) : 0;
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            return 0;
        }

        static long BytesOf(string pages) =>
            long.Parse(pages, CultureInfo.InvariantCulture) * Environment.SystemPageSize;
    }
}
