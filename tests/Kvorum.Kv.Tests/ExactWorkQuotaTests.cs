using static Kvorum.Kv.Tests.AuthCommands;
using static Kvorum.Kv.Tests.TestMachine;

namespace Kvorum.Kv.Tests;

/// <summary>A comparison of one key that brings a transaction's work exactly to the user's quota.</summary>
public sealed class ExactWorkQuotaTests
{
    /// <summary>Of a comparison over a range with one key.</summary>
    private const int RangeUnits = 200 + 1;

    [Theory]
    [InlineData(ClusterVersion.ActualWork, 0, false)] // Wrong, but logs must replay unchanged.
    [InlineData(ClusterVersion.ActualWork, 2, false)]
    [InlineData(ClusterVersion.ExactWorkQuota, 0, true)]
    [InlineData(ClusterVersion.ExactWorkQuota, 2, true)]
    public void A_true_comparison_holds_at_the_quota_from_cluster_version_8(int version, int kibibytes, bool holds)
    {
        using var test = Protected(new MemoryEngine());
        var (key, value) = (Bytes("a/k"), Bytes(new string('v', 1 + (kibibytes << 10))));
        test.Do(new SetClusterVersion(version), Grant("alice", KeyAccess.ReadWrite, "a/", "b0"), new Put(key, value));
        var exist = new Compare(Bytes("a/"), CompareTarget.Version, CompareOperator.Greater) { RangeEnd = Bytes("a0") };
        var same = new Compare(key, CompareTarget.Value, CompareOperator.Equal) { Value = value };
        var units = RangeUnits + kibibytes;

        Assert.Equal(new QuotaExcess(QuotaResource.Work, "alice", units, units - 1), Run(same, units - 1).Detail);
        Assert.Equal(holds, Succeeds(same, units));
        Assert.True(Succeeds(same, units + 1));
        Assert.False(Succeeds(same with { Operator = CompareOperator.NotEqual }, units));

        bool Succeeds(Compare compare, long quota) => Assert.IsType<TxnResult>(Run(compare, quota).Detail).Succeeded;

        CommandResult Run(Compare compare, long quota)
        {
            var put = new TxnOperation { Put = new(Bytes("b/k"), default) };
            test.Do(new SetQuota(new UserQuota("alice") { WorkMax = quota }));
            return test.As("alice", new Txn([exist, compare], [put], []));
        }
    }
}
