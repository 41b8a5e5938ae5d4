using Kvorum.Node;
using Kvorum.Server.Load;

namespace Kvorum.Server.Tests.Budget;

public sealed class ProcessMemoryTests
{
    private const long MiB = 1 << 20;
    private const long Machine = 8_192 * MiB;

    [Theory]
    [InlineData(Machine, 256 * MiB, 192 * MiB)]
    [InlineData(192 * MiB, 200 * MiB, 150 * MiB)] // The runtime saw memory.max, but memory.high is lower.
    [InlineData(Machine, 16 * MiB, ProcessMemory.HeapBytesMin)]
    [InlineData(192 * MiB, 256 * MiB, null)] // The runtime saw the limit.
    [InlineData(48 * MiB, 64 * MiB, null)]
    [InlineData(Machine, 4 * Machine, null)]
    [InlineData(Machine, long.MaxValue, null)]
    public void The_heap_is_lowered_only_for_a_limit_that_the_runtime_missed(long runtime, long limit, long? expected)
    {
        long? heap = null;

        new ProcessMemory(runtime, () => limit, bytes =>
        {
            heap = bytes;
            return true;
        }).Start();

        Assert.Equal(expected, heap);
    }

    [Theory]
    [InlineData(10, 0, false, 8_192, 192, 96)]
    [InlineData(96, 0, false, 8_192, 192, 112)]
    [InlineData(160, 0, false, 8_192, 294, 184)]
    [InlineData(0, 100, false, 8_192, 600, 96)] // Leases are in memory with any engine.
    [InlineData(97, 0, true, 8_192, 192, 97)] // A restart does not raise the quota of a full node.
    [InlineData(96, 0, false, 192, 192, 96)] // Nor does it in a container.
    public void Live_data_raises_the_size_up_to_the_runtimes(
        long kept, long leases, bool isFull, long ceiling, long heap, long quota)
    {
        var size = MemorySizing.Fit(192 * MiB, ceiling * MiB, kept * MiB, leases * MiB, isFull);

        Assert.Equal((heap, quota), (size.BytesMax / MiB, size.DefaultQuotaBytes / MiB));
        Assert.InRange(size.DefaultQuotaBytes, 0, NodeOptions.LargestQuotaIn(size.BytesMax));
    }
}
