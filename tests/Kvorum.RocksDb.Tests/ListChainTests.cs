using Kvorum.Kv;
using Kvorum.Kv.Tests;
using Kvorum.Raft;

namespace Kvorum.RocksDb.Tests;

/// <summary>What delta chains leave in the files.</summary>
public sealed class ListChainTests : IDisposable
{
    private static readonly string Item = new('x', 4_000);

    private readonly TestDirectory _directory = new();

    public void Dispose() => _directory.Dispose();

    [Fact]
    public void The_layout_of_a_delta_and_of_its_work_list_entry_is_stable()
    {
        using (var test = Open())
        {
            test.Append("l", Item);
            test.Append("l", "y");
            test.Put("l", "");
            test.Machine.Publish();
        }

        const string Start = "00000001 02 6C0000 0000000000000002 00000000";
        const string Last = "00000001 02 6C0000 0000000000000003 00000000";
        const string Delta = "0400000000000000 0300000000000000 00000080 0200000000000000 0200000000000000 "
            + "0000000000000000 0200000000000000 00000000 A30F0000 02000000 2C2279225D";
        string[] expected = [$"{Last} = {Delta}", $"00000001 03 0000000000000004 00000000 02 = {Start} {Last}"];
        Assert.Equal(expected.Select(row => string.Concat(row.Split(' '))), HistoryAndWorkList().Skip(1));
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void A_compacted_chain_survives_a_restart_and_is_deleted_once_it_ends(bool isRestored)
    {
        using (var test = Open())
        {
            test.Append("l", Item);
            Assert.All(Enumerable.Range(2, 99), count => Assert.Equal(count, test.Append("l", "y").Count));
            if (isRestored)
            {
                test.Machine.Restore(TestMachine.Source(test.Snapshot()), new Term(1));
            }

            CompactAll(test);
        }

        Assert.InRange(HistoryAndWorkList().Count, 1, 31);
        using (var test = Open())
        {
            Assert.Equal(101, test.Append("l", "y").Count);
            Assert.Equal(StringList.Encode([Item, .. Enumerable.Repeat("y", 100)]), test.Row("l")?.Value);
            test.Delete("l");
            test.Put("other", "");
            CompactAll(test);
        }

        Assert.Empty(HistoryAndWorkList());
    }

    private static void CompactAll(TestMachine test)
    {
        test.Apply(new Compact(test.Machine.Revision));
        test.Machine.Publish();
        Assert.False(test.Engine.DoMaintenance());
    }

    private TestMachine Open()
    {
        var test = new TestMachine(engine: RocksEngine.Open(_directory.Path, TestDirectory.Options));
        test.Apply(new SetClusterVersion(ClusterVersion.IncrementalAppend));
        return test;
    }

    private List<string> HistoryAndWorkList() => _directory.Stored(Table.History, Table.Superseded);
}
