using Kvorum.Server.Health;
using Kvorum.Server.Load;

namespace Kvorum.Commands.Tests.Doctor;

public sealed class CgroupMemoryTests
{
    private const long None = long.MaxValue;
    private const long MiB = 1 << 20;

    [Theory]
    [InlineData("0::/a/b", "a/b/memory.max=7 a/b/memory.high=max a/memory.max=9", 7, None)]
    [InlineData("0::/a/b", "a/b/memory.max=max a/memory.max=9 a/memory.high=5", 9, 5)]
    [InlineData("0::/a", "a/memory.max=7 other/memory.max=1 a/child/memory.max=1", 7, None)]
    [InlineData("0::/", "memory.max=7", 7, None)]
    [InlineData("0::/../a", "memory.max=7", None, None)]
    [InlineData("4:memory:/docker/a\n3:cpu:/b\n0::/", "memory/memory.limit_in_bytes=7", 7, None)]
    [InlineData("4:cpu,memory:/a/b", "cpu,memory/a/memory.limit_in_bytes=7", 7, None)]
    [InlineData("0::/a", "a/memory.max= memory.high=-1", None, None)]
    [InlineData("unknown", "memory.max=7", None, None)]
    public void The_lowest_limits_of_the_cgroup_and_its_parents_are_read(
        string groups, string files, long max, long high)
    {
        using var root = new TemporaryDirectory();
        Assert.Equal(new CgroupMemory(None, None), CgroupMemory.Read(root.Path));
        var limits = files.Split(' ').Select(file => $"sys/fs/cgroup/{file}");
        foreach (var file in limits.Append($"proc/self/cgroup={groups}"))
        {
            var path = root.At(file.Split('=')[0]);
            Directory.CreateDirectory($"{Path.GetDirectoryName(path)}");
            File.WriteAllText(path, $"{file.Split('=')[1]}\n");
        }

        Assert.Equal(new CgroupMemory(max, high), CgroupMemory.Read(root.Path));
    }

    [Theory]
    [InlineData(256 * MiB, None, 8_192 * MiB, true)]
    [InlineData(None, 256 * MiB, 8_192 * MiB, true)]
    [InlineData(256 * MiB, 200 * MiB, 192 * MiB, true)]
    [InlineData(256 * MiB, 256 * MiB, 192 * MiB, false)]
    [InlineData(256 * MiB, None, 192 * MiB, false)]
    [InlineData(512 * MiB, 256 * MiB, 192 * MiB, false)] // DOTNET_GCHeapHardLimit fits both.
    [InlineData(16_384 * MiB, None, 8_192 * MiB, false)]
    [InlineData(None, None, 8_192 * MiB, false)]
    public void Only_a_limit_below_the_nodes_size_gets_a_note(long max, long high, long heapBytes, bool isNoted) =>
        Assert.Equal(isNoted, MemoryNotes.OfFixedHeap("n1", new CgroupMemory(max, high), heapBytes).Any());
}
