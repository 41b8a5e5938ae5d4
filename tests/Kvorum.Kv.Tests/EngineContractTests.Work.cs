using static Kvorum.Kv.Tests.AuthCommands;
using static Kvorum.Kv.Tests.TestMachine;

namespace Kvorum.Kv.Tests;

/// <summary>The work limit, which must give the same number on every engine.</summary>
public abstract partial class EngineContractTests
{
    /// <summary>Each has a key of 16 bytes, and a value of 48.</summary>
    private const int WorkKeys = 2_048;

    private const int RangeUnits = 200;
    private const int KeysUnits = RangeUnits + WorkKeys + (WorkKeys * 16 / 1_024);
    private const int ValuesUnits = RangeUnits + WorkKeys + (WorkKeys * 64 / 1_024);

    private static readonly RangeQuery Large = RangeQuery.Prefix(Bytes("w/"));

    private static readonly Compare AllExist =
        new(Large.Key, CompareTarget.Version, CompareOperator.Greater) { RangeEnd = Large.RangeEnd };

    [Fact]
    public void A_transaction_is_charged_for_what_it_examines()
    {
        using var test = WithLargePrefix(ClusterVersion.ActualWork);
        var (first, fails) = (Large with { Limit = 1 }, AllExist with { Operator = CompareOperator.Less });
        var (head, all) = (new DeleteRange(Large.Key, WorkKey(64)), new DeleteRange(Large.Key, Large.RangeEnd));
        var (past, hundredth) = (test.Machine.Revision, test.Query(new(WorkKey(99), default)).Rows[0].ModRevision);
        (string Name, Txn Txn, long Units)[] cases =
        [
            ("first key", Run(first), RangeUnits + 2),
            ("first key after a put", Run(new Put(Bytes("w/new"), default), first), RangeUnits + 2),
            ("last key", Run(first with { SortOrder = SortOrder.Descend }), RangeUnits + 1),
            ("count", Run(Large with { CountOnly = true }), RangeUnits),
            ("keys", Run(Large with { KeysOnly = true }), KeysUnits),
            ("values", Run(Large), ValuesUnits),
            ("sorted", Run(first with { SortTarget = SortTarget.CreateRevision }), ValuesUnits),
            ("filter that passes early", Run(first with { ModRevisionMin = hundredth }), RangeUnits + 101 + 1),
            ("filter that never passes", Run(first with { ModRevisionMax = 1 }), KeysUnits),
            ("old revision", Run(first with { AtRevision = past }), KeysUnits),
            ("comparison", new([AllExist], [], []), KeysUnits),
            ("comparison of values", new([AllExist with { Target = CompareTarget.Value }], [], []), ValuesUnits),
            ("comparisons after a false one", new([fails, AllExist], [], []), RangeUnits + 1),
            ("other branch", new([fails], Run(Large).Then, Run(first).Then), RangeUnits + 1 + RangeUnits + 2),
            ("nested", Run(Run(first, Run(first))), 2 * (RangeUnits + 2)),
            ("delete", Run(all), RangeUnits),
            ("read after a delete", Run(head, first), RangeUnits + RangeUnits + 66 + 1),
            ("repeated delete", Run(head, all), RangeUnits + RangeUnits + 64 + 1),
        ];
        var snapshot = test.Snapshot();
        foreach (var (name, txn, units) in cases)
        {
            test.Do(new SetQuota(new UserQuota("alice") { WorkMax = units - 1 }));
            var refused = test.As("alice", txn);
            var excess = new QuotaExcess(QuotaResource.Work, "alice", units, units - 1);
            Assert.Equal((name, excess, past), (name, refused.Detail, refused.Revision));
            test.Do(new SetQuota(new UserQuota("alice") { WorkMax = units }));
            Assert.Equal((name, CommandStatus.Ok), (name, test.As("alice", txn).Status));
            if (test.Machine.Revision != past)
            {
                test.Machine.Restore(Source(snapshot));
            }
        }
    }

    [Fact]
    public void Cluster_version_6_charges_every_key_of_both_branches()
    {
        using var test = WithLargePrefix(ClusterVersion.Quotas);
        var first = Run(Large with { Limit = 1 }).Then;
        test.Do(new SetQuota(new UserQuota("") { WorkMax = (2 * KeysUnits) - 1 }));

        Assert.Equal(2 * KeysUnits, Assert.IsType<QuotaExcess>(test.As("alice", new Txn([], first, first)).Detail).Use);
        test.Do(new SetClusterVersion(ClusterVersion.ActualWork));
        Assert.Equal(CommandStatus.Ok, test.As("alice", new Txn([], first, first)).Status);
    }

    [Fact]
    public void Counts_in_a_transaction_follow_its_writes_in_large_ranges()
    {
        var random = new Random(5);
        using var test = WithLargePrefix(ClusterVersion.ActualWork);
        var keys = Enumerable.Range(0, WorkKeys).ToHashSet();
        for (var round = 0; round < 60; round++)
        {
            var (operations, counts) = (new List<object>(), new List<long>());
            for (var step = 0; step < 8; step++)
            {
                var (from, to) = (random.Next(WorkKeys), random.Next(WorkKeys + 300));
                var written = (step * 250) + random.Next(240);
                var isPut = random.Next(2) == 0;
                operations.Add(isPut
                    ? new Put(WorkKey(written), default)
                    : new DeleteRange(WorkKey(written), WorkKey(written + 3)));
                keys.ExceptWith(Enumerable.Range(written, isPut ? 0 : 3));
                keys.UnionWith(isPut ? [written] : []);
                operations.Add(new RangeQuery(WorkKey(from), to >= WorkKeys ? new byte[1] : WorkKey(to))
                {
                    Limit = 2,
                    CountOnly = random.Next(3) == 0,
                    SortOrder = (SortOrder)random.Next(3),
                });
                counts.Add(keys.Count(key => key >= from && key < to));
            }

            var result = Assert.IsType<TxnResult>(test.As("alice", Run([.. operations])).Detail);
            Assert.Equal(counts, result.Results.OfType<RangeResult>().Select(range => range.Count));
        }
    }

    private static ReadOnlyMemory<byte> WorkKey(int number) => Bytes($"w/{number:d14}");

    private static Txn Run(params object[] parts) => new([], [.. parts.Select(part => new TxnOperation
    {
        Range = part as RangeQuery, Put = part as Put, DeleteRange = part as DeleteRange, Txn = part as Txn,
    })], []);

    private TestMachine WithLargePrefix(int clusterVersion)
    {
        var test = Protected(Open());
        test.Do(new SetClusterVersion(clusterVersion), Grant("alice", KeyAccess.ReadWrite, "w/", "\0"));
        test.Do([.. Enumerable.Range(0, WorkKeys).Select(i => new Put(WorkKey(i), new byte[48]))]);
        return test;
    }
}
