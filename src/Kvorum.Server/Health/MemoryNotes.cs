using Kvorum.Node;
using Kvorum.Server.Documents;
using Kvorum.Server.Load;
using Kvorum.Server.Settings;

namespace Kvorum.Server.Health;

/// <summary>The notes for a node whose size does not match the memory limit of its cgroups. Thread-safe.</summary>
internal sealed class MemoryNotes(ServerOptions options, TimeProvider time)
{
    private static readonly TimeSpan ReadInterval = TimeSpan.FromSeconds(10);

    private volatile Reading? _last;

    /// <summary>Returns a note if a node that does not control its heap is too large for its cgroups.</summary>
    /// <param name="heapBytes">The runtime's heap limit.</param>
    public static IEnumerable<Note> OfFixedHeap(string node, CgroupMemory cgroup, long heapBytes)
    {
        // If the runtime has seen the limit, the heap is three quarters of it, and the node also uses the rest.
        var sizedBytes = Math.Abs((cgroup.BytesMax / 4 * 3) - heapBytes) < 1 << 20 ? cgroup.BytesMax : heapBytes;
        if (cgroup.LowestBytes < sizedBytes)
        {
            yield return new Note(
                "memory-limit-unseen",
                $"The node has sized itself for {SizeText.Of(sizedBytes)} of memory, but its cgroup allows "
                    + $"{SizeText.Of(cgroup.LowestBytes)}. It can be killed or stall as it grows.",
                $"Restart the process with DOTNET_GCHeapHardLimit=0x{cgroup.LowestBytes / 4 * 3:X}, which is 3/4 of "
                    + "the limit. First check that its data fits: the memory engine's default quota is half of that.",
                [node]);
        }
    }

    /// <summary>Returns the notes for a node that sizes itself.</summary>
    public static IEnumerable<Note> OfOwnHeap(string node, ProcessMemory memory, ServerOptions options)
    {
        var limit = memory.LimitBytes;
        if (memory.Size is { } size && size.AllowedBytes == memory.AllowedBytes
            && NeededLimit(size, options) > limit)
        {
            var needed = NeededLimit(size, options);
            var quota = options is { Engine: null, EngineBytesMax: null }
                ? $" and a quota of {SizeText.Of(size.DefaultQuotaBytes)}"
                : "";
            yield return new Note(
                "memory-limit-too-low",
                $"The node's cgroup allows {SizeText.Of(limit)} of memory, which is too little for the node and its "
                    + $"live data. So that writes continue, it has a heap of {SizeText.Of(size.BytesMax)}{quota}. It "
                    + "can be killed or stall as it grows.",
                $"Raise the limit (under systemd, MemoryMax= and MemoryHigh=) to at least {SizeText.Of(needed)}, or "
                    + $"delete data{(options.Engine is null ? ", or use --engine rocksdb" : "")}. Then restart it.",
                [node]);
        }

        // A limit above the memory that the runtime found changes nothing.
        var start = memory.StartLimitBytes;
        if (limit != start && Math.Min(limit, start) / 4 * 3 <= memory.RuntimeBytes)
        {
            yield return new Note(
                "memory-limit-changed",
                $"The memory limit of the node's cgroup has changed from {TextOf(start)} to {TextOf(limit)}, but its "
                    + "queues and caches keep their sizes.",
                "Restart the node.", [node]);
        }

        static string TextOf(long bytes) => bytes > long.MaxValue / 2 ? "none" : SizeText.Of(bytes);
    }

    public IEnumerable<Note> Of(string node)
    {
        if (ProcessMemory.Of(options) is { } memory)
        {
            return OfOwnHeap(node, memory, options);
        }

        var last = _last;
        if (last is null || time.GetElapsedTime(last.Timestamp) >= ReadInterval)
        {
            last = new Reading(CgroupMemory.Read("/"), time.GetTimestamp());
            _last = last;
        }

        return OfFixedHeap(node, last.Cgroup, GC.GetGCMemoryInfo().TotalAvailableMemoryBytes);
    }

    /// <summary>Returns the limit under which a node gets this size by default.</summary>
    private static long NeededLimit(MemorySize size, ServerOptions options) =>
        Math.Max(size.BytesMax, options is { Engine: null, EngineBytesMax: null } ? 2 * size.DefaultQuotaBytes : 0)
        / 3 * 4;

    private sealed record Reading(CgroupMemory Cgroup, long Timestamp);
}
