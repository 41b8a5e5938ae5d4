using Kvorum.Kv;
using Kvorum.Kv.Tests;

namespace Kvorum.RocksDb.Tests;

public sealed class SpaceTests
{
    private const int Quota = 4 << 20;

    [Fact]
    public void Sizes_are_counted_and_stored_from_version_5_on_and_say_where_to_compact()
    {
        const int Row = 64 + 5 + 100;
        using var directory = new TestDirectory();
        var options = new RocksOptions { IsCompressed = false };
        using (var script = new EngineScript(RocksEngine.Open(directory.Path, options)))
        {
            Write(script, 10_000);
            script.Maintain();
            Assert.Equal(0, script.Engine.HistoryBytes);

            script.Engine.UseClusterVersion(ClusterVersion.Unattended);
            Assert.True(script.Engine.DoMaintenance()); // The count goes on beside writes and a compaction.
            Write(script, 1_000);
            script.Compact(script.Engine.FindCompaction(2_000 * Row));
            Write(script, 0);
            Assert.Equal(7_001, script.Engine.CompactedRevision);
            script.Engine.Flush();
        }

        using (var engine = RocksEngine.Open(directory.Path, options))
        {
            Assert.Equal((9_000 * Row, 4_000 * Row), (engine.DataBytes, engine.HistoryBytes));
        }

        var database = new Database(directory.Path, options);
        var stored = database.Get(database.NewestReads, [0, 0, 0, 0, (byte)'b']);
        var work = database.Get(
            database.NewestReads, Keys.Superseded(1, new Revision(11_001, 0), Obsolete.Row | Obsolete.Sized));
        database.Release();
        Assert.Equal(
            "00000001" + "02" + "3030393939" + "0000" + "0000000000001771" + "00000000" + "A9000000",
            Convert.ToHexString(work ?? []));
        Assert.Equal("C8E40C0000000000A0500A0000000000", Convert.ToHexString(stored ?? []));

        static void Write(EngineScript script, int count)
        {
            Enumerable.Range(0, count).ToList().ForEach(i => script.Put($"{i % 5_000:d5}", new string('v', 100)));
            script.Publish();
        }
    }

    [Fact]
    public void Dropping_compressed_history_lowers_the_size_at_once_and_by_what_was_asked()
    {
        using var directory = new TestDirectory();
        var options = new RocksOptions { IsFrozen = true }; // RocksDB's own merge would change the compression.
        using var script = new EngineScript(RocksEngine.Open(directory.Path, options));
        var engine = script.Engine;
        engine.UseClusterVersion(ClusterVersion.Unattended);
        script.Maintain();
        var (random, noise) = (new Random(1), new byte[750]);
        for (var i = 0; i < 2_000; i++)
        {
            random.NextBytes(noise);
            script.Put($"{i % 100}", Convert.ToBase64String(noise).PadRight(4_000));
            script.Publish();
        }

        engine.Flush();
        Assert.True(SpinWait.SpinUntil(() => engine.DataBytes < 3_000_000, 60_000));
        var before = engine.DataBytes;
        Assert.InRange(before, 2_000_000, 3_000_000);
        script.Compact(engine.FindCompaction(before / 4));

        Assert.InRange(engine.CompactedRevision, 550, 650);
        Assert.InRange(engine.DataBytes, before * 7 / 10, before * 8 / 10);
    }

    [Fact]
    public void A_few_large_rows_that_were_compacted_leave_the_disk_on_request()
    {
        using var directory = new TestDirectory();
        var options = new RocksOptions { IsCompressed = false };
        using var script = new EngineScript(RocksEngine.Open(directory.Path, options));
        var engine = script.Engine;
        engine.UseClusterVersion(ClusterVersion.Unattended);
        script.Maintain();
        Enumerable.Range(0, 16).ToList().ForEach(_ => script.Put("k", new string('v', Quota / 16)));
        script.Publish();
        engine.Flush();
        script.Compact(script.Revision);
        Assert.False(((RocksEngine)engine).IsMerging);
        Assert.True(SpinWait.SpinUntil(() => engine.BytesUsed > Quota / 2, 60_000));

        engine.RequestShrink();
        script.Maintain();

        Assert.True(SpinWait.SpinUntil(() => engine.BytesUsed < Quota / 4, 60_000));
    }

    [Fact]
    public void A_store_that_is_short_of_disk_space_frees_compacted_rows_as_soon_as_the_merge_fits()
    {
        using var directory = new TestDirectory();
        using var disk = SmallDisk.TryMount(directory.Path, 4 * Quota, out var reason);
        Assert.SkipWhen(disk is null, reason);
        var options = new RocksOptions { WriteBufferBytes = 4 * Quota, IsCompressed = false };
        using var script = new EngineScript(RocksEngine.Open(directory.Path, options));
        var engine = script.Engine;
        engine.UseClusterVersion(ClusterVersion.Unattended);
        script.Maintain();
        Enumerable.Range(0, 16).ToList().ForEach(key => script.Put($"{key}", new string('v', Quota / 16)));
        script.Publish();
        Enumerable.Range(0, 8).ToList().ForEach(key => script.Delete($"{key}"));
        script.Publish();
        engine.Flush();
        Assert.True(SpinWait.SpinUntil(() => engine.BytesUsed is > Quota and < Quota / 8 * 9, 60_000));
        engine.LimitWaste(Quota);

        disk.Fill();
        Assert.Throws<IOException>(engine.DemandRoom);
        disk.Free(); // For RocksDB's own compactions. The engine goes by what it last measured.
        script.Compact(script.Revision);
        Assert.False(SpinWait.SpinUntil(() => engine.BytesUsed < Quota, 1_500));

        Assert.Throws<IOException>(engine.DemandRoom);
        script.Maintain();
        Assert.True(SpinWait.SpinUntil(() => engine.BytesUsed < Quota / 4 * 3, 60_000));
    }

    [Theory]
    [InlineData(1 << 20, false)]
    [InlineData(64 << 20, false)] // Everything is still in the write buffer.
    [InlineData(1 << 20, true)]
    [InlineData(64 << 20, true)]
    public void A_store_above_its_quota_frees_compacted_rows_without_further_writes(long writeBuffer, bool isCounted)
    {
        using var directory = new TestDirectory();
        var options = new RocksOptions { WriteBufferBytes = writeBuffer, ReclaimAboveBytes = Quota };
        using var script = new EngineScript(RocksEngine.Open(directory.Path, options));
        script.Engine.UseClusterVersion(isCounted ? ClusterVersion.Unattended : ClusterVersion.Initial);
        script.Engine.LimitWaste(Quota);
        script.Maintain();
        var (random, value) = (new Random(1), new byte[Quota / 15]); // The files stay below 1.5 times the quota.
        for (var key = 0; key < 16; key++)
        {
            random.NextBytes(value);
            script.Put($"{key}", Convert.ToBase64String(value));
            script.Publish();
        }

        Assert.True(SpinWait.SpinUntil(() => script.Engine.BytesUsed > Quota, 60_000));
        for (var key = 0; key < 16; key++)
        {
            script.Delete($"{key}");
        }

        script.Put("kept", "1");
        script.Publish();
        script.Compact(script.Revision);

        Assert.True(SpinWait.SpinUntil(() => script.Engine.BytesUsed < Quota / 4, 60_000));
        Assert.Equal($"kept@{script.Revision}=1", script.ShowAll());
    }
}
