using System.Diagnostics;
using System.Globalization;
using Kvorum.Server.Documents;

namespace Kvorum.Server.Metrics;

/// <summary>Writes process and runtime metrics under their conventional Prometheus names.</summary>
internal static class ProcessMetrics
{
    public static void Write(PrometheusWriter page, DateTimeOffset startedAt)
    {
        using var process = Process.GetCurrentProcess();
        page.Counter("process_cpu_seconds_total", "User and system CPU time.", process.TotalProcessorTime.TotalSeconds);
        page.Gauge("process_resident_memory_bytes", "Resident memory.", process.WorkingSet64);
        page.Gauge("process_virtual_memory_bytes", "Reserved address space.", process.VirtualMemorySize64);
        page.Gauge("process_start_time_seconds", "Server start time in Unix seconds.",
            startedAt.ToUnixTimeMilliseconds() / 1000.0);
        if (OperatingSystem.IsLinux())
        {
            var open = Directory.EnumerateFileSystemEntries("/proc/self/fd").Count();
            var limit = OpenFilesMax();
            page.Gauge("process_open_fds", "Open file descriptors.", open);
            page.Gauge("process_max_fds", "Limit of open file descriptors.", limit);
            page.Gauge("os_fd_used", "Open file descriptors.", open);
            page.Gauge("os_fd_limit", "Limit of open file descriptors.", limit);
        }

        page.Counter("dotnet_gc_pause_seconds_total", "Total garbage collection pause time.",
            GC.GetTotalPauseDuration().TotalSeconds);
        page.Header("dotnet_gc_collections_total", "Collections by generation.", "counter");
        for (var generation = 0; generation <= GC.MaxGeneration; generation++)
        {
            page.Sample("dotnet_gc_collections_total", GC.CollectionCount(generation),
                ("generation", generation.ToString("D", null)));
        }

        page.Gauge("dotnet_gc_heap_size_bytes", "Managed heap after the last collection.",
            GC.GetGCMemoryInfo().HeapSizeBytes);
        page.Counter("dotnet_gc_allocated_bytes_total", "Managed bytes allocated.", GC.GetTotalAllocatedBytes());
        page.Gauge("dotnet_thread_pool_threads", "Thread pool size.", ThreadPool.ThreadCount);
        page.Gauge("dotnet_thread_pool_queue_length", "Work items waiting for a thread.",
            ThreadPool.PendingWorkItemCount);
    }

    /// <summary>
    /// Reads the soft open-file limit from the line "Max open files  SOFT  HARD  files" (proc_pid_limits(5)).
    /// </summary>
    private static double OpenFilesMax() => File.ReadLines("/proc/self/limits")
        .Select(line => line.Split(' ', StringSplitOptions.RemoveEmptyEntries))
        .Select(words => words is ["Max", "open", "files", var soft, ..] ? soft : null)
        .Max(soft => long.TryParse(soft, CultureInfo.InvariantCulture, out var limit) ? limit : 0);
}
