using System.Globalization;
using System.Runtime.InteropServices;

namespace Kvorum.Server;

/// <summary>
/// The backstop for memory outside the heap, for which Linux would kill the process. One thread at a time.
/// </summary>
internal sealed class ContainerLimit
{
    /// <summary>The size after the last collection, while the process has stayed above the threshold since.</summary>
    private long _collectedBytes;

    private delegate int MallocTrim(nuint padBytes);

    /// <summary>Above the runtime's threshold of high load, 90% of the container, returns all unused memory.</summary>
    /// <returns>What must still be freed to be a sixth below the threshold; 0 if it did nothing.</returns>
    public long MakeRoom()
    {
        var (threshold, bytes) = (GC.GetGCMemoryInfo().HighMemoryLoadThresholdBytes, AnonymousBytes());
        _collectedBytes = bytes < threshold ? 0 : _collectedBytes;

        // A collection stops the node, so one that did not help is repeated only if the process has grown.
        if (bytes < Math.Max(threshold, _collectedBytes + (threshold / 32)))
        {
            return 0;
        }

        ReleaseUnused();
        _collectedBytes = AnonymousBytes();
        return Math.Max(0, _collectedBytes - (threshold / 6 * 5));
    }

    private static void ReleaseUnused()
    {
        GC.Collect(2, GCCollectionMode.Aggressive, blocking: true, compacting: true);
        if (NativeLibrary.TryGetExport(NativeLibrary.GetMainProgramHandle(), "malloc_trim", out var trim))
        {
            _ = Marshal.GetDelegateForFunctionPointer<MallocTrim>(trim)(0); // glibc keeps what was freed.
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
