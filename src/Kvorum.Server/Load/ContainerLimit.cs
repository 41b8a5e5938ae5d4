using System.Globalization;
using System.Runtime.InteropServices;

namespace Kvorum.Server;

/// <summary>The backstop for memory outside the heap, for which Linux would kill the process.</summary>
internal static class ContainerLimit
{
    private delegate int MallocTrim(nuint padBytes);

    /// <summary>At 90% of the container, returns all unused memory to the system.</summary>
    /// <returns>What must still be freed to reach 75%; 0 if the process was below 90%.</returns>
    public static long MakeRoom()
    {
        var nearlyFull = GC.GetGCMemoryInfo().HighMemoryLoadThresholdBytes;
        if (!OperatingSystem.IsLinux() || Environment.WorkingSet < nearlyFull || AnonymousBytes() < nearlyFull)
        {
            return 0;
        }

        GC.Collect(2, GCCollectionMode.Aggressive, blocking: true, compacting: true);
        if (NativeLibrary.TryGetExport(NativeLibrary.GetMainProgramHandle(), "malloc_trim", out var trim))
        {
            _ = Marshal.GetDelegateForFunctionPointer<MallocTrim>(trim)(0); // glibc keeps what was freed.
        }

        return Math.Max(0, AnonymousBytes() - (nearlyFull / 90 * 75));
    }

    /// <summary>The resident memory without mapped files, which the kernel can drop.</summary>
    private static long AnonymousBytes()
    {
        var pages = File.ReadAllText("/proc/self/statm").Split(' ');
        var resident = long.Parse(pages[1], CultureInfo.InvariantCulture);
        var mapped = long.Parse(pages[2], CultureInfo.InvariantCulture);
        return (resident - mapped) * Environment.SystemPageSize;
    }
}
