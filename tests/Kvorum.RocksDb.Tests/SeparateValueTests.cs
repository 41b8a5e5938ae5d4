using Kvorum.Kv;
using Kvorum.Kv.Tests;
using Kvorum.Raft;

namespace Kvorum.RocksDb.Tests;

/// <summary>Large values, which from cluster version 5 have a table of their own.</summary>
public sealed class SeparateValueTests : IDisposable
{
    private static readonly string Large = new('v', Rows.InlineBytesMax + 1);

    private readonly TestDirectory _directory = new();

    public void Dispose() => _directory.Dispose();

    [Fact]
    public void The_layout_is_stable_and_begins_with_version_5_and_above_the_limit()
    {
        using (var test = Open(ClusterVersion.Unattended - 1))
        {
            test.Put("old", Large);
            test.Apply(new SetClusterVersion(ClusterVersion.Unattended));
            test.Machine.Publish();
            test.Put("a", Large);
            test.Put("b", Large[1..]);
            test.Machine.Publish();
        }

        const string Row = "00000001 01 61 = 0300000000000000 00000080 0300000000000000 0100000000000000 "
            + "0000000000000000 01040000";
        var value = "00000001 40 610000 0000000000000003 00000000 = " + string.Concat(Enumerable.Repeat("76", 1_025));
        Assert.Equal(string.Concat(Row.Split(' ')), _directory.Stored(Table.Newest)[0]);
        Assert.Equal([string.Concat(value.Split(' '))], _directory.Stored(Table.Values));
    }

    [Fact]
    public void Counts_keys_overwrites_and_deletes_read_no_value_and_a_missing_one_is_corruption()
    {
        using (var test = Open())
        {
            "abca".ToList().ForEach(key => test.Put($"{key}", Large));
            test.Machine.Publish();
        }

        var database = new Database(_directory.Path, TestDirectory.Options);
        using (var batch = new Batch())
        {
            batch.DeleteRange(Keys.Plain(1, Table.Values, []), Keys.Generation(2));
            database.Write(batch);
        }

        database.Release();
        using var damaged = Open();
        damaged.Put("b", "");
        damaged.Delete("c");
        damaged.Machine.Publish();
        using var view = damaged.Engine.OpenView();
        foreach (var (revision, count) in new[] { (4, 3), (5, 3), (7, 2) })
        {
            var all = RangeQuery.Prefix(default) with { AtRevision = revision };
            Assert.Equal(count, (all with { CountOnly = true }).Execute(view).Count);
            Assert.Equal(count, (all with { KeysOnly = true }).Execute(view).Rows.Count);
            Assert.Throws<EngineCorruptException>(() => all.Execute(view));
        }
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void Values_and_lists_survive_restarts_and_snapshots_and_go_with_their_rows(bool isRestored)
    {
        byte[] snapshot;
        using (var test = isRestored ? new TestMachine(engine: MemoryEngine.Create()) : Open())
        {
            test.Apply(new SetClusterVersion(ClusterVersion.Unattended));
            "abcab".ToList().ForEach(key => test.Put($"{key}", Large + key));
            test.Put("k", "a value that stays in its row");
            test.Append("l", Large + Large);
            test.Append("l", "y");
            snapshot = test.Snapshot();
        }

        if (isRestored)
        {
            using var empty = new TestMachine(engine: RocksEngine.Open(_directory.Path, TestDirectory.Options));
            empty.Machine.Restore(TestMachine.Source(snapshot), new Term(1));
        }

        Assert.Equal(6, _directory.Stored(Table.Values).Count);
        using (var test = new TestMachine(engine: RocksEngine.Open(_directory.Path, TestDirectory.Options)))
        {
            Assert.Equal(snapshot, test.Snapshot());
            Assert.Equal(StringList.Encode([Large + Large, "y"]), test.Row("l")?.Value);
            test.Put("a", "");
            test.Delete("b");
            test.Delete("l");
            test.Apply(new Compact(test.Machine.Revision));
            test.Machine.Publish();
            Assert.False(test.Engine.DoMaintenance());
            Assert.Equal(TestMachine.Bytes(Large + 'c'), test.Row("c")?.Value);
        }

        Assert.Single(_directory.Stored(Table.Values));
    }

    private TestMachine Open(int version = ClusterVersion.Unattended)
    {
        var test = new TestMachine(engine: RocksEngine.Open(_directory.Path, TestDirectory.Options));
        test.Apply(new SetClusterVersion(version));
        test.Machine.Publish();
        return test;
    }
}
