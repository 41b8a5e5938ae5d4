using Kvorum.Node;
using Kvorum.Server.Documents;
using Kvorum.Server.Hosting;
using Kvorum.Server.Load;
using Kvorum.Server.Settings;
using Kvorum.Server.Tests.Health;

namespace Kvorum.Server.Tests.Budget;

/// <summary>When a node returns memory and disk space, and above all when it does not.</summary>
public sealed class SpaceReturnTests
{
    private const long MiB = 1 << 20;

    private static readonly ServerOptions Alone = FakeKvorum.Options with { IsAloneInProcess = true };

    [Theory]
    [InlineData(2, 0, 300)]
    [InlineData(10, 0, 300)]
    [InlineData(10, 0, 60)]
    [InlineData(10, 300, 300)] // Kubernetes keeps the last period.
    [InlineData(100, 300, 300)]
    public void A_store_that_is_compacted_regularly_and_refills_returns_nothing(int mebibytes, int kept, int period)
    {
        var peak = (1 + ((kept + period) * mebibytes)) * MiB;

        var estimates = Estimate(3_600, second => (1 + ((kept + (second % period)) * mebibytes)) * MiB);

        Assert.DoesNotContain(estimates, needed => SpaceReturn.IsMemoryDue(peak, needed));
        Assert.DoesNotContain(estimates, needed => SpaceReturn.IsSnapshotDue(2 * peak, needed));
    }

    [Theory]
    [InlineData(0)]
    [InlineData(100_000)]
    public void An_idle_or_lightly_written_store_returns_both_after_one_whole_window(int bytesPerSecond)
    {
        const long Peak = 1_200 * MiB;

        var estimates = Estimate(40, second => second < 5 ? Peak : MiB + (second * bytesPerSecond));

        Assert.Equal([false, true], estimates.Select(needed => SpaceReturn.IsMemoryDue(Peak, needed)));
        Assert.Equal([false, true], estimates.Select(needed => SpaceReturn.IsSnapshotDue(Peak, needed)));
    }

    [Fact]
    public void A_small_gain_is_not_worth_the_work()
    {
        Assert.False(SpaceReturn.IsMemoryDue(250 * MiB, 0));
        Assert.False(SpaceReturn.IsMemoryDue(10_000 * MiB, 5_001 * MiB));
        Assert.False(SpaceReturn.IsMergeDue(128 * MiB, 0));
        Assert.False(SpaceReturn.IsMergeDue(4_000 * MiB, 1_000 * MiB));
        Assert.False(SpaceReturn.IsSnapshotDue(512 * MiB, 0));
        Assert.False(SpaceReturn.IsSnapshotDue(4_000 * MiB, 1_000 * MiB));
    }

    [Fact]
    public void A_larger_setting_keeps_its_log()
    {
        var patient = Alone.WithNode(node => node with { SnapshotLogBytes = 4_096 * MiB });

        Assert.Equal(3_001 * MiB, SpaceReturn.ReplaceableBytes(MiB, 3_000 * MiB, Alone));
        Assert.Equal(MiB, SpaceReturn.ReplaceableBytes(MiB, 3_000 * MiB, patient));
        Assert.Equal(900 * MiB, SpaceReturn.ReplaceableBytes(900 * MiB, 3_000 * MiB, patient));
    }

    [Fact]
    public void The_log_stays_for_a_connected_follower_that_is_behind_and_for_a_replay()
    {
        Assert.False(SpaceReturn.IsLogNeeded(Leader(match: 100, isConnected: true), 100, null));
        Assert.False(SpaceReturn.IsLogNeeded(Leader(match: 50, isConnected: false), 100, null));
        Assert.True(SpaceReturn.IsLogNeeded(Leader(match: 50, isConnected: true), 100, null));
        Assert.True(SpaceReturn.IsLogNeeded(Leader(100, isConnected: true) with { AppliedIndex = 9 }, 100, null));
    }

    [Fact]
    public void The_log_stays_for_an_archive_that_may_lack_entries()
    {
        var status = Leader(match: 100, isConnected: true);
        var current = new ArchiveStatus("archive", IsWriting: true, "t", 9, LagSeconds: 0, Problem: null, 0, 0);

        Assert.False(SpaceReturn.IsLogNeeded(status, 100, current));
        Assert.True(SpaceReturn.IsLogNeeded(status, 100, current with { LagSeconds = 6 }));
        Assert.True(SpaceReturn.IsLogNeeded(status, 100, current with { IsWriting = false, IsUnshared = true }));
        Assert.True(SpaceReturn.IsLogNeeded(status, 100, current with { IsWriting = false, AccessProblem = "down" }));
    }

    [Theory]
    [InlineData(200, false)]
    [InlineData(228, true)]
    [InlineData(null, true)]
    public void No_file_is_written_to_a_disk_that_it_would_fill(int? freeMiB, bool hasRoom) =>
        Assert.Equal(hasRoom, SpaceReturn.HasRoom(freeMiB * MiB, 100 * MiB, Alone));

    [Fact]
    public void Only_a_short_collection_in_a_process_of_its_own_blocks()
    {
        var hasty = Alone with { ElectionTimeout = TimeSpan.FromMilliseconds(100) };

        Assert.True(HeapLimit.MayCompact(Alone, 60 * MiB, 900 * MiB));
        Assert.False(HeapLimit.MayCompact(FakeKvorum.Options, 60 * MiB, 900 * MiB));
        Assert.False(HeapLimit.MayCompact(Alone with { LocalNodes = 3 }, 60 * MiB, 900 * MiB));
        Assert.False(HeapLimit.MayCompact(hasty, 60 * MiB, 900 * MiB));
        Assert.False(HeapLimit.MayCompact(Alone, 500 * MiB, 900 * MiB));
        Assert.False(HeapLimit.MayCompact(Alone, 60 * MiB, 9_000 * MiB));
        Assert.False(HeapLimit.MayCompact(Alone, 60 * MiB, 100 * MiB));
    }

    [Fact]
    public void Three_nodes_get_over_a_quarter_of_a_large_machine_each() =>
        Assert.InRange(ServerLimits.MachineShareOf(24_576 * MiB / 10 * 9, 3), 6_144 * MiB, 8_192 * MiB / 9 * 8);

    private static NodeStatus Leader(ulong match, bool isConnected) => FakeKvorum.Leading with
    {
        AppliedIndex = 100,
        Members = [FakeKvorum.Leading.Members[1] with { Match = match, IsConnected = isConnected }],
    };

    private static long[] Estimate(int seconds, Func<int, long> dataBytes)
    {
        var demand = new SpaceDemand();
        return [.. Enumerable.Range(0, seconds).Select(second => demand.Add(dataBytes(second))).OfType<long>()];
    }
}
