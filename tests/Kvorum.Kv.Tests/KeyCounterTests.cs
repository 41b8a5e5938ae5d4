using Kvorum.Raft;

namespace Kvorum.Kv.Tests;

public sealed class KeyCounterTests
{
    [Theory]
    [InlineData(5_000)]
    [InlineData(50_000)]
    public void Only_the_first_count_visits_the_whole_range_even_while_keys_are_created(int keys)
    {
        using var script = new EngineScript(MemoryEngine.Create());
        Enumerable.Range(0, keys).ToList().ForEach(key => script.Put($"{key:d6}", ""));
        var (counter, first) = (new KeyCounter(script.Revision), script.Revision);
        for (var page = 0; page < 20; page++)
        {
            script.Publish();
            using var view = new MeteredView(script.Engine.OpenView());
            var rest = KeyRange.From(EngineScript.Bytes($"{page * 200:d6}"));

            Assert.Equal(keys + page, counter.Count(view, KeyRange.From(default), view.Revision));
            Assert.Equal(keys - (page * 200), counter.Count(view, rest, first));
            Assert.InRange(view.Visits, 0, (page == 0 ? keys : 0) + (4 * 128));

            var key = $"{page * 222:d6}+";
            counter.Record(EngineScript.Bytes(key), script.Put(key, ""), isCreated: true);
        }
    }

    [Theory]
    [InlineData(300, 512, 300)]
    [InlineData(3, 511, 0)]
    public void Each_large_namespace_is_counted_once_while_keys_come_and_go(int namespaces, int keys, int remembered)
    {
        using var script = new EngineScript(MemoryEngine.Create());
        Enumerable.Range(0, namespaces * keys).ToList().ForEach(key => script.Put($"{key / keys:d3}/{key}", ""));
        script.Publish();
        var (counter, first) = (new KeyCounter(script.Revision), script.Revision);
        Assert.Equal(namespaces * keys, VisitsToCount(first, _ => keys));

        counter.Record("001/new"u8, script.Put("001/new", ""), isCreated: true);
        script.Delete("000/0");
        counter.Record("000/0"u8, script.Revision, isCreated: false);
        script.Publish();

        var visits = (namespaces - remembered) * keys;
        Assert.Equal(visits, VisitsToCount(script.Revision, at => keys + at switch { 0 => -1, 1 => 1, _ => 0 }));
        Assert.Equal(visits, VisitsToCount(first, _ => keys));

        long VisitsToCount(long revision, Func<int, long> expected)
        {
            using var view = new MeteredView(script.Engine.OpenView());
            for (var at = 0; at < namespaces; at++)
            {
                var range = KeyRange.Between(EngineScript.Bytes($"{at:d3}/"), EngineScript.Bytes($"{at:d3}0"));
                Assert.Equal(expected(at), counter.Count(view, range, revision));
            }

            return view.Visits;
        }
    }

    private sealed class MeteredView(IEngineView view) : IEngineView
    {
        public long Visits { get; private set; }

        public LogIndex Applied => view.Applied;

        public long Revision => view.Revision;

        public long CompactedRevision => view.CompactedRevision;

        public bool TryGet(ReadOnlySpan<byte> key, long atRevision, out Row row) => throw new NotSupportedException();

        public void Scan<TVisitor>(in KeyRange range, long atRevision, ref TVisitor visitor)
            where TVisitor : IRowVisitor, allows ref struct
        {
            Visits += KeyCounter.Scan(view, range, atRevision);
            view.Scan(range, atRevision, ref visitor);
        }

        public void ScanAll<TVisitor>(ref TVisitor visitor)
            where TVisitor : IRowVisitor, allows ref struct => throw new NotSupportedException();

        public void ScanHistory<TVisitor>(in KeyRange range, long fromRevision, ref TVisitor visitor)
            where TVisitor : IRowVisitor, allows ref struct => throw new NotSupportedException();

        public void Dispose() => view.Dispose();
    }
}
