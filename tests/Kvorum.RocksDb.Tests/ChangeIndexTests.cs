using Kvorum.Kv;
using Kvorum.Kv.Tests;

namespace Kvorum.RocksDb.Tests;

/// <summary>The index of changes serves only the revisions that it covers, and is rebuilt for the others.</summary>
public sealed class ChangeIndexTests : IDisposable
{
    private readonly TestDirectory _directory = new();

    public void Dispose() => _directory.Dispose();

    [Fact]
    public void A_publish_stores_one_block_which_the_compaction_after_it_deletes()
    {
        using (var script = Open())
        {
            script.Maintain();
            script.Put("a", "1");
            script.Publish();
            script.Put("b", "2");
            script.DeleteMore("a");
            script.Compact(script.Revision);
        }

        Assert.Equal(
            [
                "0000000104=",
                "0000000104" + "0000000000000003" + "7FFFFFFF="
                + "0300000000000000" + "00000000" + "0100" + "62" + "0300000000000000" + "01000080" + "0100" + "61",
            ],
            _directory.Stored(Table.Changes));
    }

    /// <summary>Release 0.4 neither writes nor deletes blocks, also after a rollback.</summary>
    [Theory]
    [InlineData(0)]
    [InlineData(5_000)]
    public void Revisions_that_an_earlier_release_wrote_are_indexed_even_if_restarts_interrupt_that(int indexed)
    {
        List<string>? expected;
        using (var script = Open())
        {
            script.Maintain();
            for (var i = 0; i < 10_000; i++)
            {
                _ = i % 7 == 6 ? script.Delete($"{(i - 1) % 300}") : script.Put($"{i % 300}", $"{i}");
                if (i % 100 == 99)
                {
                    script.Publish();
                }
            }

            script.Compact(1_000);
            expected = Changes(script, from: 1_000);
        }

        DeleteBlocks(indexed == 0 ? Keys.Plain(1, Table.Changes, []) : Keys.Change(1, new(indexed, 0)));
        for (var slices = 0; slices < 3; slices++)
        {
            using var interrupted = Open();
            expected?.Add($"new{slices}@{interrupted.Put($"new{slices}", "")}=");
            interrupted.Publish();
            Enumerable.Range(0, slices).ToList().ForEach(_ => interrupted.Engine.DoMaintenance());
            Assert.Null(Changes(interrupted, from: 1_000));
            Assert.Equal(expected?.TakeLast(1), Changes(interrupted, from: interrupted.Revision));
        }

        using (var script = Open())
        {
            script.Maintain();
            Assert.Equal(expected, Changes(script, from: 1_000));
        }

        using var restarted = Open();
        Assert.Equal(9_005, expected?.Count);
        Assert.Equal(expected, Changes(restarted, from: 1_000));
    }

    /// <returns>Null if the index does not reach back so far.</returns>
    internal static List<string>? Changes(EngineScript script, long from)
    {
        using var view = script.Engine.OpenView();
        var rows = new RowCollector();
        return view.ScanChanges(KeyRange.From([]), from, long.MaxValue, ref rows) is null
            ? null
            : rows.Rows.ConvertAll(
                row => $"{EngineScript.Text(row.Key)}@{row.Header.Mod.Main}={EngineScript.Text(row.Value)}");
    }

    private EngineScript Open() => new(RocksEngine.Open(_directory.Path, TestDirectory.Options));

    private void DeleteBlocks(byte[] start)
    {
        var database = new Database(_directory.Path, TestDirectory.Options);
        using (var batch = new Batch())
        using (var blocks = database.Iterate(start, Keys.Plain(1, Table.Changes + 1, [])))
        {
            for (var isAtKey = blocks.Seek(start); isAtKey; isAtKey = blocks.MoveNext())
            {
                batch.Delete(blocks.Key);
            }

            database.Write(batch);
        }

        database.Release();
    }
}
