using static Kvorum.Kv.Tests.TestMachine;

namespace Kvorum.Kv.Tests;

/// <summary>The bytes of cluster version 6, as docs/internals/formats.md describes them.</summary>
public class QuotaFormatTests
{
    private const string Zeros = "00000000000000";
    private const string None = "FFFFFFFFFFFFFFFF";
    private const string OfPrefix = $"0200 0161 09{Zeros} {None}";
    private const string OfUser = $"0200 0275 01{Zeros} 02{Zeros} 03{Zeros} {None}";

    private const string Format8 = $"4B5642530800 05{Zeros} 02{Zeros} 00{Zeros} 07{Zeros} 0600"
        + $"1400 {OfPrefix} 2400 {OfUser} 0000"
        + $"01 00 0200 01000000 02{Zeros} 00000000 02{Zeros} 01{Zeros} 6162 76 00 01{Zeros}"
        + $"01000000 08{Zeros}00{Zeros} 01{Zeros} 04{Zeros} 00000000 0175 00"
        + $"01000000 06{Zeros} 3C{Zeros} 03{Zeros} 3C{Zeros} 0175 00"
        + "00000000 00"
        + $"0100 19000000 00 00 01{Zeros} 00{Zeros}00{Zeros} 0000"
        + "00";

    private static readonly PrefixQuota Prefix = new(Bytes("a")) { BytesMax = 9 };
    private static readonly UserQuota User = new("u") { LeasesMax = 1, WatchersMax = 2, RequestsPerSecondMax = 3 };

    [Fact]
    public void Commands_keep_their_bytes()
    {
        Assert.Equal(Hex($"011300 {OfPrefix}"), Encode(new SetQuota(Prefix)));
        Assert.Equal(Hex($"011300 {OfUser}"), Encode(new SetQuota(User)));
        Assert.Equal(Hex($"010680 04{Zeros}"), Encode(new ExpireSessions(4) { IsFair = true }));
    }

    [Fact]
    public void A_snapshot_keeps_its_bytes_and_gives_the_use_and_the_owners()
    {
        using var test = new TestMachine(engine: MemoryEngine.Create());
        test.Machine.Restore(Source(Hex(Format8)));

        Assert.Equal([Prefix, User], test.Machine.Quotas.All);
        Assert.Equal((3, 1), (test.Machine.Quotas.Prefixes[0].Bytes, test.Machine.Quotas.Prefixes[0].Keys));
        Assert.Equal([("u", 1, 1)], test.Machine.Holders.Select(one => (one.Name, one.Leases, one.Sessions)));
        Assert.Equal(Hex(Format8), test.Snapshot());
    }

    [Theory]
    [InlineData($"1400 {OfPrefix} 2400 {OfUser}", $"2400 {OfUser} 1400 {OfPrefix}")] // Out of order.
    [InlineData(OfPrefix, $"0200 0161 {None} {None}")] // Without a limit.
    [InlineData(OfPrefix, $"0200 0161 FEFFFFFFFFFFFFFF {None}")]
    [InlineData(OfPrefix, $"0200 0361 09{Zeros} {None}")]
    [InlineData("0175", "01FF")]
    public void A_damaged_quota_or_owner_is_noticed(string intact, string damaged)
    {
        using var test = new TestMachine();
        Assert.Throws<EngineCorruptException>(
            () => test.Machine.Restore(Source(Hex(Format8.Replace(intact, damaged, StringComparison.Ordinal)))));
    }

    [Fact]
    public void A_migration_is_counted_but_not_refused()
    {
        using var test = new TestMachine();
        test.Do(new SetClusterVersion(ClusterVersion.Quotas), new SetQuota(Prefix with { BytesMax = 0 }));
        test.Do(new SetMigration(new(1, MigrationPhase.Copying, 0)));
        test.Do(MigrationCommands.Rows(
            1, new("a1", 2, 2, 1), new("a2", 3, 3, 1), new("a1", 4, 2, 2), new("a2", 5, 0, 0)));

        var use = test.Machine.Quotas.Prefixes[0];
        Assert.Equal((2 + test.Row("a1")!.Value.Length, 1), (use.Bytes, use.Keys));
    }

    private static byte[] Hex(string text) => Convert.FromHexString(text.Replace(" ", "", StringComparison.Ordinal));
}
