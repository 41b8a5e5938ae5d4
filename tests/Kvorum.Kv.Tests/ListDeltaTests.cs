using static Kvorum.Kv.Tests.TestMachine;

namespace Kvorum.Kv.Tests;

/// <summary>The stored format of list deltas, their limits, and their memory.</summary>
public class ListDeltaTests
{
    private static readonly string LongItem = new('x', 4_000);

    /// <summary>
    /// State format 5, field by field as in docs/internals/formats.md: a put and an append. Never regenerate.
    /// </summary>
    private static readonly byte[] Fixture =
    [
        .. Hex("4B564253 0500 0300000000000000 0300000000000000 0000000000000000 3CF710F6CC10E349 0200"),
        .. Hex("01 00 0100 A40F0000 0200000000000000 00000000 0200000000000000 0100000000000000 6C"),
        .. Bytes($"[\"{LongItem}\"]").Span,
        .. Hex("01 04 0100 0D000000 0300000000000000 00000000 0200000000000000 0200000000000000 6C"),
        .. Hex("A30F0000 02000000"), .. ",\"y\"]"u8,
        .. Hex("00 0200000000000000 00000000 00 00000000 00 00000000 00"),
    ];

    [Fact]
    public void The_snapshot_format_and_state_hash_are_stable()
    {
        using var test = WithList(ClusterVersion.IncrementalAppend);
        Assert.Equal(Convert.ToHexString(Fixture), Convert.ToHexString(test.Snapshot()));
        test.Machine.Restore(Source(Fixture));
        Assert.Equal(3, test.Append("l", "z").Count);
        Assert.Equal($"[\"{LongItem}\",\"y\",\"z\"]", test.Get("l"));
    }

    [Theory]
    [InlineData(-35, 5)] // Also a tombstone.
    [InlineData(-32, 3)] // Shorter than a delta's header.
    [InlineData(0, 'm')] // First row of another key.
    [InlineData(1, 0xA2)] // Wrong offset.
    [InlineData(5, 0)] // No items.
    [InlineData(13, ' ')] // No closing bracket.
    public void A_malformed_delta_is_rejected(int offsetFromKey, int value)
    {
        using var test = new TestMachine(engine: MemoryEngine.Create());
        var bytes = Fixture.ToArray();
        bytes[bytes.AsSpan().LastIndexOf((byte)'l') + offsetFromKey] = (byte)value;
        Assert.Throws<EngineCorruptException>(() => test.Machine.Restore(Source(bytes)));
    }

    [Fact]
    public void At_the_initial_cluster_version_an_append_stores_the_whole_list()
    {
        using var test = WithList(ClusterVersion.Initial);
        Assert.True(test.Engine.TryGetNewest("l"u8, out var row) && !row.IsDelta);
    }

    [Fact]
    public void The_value_limit_applies_to_the_assembled_list()
    {
        using var test = WithList(ClusterVersion.IncrementalAppend);
        var fitting = new string('z', KvLimits.ValueBytesMax - LongItem.Length - 11);
        Assert.Equal(CommandStatus.ValueTooLarge, test.Append("l", fitting + "z").Status);
        Assert.Equal(3, test.Append("l", fitting).Count);
        test.Machine.Restore(Source(test.Snapshot()));
        Assert.Equal(KvLimits.ValueBytesMax, test.Get("l")?.Length);
    }

    [Fact]
    public void Compaction_frees_ended_chains_and_moves_live_ones()
    {
        using var test = WithList(ClusterVersion.IncrementalAppend);
        for (var round = 0; round < 50; round++)
        {
            test.Append("l", "y");
            for (var i = 0; i < 20; i++)
            {
                test.Append("deleted", LongItem);
            }

            test.Apply(new Compact(test.Delete("deleted").Revision));
            test.Machine.Publish();
            while (test.Engine.DoMaintenance())
            {
            }
        }

        Assert.InRange(test.Machine.BytesUsed, 1, 1_000_000);
        Assert.Equal(Text(StringList.Encode([LongItem, .. Enumerable.Repeat("y", 51)])), test.Get("l"));
    }

    private static TestMachine WithList(int clusterVersion)
    {
        var test = new TestMachine(engine: MemoryEngine.Create());
        test.Apply(new SetClusterVersion(clusterVersion));
        test.Put("l", $"[\"{LongItem}\"]");
        test.Append("l", "y");
        return test;
    }

    private static byte[] Hex(string fields) => Convert.FromHexString(string.Concat(fields.Split(' ')));
}
