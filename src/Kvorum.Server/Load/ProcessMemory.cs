using Kvorum.Node;
using Kvorum.Server.Settings;

namespace Kvorum.Server.Load;

/// <summary>
/// Keeps the runtime's heap limit at three quarters of the lowest limit of the process's cgroups, as the runtime does
/// for the limits that it sees. The heap gets more while the node's state needs it, but never more than the runtime
/// chose. Only the program uses this class: an embedded node leaves the runtime to its application. Thread-safe.
/// </summary>
/// <param name="runtimeBytes">The heap limit that the runtime chose.</param>
/// <param name="readLimit">Returns the lowest limit of the cgroups; <see cref="long.MaxValue"/> for none.</param>
/// <param name="trySetHeap">Sets the heap limit. Returns false if more than that is committed.</param>
internal sealed class ProcessMemory(long runtimeBytes, Func<long> readLimit, Func<long, bool> trySetHeap)
{
    /// <summary>The smallest heap for which a node sizes itself. A soft limit can be far lower.</summary>
    public const long HeapBytesMin = 96 << 20;

    /// <summary>A change of the heap limit pauses all threads, so a growing heap gets this much in advance.</summary>
    private const long StepBytes = 16 << 20;

    /// <summary>How often the limits are read, and a heap limit that is too high is lowered.</summary>
    private static readonly TimeSpan Interval = TimeSpan.FromSeconds(2);

    private readonly Lock _lock = new();
    private long _heapBytes = runtimeBytes;
    private long _limitBytes = long.MaxValue;
    private volatile MemorySizing? _sizing;

    /// <summary>The instance that controls this process; null unless <see cref="TakeControl"/> made one.</summary>
    public static ProcessMemory? Own { get; private set; }

    /// <summary>The runtime's high memory load threshold, or 90% of a limit that the runtime does not see.</summary>
    public static long HighLoadBytes => Math.Min(
        GC.GetGCMemoryInfo().HighMemoryLoadThresholdBytes, (Own?.LimitBytes ?? long.MaxValue) / 10 * 9);

    public long RuntimeBytes { get; } = runtimeBytes;

    /// <summary>The lowest limit of the cgroups at the last reading; <see cref="long.MaxValue"/> for none.</summary>
    public long LimitBytes => Volatile.Read(ref _limitBytes);

    /// <summary>The limit for which the node's queues and caches were sized.</summary>
    public long StartLimitBytes { get; private set; } = long.MaxValue;

    /// <summary>The node's size; null until it has caught up.</summary>
    public MemorySize? Size => _sizing is { IsSettled: true } sizing ? sizing.Size : null;

    /// <summary>The heap that the limit allows.</summary>
    public long AllowedBytes => Math.Min(RuntimeBytes, Math.Max(HeapBytesMin, LimitBytes / 4 * 3));

    /// <summary>
    /// Lowers this process's heap limit, unless its user has configured one. Call it before reading the settings, whose
    /// defaults follow that limit.
    /// </summary>
    public static void TakeControl()
    {
        if (Own is null && OperatingSystem.IsLinux() && !IsHeapConfigured())
        {
            var runtimeBytes = GC.GetGCMemoryInfo().TotalAvailableMemoryBytes;
            Own = new ProcessMemory(runtimeBytes, static () => CgroupMemory.Read("/").LowestBytes, TrySetHeap);
            Own.Start();
        }
    }

    /// <summary>Returns the instance that controls a node's process; null if the node shares its process.</summary>
    public static ProcessMemory? Of(ServerOptions options) => options.IsAloneInProcess ? Own : null;

    public void Start()
    {
        StartLimitBytes = readLimit();
        Volatile.Write(ref _limitBytes, StartLimitBytes);
        TryLower(() => AllowedBytes);
    }

    /// <summary>Returns the sizing for a node that is about to open.</summary>
    /// <param name="heapBytes">The heap limit for which the node's settings were made.</param>
    public MemorySizing NewSizing(long heapBytes, bool hasDefaultQuota)
    {
        var sizing = new MemorySizing(Math.Min(heapBytes, RuntimeBytes), RuntimeBytes, hasDefaultQuota)
        {
            AllowedBytes = AllowedBytes,
            Loading = () => Raise(GC.GetTotalMemory(forceFullCollection: false) / 3 * 4),
            Growing = Raise,
        };
        _sizing = sizing;
        return sizing;
    }

    /// <summary>Follows changes of the limit, and of what the node needs.</summary>
    public async Task RunAsync(ServerOptions options, TimeProvider time, CancellationToken stop)
    {
        using var timer = new PeriodicTimer(Interval, time);
        for (var failures = 0L; await timer.WaitForNextTickAsync(stop).ConfigureAwait(false);)
        {
            // Dropped history stays committed until it is collected. Try that in the 1st, 2nd, 4th, 8th... round.
            failures = Follow() ? 0 : failures + 1;
            if (long.IsPow2(failures))
            {
                await HeapLimit.ReturnFreedAsync(options, time, stop).ConfigureAwait(false);
            }
        }
    }

    /// <returns>False if the heap limit is too high, but cannot be lowered before memory is returned.</returns>
    public bool Follow()
    {
        Volatile.Write(ref _limitBytes, readLimit());
        if (_sizing is not { } sizing)
        {
            return true;
        }

        sizing.AllowedBytes = AllowedBytes;
        return !sizing.IsSettled || TryLower(() => sizing.HeapBytes);
    }

    /// <remarks>The runtime's own list of settings does not tell a configured limit from one that it derived.</remarks>
    private static bool IsHeapConfigured() =>
        Environment.GetEnvironmentVariables().Keys.OfType<string>().Any(
            static name => name.Split('_', 2) is ["DOTNET" or "COMPlus", var setting]
                && (setting.StartsWith("GCHeapHardLimit", StringComparison.Ordinal)
                    || setting is "GCTotalPhysicalMemory"))
        || AppContext.GetData("System.GC.HeapHardLimit") is not null
        || AppContext.GetData("System.GC.HeapHardLimitPercent") is not null;

    private static bool TrySetHeap(long bytes)
    {
        try
        {
            AppContext.SetData("GCHeapHardLimit", (ulong)bytes);
            GC.RefreshMemoryLimit();
            return true;
        }
        catch (InvalidOperationException)
        {
            return false;
        }
    }

    /// <param name="wanted">It is called under the lock, so that no later <see cref="Raise"/> is undone.</param>
    private bool TryLower(Func<long> wanted)
    {
        lock (_lock)
        {
            var bytes = wanted();
            _heapBytes = bytes < _heapBytes && trySetHeap(bytes) ? bytes : _heapBytes;
            return _heapBytes <= bytes;
        }
    }

    private void Raise(long neededBytes)
    {
        lock (_lock)
        {
            var bytes = Math.Min(RuntimeBytes, neededBytes + StepBytes);
            _heapBytes = neededBytes > _heapBytes && bytes > _heapBytes && trySetHeap(bytes) ? bytes : _heapBytes;
        }
    }
}
