using System.Globalization;
using System.Runtime.InteropServices;

namespace Kvorum.Server.Load;

/// <summary>
/// A last defence against memory growth outside the managed heap, which could make Linux kill the process for exceeding
/// its container's memory limit. Not thread-safe.
/// </summary>
/// <param name="measure">Returns the process's memory usage, and the runtime's high memory load threshold.</param>
/// <param name="releaseUnused">Collects garbage, and returns free memory to the system.</param>
internal sealed class ContainerLimit(Func<(long Bytes, long Threshold)> measure, Action releaseUnused)
{
    /// <summary>
    /// The process size after the last collection; reset to 0 when the size falls below the threshold.
    /// </summary>
    private long _collectedBytes;

    /// <summary>
    /// The bytes that connections held in excess of their memory budget at the last garbage collection.
    /// </summary>
    private long _lentBytes;

    public ContainerLimit()
        : this(() => (AnonymousBytes(), ProcessMemory.HighLoadBytes), ReleaseUnused)
    {
    }

    private delegate int MallocTrim(nuint padBytes);

    /// <summary>
    /// Collects garbage and returns unused memory to the system, if the process's memory usage exceeds the runtime's
    /// high memory load threshold (90% of the container's limit).
    /// </summary>
    /// <param name="lentBytes">The bytes that connections hold in excess of their memory budget.</param>
    /// <returns>
    /// The bytes that must still be freed to bring usage down to five sixths of the threshold; 0 if no collection ran.
    /// </returns>
    public long ReclaimMemory(long lentBytes)
    {
        // Estimate the memory of connections that have closed. It stays resident until the next garbage collection.
        var closedBytes = Math.Max(0, _lentBytes - lentBytes);
        if (lentBytes == 0 && closedBytes == 0)
        {
            return 0;
        }

        var (bytes, threshold) = measure();
        _collectedBytes = bytes < threshold ? 0 : _collectedBytes;

        // A garbage collection pauses the node. If the last collection left memory usage above the threshold, collect
        // again only after the process has grown or connections have closed.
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

    /// <summary>
    /// Returns the process's resident memory, excluding file-backed pages because the kernel can evict those; 0 if it
    /// is unknown.
    /// </summary>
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
