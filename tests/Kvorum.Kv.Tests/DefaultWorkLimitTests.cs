using static Kvorum.Kv.Tests.AuthCommands;
using static Kvorum.Kv.Tests.TestMachine;

namespace Kvorum.Kv.Tests;

/// <summary>A user without a quota, on a prefix so large that eight passes exceed the minimum of the limit.</summary>
public sealed class DefaultWorkLimitTests
{
    private const int Keys = 700_000;

    [Fact]
    public void Ordinary_transactions_on_a_large_prefix_run_and_128_scans_of_it_do_not()
    {
        using var test = Protected(new MemoryEngine());
        test.Do(new SetClusterVersion(ClusterVersion.Latest), Grant("alice", KeyAccess.ReadWrite, "a/", "a0"));
        foreach (var numbers in Enumerable.Range(0, Keys).Chunk(100))
        {
            test.Do(Then([.. numbers.Select(i => new TxnOperation { Put = new(Bytes($"a/{i:d6}"), default) })]));
        }

        var all = RangeQuery.Prefix(Bytes("a/"));
        var exist = new Compare(all.Key, CompareTarget.Version, CompareOperator.Greater) { RangeEnd = all.RangeEnd };
        var put = new TxnOperation { Put = new(Bytes("a/new"), default) };
        var first = new TxnOperation { Range = all with { Limit = 1 } };
        var oldest = new TxnOperation { Range = all with { Limit = 1, SortTarget = SortTarget.CreateRevision } };
        var delete = new TxnOperation { DeleteRange = new(all.Key, all.RangeEnd) };

        Assert.Equal(CommandStatus.Ok, test.As("alice", Then([put, .. Enumerable.Repeat(first, 127)])).Status);
        var mixed = new Txn([.. Enumerable.Repeat(exist, 6)], [put, oldest, .. Enumerable.Repeat(first, 20)], []);
        Assert.Equal(CommandStatus.Ok, test.As("alice", mixed).Status);

        var revision = test.Machine.Revision;
        var refused = test.As("alice", new Txn([.. Enumerable.Repeat(exist, 128)], [put], []));
        var (excess, scan) = (Assert.IsType<QuotaExcess>(refused.Detail), 200 + Keys + 1 + (((Keys * 8) + 5) >> 10));
        Assert.Equal((9 * scan, 8 * scan, revision), (excess.Use, excess.Limit, refused.Revision));

        Assert.Equal(CommandStatus.Ok, test.As("alice", new Txn([exist], [delete], [])).Status);
        Assert.Equal(0, test.Query(all).Count);
    }

    [Theory]
    [InlineData(75, CommandStatus.Ok)]
    [InlineData(77, CommandStatus.QuotaExceeded)]
    public void Small_parts_may_add_up_to_five_million_units(int parts, CommandStatus expected)
    {
        using var test = Protected(new MemoryEngine());
        test.Do(new SetClusterVersion(ClusterVersion.Latest), Grant("alice", KeyAccess.ReadWrite, "a/", "a0"));
        test.Do([.. Enumerable.Range(0, 64).Select(i => new Put(Bytes($"a/{i}"), new byte[1 << 20]))]);
        var differ = new Compare(Bytes("a/"), CompareTarget.Value, CompareOperator.NotEqual) { RangeEnd = Bytes("a0") };

        Assert.Equal(expected, test.As("alice", new Txn([.. Enumerable.Repeat(differ, parts)], [], [])).Status);
    }

    private static Txn Then(TxnOperation[] operations) => new([], operations, []);
}
