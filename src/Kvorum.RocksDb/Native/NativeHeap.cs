using System.Runtime.InteropServices;

namespace Kvorum.RocksDb;

/// <summary>
/// Limits how much freed memory glibc's allocator retains for RocksDB. It does nothing with other C libraries.
/// </summary>
internal static unsafe class NativeHeap
{
    private static readonly TimeSpan TrimInterval = TimeSpan.FromSeconds(10);

    /// <summary>
    /// Pins glibc's mmap threshold at its initial value of 128 KiB. By default, glibc raises the threshold as large
    /// blocks are freed (mallopt(3)). Large blocks of RocksDB's cache would then be allocated from the per-thread
    /// arenas and fragment them, so that memory use grows beyond the cache's size.
    /// </summary>
    /// <remarks>The setting affects the entire process, so the application must opt in.</remarks>
    public static void PinMmapThreshold()
    {
        const int MmapThreshold = -3;
        var isEnabled = AppContext.TryGetSwitch("Kvorum.RocksDb.PinMmapThreshold", out var isAsked) && isAsked;
        var set = isEnabled ? Find("mallopt") : nint.Zero;
        if (set != 0)
        {
            _ = ((delegate* unmanaged<int, int, int>)set)(MmapThreshold, 128 << 10);
        }
    }

    /// <summary>
    /// Starts a timer that returns free pages to the system (malloc_trim(3)). glibc keeps up to eight malloc arenas per
    /// core, and a node's work moves between threads, and so between arenas. Without trimming, each arena would grow to
    /// the size of the block cache and never shrink.
    /// </summary>
    public static IDisposable? StartTrimming()
    {
        var trim = Find("malloc_trim");
        return trim != 0
            ? TimeProvider.System.CreateTimer(
                _ => ((delegate* unmanaged<nuint, int>)trim)(0), null, TrimInterval, TrimInterval)
            : null;
    }

    private static nint Find(string function) =>
        OperatingSystem.IsLinux() && NativeLibrary.TryLoad("libc.so.6", out var libc)
        && NativeLibrary.TryGetExport(libc, function, out var address)
            ? address
            : 0;
}
