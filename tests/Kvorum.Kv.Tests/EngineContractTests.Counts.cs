using Kvorum.Raft;

namespace Kvorum.Kv.Tests;

/// <summary>Counts, pages, and ranges that are read in steps.</summary>
public abstract partial class EngineContractTests
{
    /// <summary>Long keys overflow the log of changes, and thin out the samples.</summary>
    [Theory]
    [InlineData(0)]
    [InlineData(12_000)]
    public void Counts_equal_scans_at_any_revision_while_keys_come_and_go(int padding)
    {
        using var script = Script();
        var random = new Random(padding);
        string Key() => $"{random.Next(5_000):d4}".PadRight(random.Next(3) == 0 ? 4 : padding, 'k');
        var old = script.Engine.OpenView();
        for (var round = 0; round < 30; round++)
        {
            foreach (var key in Enumerable.Range(0, round == 0 ? 6_000 : random.Next(40)).Select(_ => Key()))
            {
                var isDeleted = script.Engine.TryGetNewest(EngineScript.Bytes(key), out _) && round > 0;
                _ = isDeleted ? script.Delete(key) : script.Put(key, "");
                _ = isDeleted && random.Next(4) == 0 ? script.PutMore(key, "again") : 0;
            }

            script.Compact(round % 10 == 9 ? script.Revision - 100 : 0);
            script.Put($"{round:d4}staged", "");
            var view = script.Engine.OpenView();
            for (var i = 0; i < 4; i++)
            {
                var asked = i == 3 ? old : view;
                var revision = Math.Max(asked.Revision - (i % 2 * random.Next(100)), asked.CompactedRevision);
                revision = Math.Max(1, revision);
                var start = EngineScript.Bytes(i == 0 ? "" : $"{random.Next(2_000):d4}");
                var end = EngineScript.Bytes(Key());
                var range = random.Next(2) == 0 ? KeyRange.From(start) : KeyRange.Between(start, end);
                Assert.Equal(Scanned(asked, range, revision), asked.Count(range, revision));
            }

            old.Dispose();
            old = view;
        }

        old.Dispose();
    }

    [Fact]
    public void Counts_are_exact_across_the_history_of_a_loaded_snapshot()
    {
        using var script = Script();
        Enumerable.Range(0, 1_000).ToList().ForEach(key => script.Put($"{key:d4}", ""));
        script.Publish();
        using var before = script.Engine.OpenView();
        Assert.Equal(1_000, before.Count(KeyRange.From(default), before.Revision));

        script.Engine.Clear();
        for (var key = 0; key < 2_000; key++)
        {
            var header = new RowHeader(new Revision(key % 2 == 0 ? 500 : 1_001, key), 500, 1, 0, false);
            script.Engine.Load(new Row(EngineScript.Bytes($"{key:d4}"), default, header));
        }

        script.Engine.Publish(new LogIndex(9), 1_001);
        using var view = script.Engine.OpenView();
        Assert.Equal(2_000, view.Count(KeyRange.From(default), 1_001));
        Assert.Equal(1_000, view.Count(KeyRange.From(default), 1_000));
        Assert.Equal(999, before.Count(KeyRange.From(default), 1_000));
    }

    [Fact]
    public void Pages_and_steps_in_either_direction_have_the_rows_and_count_of_a_whole_scan()
    {
        using var script = Script();
        var random = new Random(2);
        string Key() => new(random.GetItems<char>("\0abc\xFF", random.Next(1, 7)));
        var keys = Enumerable.Range(0, 3_000).Select(_ => Key()).ToList();
        keys.ForEach(key => script.Put(key, new string('v', random.Next(50) == 0 ? 2_000 : 1)));
        keys.Distinct().Where(key => key[^1] == 'a').ToList().ForEach(key => script.Delete(key));
        script.Publish();
        using var view = script.Engine.OpenView();
        for (var i = 0; i < 60; i++)
        {
            var query = new RangeQuery(EngineScript.Bytes(Key()), EngineScript.Bytes(i % 5 < 3 ? "\0" : Key()))
            {
                AtRevision = i % 2 == 0 ? view.Revision : random.NextInt64(1, view.Revision),
                SortOrder = i % 3 == 0 ? SortOrder.Ascend : SortOrder.Descend,
                Limit = i % 7 == 0 ? 0 : random.Next(1, 300),
                ModRevisionMin = i % 4 == 1 ? 1_000 : 0,
            };

            // A bound on the visits, however high, takes the path that scans and sorts everything.
            var whole = (query with { VisitMax = int.MaxValue }).Execute(view);
            var page = query.Execute(view);
            Assert.Equal(whole.Rows.Select(row => row.ModRevision), page.Rows.Select(row => row.ModRevision));
            Assert.Equal((whole.HasMore, whole.Count), (page.HasMore, page.Count));

            var (cursor, step) = (new RangeCursor(query, query.AtRevision), new Step([]));
            while (!cursor.IsDone)
            {
                step.Room = random.Next(40);
                cursor.Read(view, ref step);
            }

            Assert.Equal(whole.Rows.Select(row => (row.ModRevision, row.Value.Length)), step.Rows);
            Assert.Equal((whole.HasMore, whole.Count), (cursor.HasMore, cursor.Count(view)));
        }
    }

    private static long Scanned(IEngineView view, KeyRange range, long revision)
    {
        var step = new Step([]) { Room = int.MaxValue };
        view.Scan(range, revision, ref step);
        return step.Rows.Count;
    }

    private record struct Step(List<(long, int)> Rows) : IRowVisitor
    {
        public int Room { get; set; }

        public bool Visit(in Row row)
        {
            if (Room-- > 0)
            {
                Rows.Add((row.Header.Mod.Main, row.Value.Length));
            }

            return Room >= 0;
        }
    }
}
