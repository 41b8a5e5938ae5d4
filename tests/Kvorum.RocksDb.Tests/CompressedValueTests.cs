using Kvorum.Kv;
using Kvorum.Kv.Tests;
using Kvorum.Raft;

namespace Kvorum.RocksDb.Tests;

/// <summary>Large values that the engine compresses before RocksDB gets them, from cluster version 8.</summary>
public sealed class CompressedValueTests : IDisposable
{
    /// <summary>The LZ4 block of <see cref="Large"/>: a literal, a match of 8,186 bytes, and five literals.</summary>
    private static readonly string Block = $"1F760100{new string('F', 64)}07507676767676";

    private static readonly string Large = new('v', Compression.ValueBytesMin);

    private readonly TestDirectory _directory = new();

    public void Dispose() => _directory.Dispose();

    [Theory]
    [InlineData("nothing", true)]
    [InlineData("the longest value", true)]
    [InlineData("an upgrade that is not finalized", false)]
    [InlineData("a store that fits into the cache", false)]
    [InlineData("a store that is short of room", false)]
    [InlineData("a disk that was not measured", false)]
    [InlineData("compression that is turned off", false)]
    [InlineData("a value that is too short", false)]
    [InlineData("a value that is too long", false)]
    [InlineData("a value that shrinks by a tenth", false)]
    public void A_value_is_compressed_only_where_that_is_allowed_and_gains(string difference, bool isCompressed)
    {
        const int CacheBytes = 1 << 20;
        var noise = new byte[9_000];
        new Random(1).NextBytes(noise);
        var value = difference switch
        {
            "the longest value" => new string('v', Compression.ValueBytesMax),
            "a value that is too short" => Large[1..],
            "a value that is too long" => new string('v', Compression.ValueBytesMax + 1),
            "a value that shrinks by a tenth" => EngineScript.Text(noise).PadRight(10_000),
            _ => Large,
        };
        var options = new RocksOptions
        {
            BlockCacheBytes = difference is "a store that fits into the cache" ? 2 * CacheBytes : CacheBytes,
            IsCompressed = difference is not "compression that is turned off",
        };
        using (var script = new EngineScript(RocksEngine.Open(_directory.Path, options)))
        {
            script.Engine.UseClusterVersion(
                ClusterVersion.CompressedValues - (difference is "an upgrade that is not finalized" ? 1 : 0));
            script.Engine.LimitWaste(
                difference is "a disk that was not measured" ? long.MaxValue : TestDirectory.RoomyBytes);
            script.Maintain();
            script.Put("fills the cache", new string('f', CacheBytes));
            script.Publish();
            if (difference is "a store that is short of room")
            {
                script.Engine.LimitWaste(4 * CacheBytes);
                script.Publish();
            }

            script.Put("k", value);
            Assert.True(script.Engine.TryGetNewest("k"u8, out var staged));
            Assert.Equal(value, EngineScript.Text(staged.Value));
            script.Publish();
        }

        Assert.Equal(isCompressed, _directory.Stored(Table.Values)[1].Split('=')[1].Length < 2 * value.Length);
        Assert.Equal(isCompressed ? 24 : 16, StoredSizes().Length); // Release 0.4 demands 16.
        using var reopened = RocksEngine.Open(_directory.Path, options);
        using var view = reopened.OpenView();
        Assert.Equal(value, EngineScript.Get(view, "k", view.Revision));
    }

    [Fact]
    public void The_layout_is_stable()
    {
        using (var test = Open())
        {
            test.Put("a", Large);
            test.Put("a", Large);
            test.Machine.Publish();
        }

        string[] expected =
        [
            "00000001 01 61 = 0300000000000000 00000080 0200000000000000 0200000000000000 0000000000000000 "
                + "00200000 D51F0000",
            "00000001 03 0000000000000003 00000000 0C = 00000001 02 610000 0000000000000002 00000000 D51F0000 41200000",
            $"00000001 40 610000 0000000000000002 00000000 = {Block}",
            $"00000001 40 610000 0000000000000003 00000000 = {Block}",
        ];
        Assert.Equal(
            expected.Select(row => string.Concat(row.Split(' '))),
            _directory.Stored(Table.Newest, Table.Superseded, Table.Values));
        Assert.Equal("4120000000000000" + "4120000000000000" + "AA3F000000000000", Convert.ToHexString(StoredSizes()));
    }

    [Theory]
    [InlineData("")]
    [InlineData("5076767676")] // It ends within its literals.
    [InlineData("507676767676")] // It is a value of five bytes.
    [InlineData("1F760900FF07507676767676")] // A match starts before the value.
    public void A_block_that_does_not_yield_the_value_is_corruption(string block)
    {
        using (var test = Open())
        {
            test.Put("a", Large);
            test.Machine.Publish();
        }

        var database = new Database(_directory.Path, TestDirectory.Options);
        using (var batch = new Batch())
        {
            batch.Put(Keys.Value(1, "a"u8, new Revision(2, 0)), Convert.FromHexString(block));
            database.Write(batch);
        }

        database.LetGo();
        using var damaged = Open();
        Assert.Throws<EngineCorruptException>(() => damaged.Get("a"));
    }

    [Fact]
    public void Old_and_new_values_and_lists_yield_the_same_snapshot_as_in_memory_and_go_with_their_rows()
    {
        using var model = new TestMachine(engine: MemoryEngine.Create());
        using (var test = Open(ClusterVersion.ActualWork))
        {
            model.Apply(new SetClusterVersion(ClusterVersion.ActualWork));
            foreach (var machine in new[] { model, test })
            {
                "abc".ToList().ForEach(key => machine.Put($"{key}", Large + key));
                machine.Apply(new SetClusterVersion(ClusterVersion.CompressedValues));
                machine.Machine.Publish();
                "bdde".ToList().ForEach(key => machine.Put($"{key}", key + Large));
                machine.Append("l", Large);
                machine.Append("l", "y");
                machine.Delete("e");
            }

            Assert.Equal(model.Snapshot(), test.Snapshot());
        }

        Assert.Equal(5, _directory.Stored(Table.Values).Count(row => row.Length < Large.Length));
        using (var test = new TestMachine(engine: TestDirectory.OpenRoomy(_directory.Path)))
        {
            Assert.Equal(model.Snapshot(), test.Snapshot());
            Assert.Equal(StringList.Encode([Large, "y"]), test.Row("l")?.Value);
            test.Delete("a", "z");
            test.Put("z", "");
            test.Apply(new Compact(test.Machine.Revision));
            test.Machine.Publish();
            Assert.False(test.Engine.DoMaintenance());
        }

        Assert.Empty(_directory.Stored(Table.Values));
        Assert.Equal(new DataSizes(64 + 1, 0, 0), DataSizes.Decode(StoredSizes(), ""));
    }

    [Fact]
    public void A_snapshot_is_loaded_uncompressed_for_the_last_level_to_compress()
    {
        using (var test = Open())
        {
            test.Put("a", Large);
            test.Machine.Restore(TestMachine.Source(test.Snapshot()), new Term(1));
        }

        Assert.InRange(Assert.Single(_directory.Stored(Table.Values)).Length, 2 * Large.Length, int.MaxValue);
        Assert.Equal(0, DataSizes.Decode(StoredSizes(), "").Saved);
    }

    [Fact]
    public void The_quota_counts_what_the_files_take_and_a_trim_frees_what_was_asked_without_reading_values()
    {
        const int Values = 200;
        using (var test = Open())
        {
            foreach (var number in Enumerable.Range(0, Values))
            {
                test.Apply(new Put(TestMachine.Bytes(Pods.Key(number % 50)), Pods.Value(number, 0)));
            }

            test.Machine.Publish();
        }

        using var script = new EngineScript(TestDirectory.OpenRoomy(_directory.Path));
        var (engine, readBytes) = (script.Engine, PerfCounters.Sum("get_read_bytes", "iter_read_bytes"));
        var before = engine.DataBytes;
        Assert.InRange((double)before / (Values * Pods.BytesMean), 0.3, 0.45);
        Assert.InRange((double)before / engine.BytesUsed, 0.9, 1);

        script.Compact(engine.FindCompaction(before / 4));

        Assert.InRange((double)engine.DataBytes / before, 0.7, 0.8);
        Assert.InRange(PerfCounters.Sum("get_read_bytes", "iter_read_bytes") - readBytes, 1, 2 * Pods.BytesMean);
    }

    [Fact]
    public void The_files_that_a_crash_leaves_have_the_value_of_every_row()
    {
        var (path, copy) = (Path.Combine(_directory.Path, "running"), Path.Combine(_directory.Path, "crashed"));
        using var script = new EngineScript(TestDirectory.OpenRoomy(path));
        script.Engine.UseClusterVersion(ClusterVersion.CompressedValues);
        script.Maintain();
        script.Publish();
        script.Put("a", Large);
        script.Publish();
        script.Put("a", Large + "staged");
        script.Engine.Flush();
        script.Publish();

        Directory.CreateDirectory(copy);
        foreach (var file in Directory.GetFiles(path).Where(file => Path.GetFileName(file) is not "LOCK"))
        {
            File.Copy(file, Path.Combine(copy, Path.GetFileName(file)));
        }

        using var recovered = new EngineScript(TestDirectory.OpenRoomy(copy));
        Assert.Equal($"a@2={Large}", recovered.ShowAll());
    }

    private TestMachine Open(int version = ClusterVersion.CompressedValues)
    {
        var test = new TestMachine(engine: TestDirectory.OpenRoomy(_directory.Path));
        test.Apply(new SetClusterVersion(version));
        test.Machine.Publish();
        test.Engine.DoMaintenance();
        test.Engine.Publish(test.Engine.Applied, test.Engine.Revision);
        return test;
    }

    private byte[] StoredSizes()
    {
        var database = new Database(_directory.Path, TestDirectory.Options);
        var stored = database.Get(database.NewestReads, Keys.Sizes);
        database.LetGo();
        return stored ?? [];
    }
}
