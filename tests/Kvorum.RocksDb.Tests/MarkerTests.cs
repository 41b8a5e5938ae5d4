using Kvorum.Kv;
using Kvorum.Kv.Tests;

namespace Kvorum.RocksDb.Tests;

/// <summary>When the engine merges its files to remove deletion markers, and when it must not.</summary>
public sealed class MarkerTests : IDisposable
{
    private const int Many = SpaceReclaimer.MarkersMin;

    private readonly TestDirectory _directory = new();

    public void Dispose() => _directory.Dispose();

    [Theory]
    [InlineData(Many - 1, 0)]
    [InlineData(Many, Many * SpaceReclaimer.BytesPerMarker)]
    public void Markers_that_are_few_for_the_size_of_the_store_cause_no_merge(int markers, int otherBytes)
    {
        using var script = Open();
        script.Put("other", new string('v', otherBytes));
        Delete(script, markers);

        script.Maintain();

        Assert.False(((RocksEngine)script.Engine).IsMerging);
        Assert.InRange(MarkersPassed(script), markers, long.MaxValue);
    }

    [Fact]
    public void A_disk_that_is_nearly_full_gets_neither_a_merge_nor_a_rebuilt_index()
    {
        using var disk = SmallDisk.TryMount(_directory.Path, 32 << 20, out var reason);
        Assert.SkipWhen(disk is null, reason);
        using var script = Open();
        Delete(script, Many);
        Assert.Throws<IOException>(script.Engine.DemandRoom);

        script.Maintain();

        Assert.False(((RocksEngine)script.Engine).IsMerging);
        Assert.InRange(MarkersPassed(script), Many, long.MaxValue);
        Assert.Null(ChangeIndexTests.Changes(script, from: 1));
    }

    [Fact]
    public void Many_markers_are_removed_without_further_writes()
    {
        using var script = Open();
        Delete(script, 2 * Many);

        AssertOneMergeRemovesMarkers(script);
    }

    [Fact]
    public void Markers_from_before_a_restart_are_removed_once_they_are_many_for_the_size_of_the_store()
    {
        using (var before = Open())
        {
            before.Put("other", new string('v', 10 * Many * SpaceReclaimer.BytesPerMarker));
            Delete(before, 2 * Many);
            before.Compact(before.Revision);
            Assert.False(((RocksEngine)before.Engine).IsMerging);
            Assert.InRange(MarkersPassed(before), 2 * Many, long.MaxValue);
            before.Engine.Compact(before.Delete("other"));
            before.Publish();
        }

        using var script = Open();

        AssertOneMergeRemovesMarkers(script);
    }

    private static void AssertOneMergeRemovesMarkers(EngineScript script)
    {
        script.Maintain();

        Assert.True(SpinWait.SpinUntil(() => !((RocksEngine)script.Engine).IsMerging, Wait.Usual));
        Assert.Equal(0, MarkersPassed(script));
        script.Maintain();
        Assert.False(((RocksEngine)script.Engine).IsMerging);
    }

    /// <summary>Every tenth key stays, so no run is long enough for a scan to remember it.</summary>
    private static void Delete(EngineScript script, int count)
    {
        for (var key = 0; key < count; key++)
        {
            script.Put($"{key:d5}", "");
            script.Delete($"{key:d5}");
            _ = key % 10 == 0 ? script.Put($"{key:d5}-kept", "") : 0;
        }

        script.Publish();
    }

    private static long MarkersPassed(EngineScript script)
    {
        var before = PerfCounters.Sum("internal_delete_skipped_count");
        script.Show();
        return PerfCounters.Sum("internal_delete_skipped_count") - before;
    }

    private EngineScript Open()
    {
        // RocksDB's own merges would remove markers, too.
        var options = new RocksOptions { WriteBufferBytes = 64 << 20, IsFrozen = true };
        var script = new EngineScript(RocksEngine.Open(_directory.Path, options));
        script.Engine.UseClusterVersion(ClusterVersion.Latest);
        return script;
    }
}
