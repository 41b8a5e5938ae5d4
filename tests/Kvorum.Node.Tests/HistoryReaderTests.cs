using Kvorum.Kv;
using Kvorum.Raft;

namespace Kvorum.Node.Tests;

/// <summary>Catching up in batches gives what one query gives, and watchers of one range share a scan.</summary>
public sealed class HistoryReaderTests : IDisposable
{
    private const int BatchBytes = 32 * 1024;

    private readonly IEngine _engine = MemoryEngine.Create();
    private readonly KvMachine _machine;

    public HistoryReaderTests()
    {
        _machine = new KvMachine(_engine, new KvOptions());
        var chance = new Random(1);
        for (var i = 0; i < 20_000; i++)
        {
            var key = chance.Next(4_000);
            Apply(chance.Next(50) switch
            {
                0 => new DeleteRange(Key(key), Key(key + 20)),
                < 5 => new DeleteRange(Key(key), default),
                _ => new Put(Key(key), Key(i)),
            });
        }
    }

    public void Dispose() => _engine.Dispose();

    [Theory]
    [InlineData(false, false)]
    [InlineData(true, false)]
    [InlineData(false, true)]
    public void The_events_are_those_of_one_query(bool skipsPuts, bool skipsDeletes)
    {
        using var view = _engine.OpenView();
        var watcher = Watch(skipsPuts, skipsDeletes);
        var reader = new HistoryReader(new ReadableEngine(_engine), 32 << 20);
        List<KeyEvent> events = [];
        while (watcher.Next <= view.Revision)
        {
            var batch = Read(reader, watcher, view);
            Assert.InRange(batch.Events.Sum(found => found.Bytes), 0, BatchBytes);
            events.AddRange(batch.Events);
        }

        using var byKey = new CountingView(_engine.OpenView());
        var query = new HistoryQuery(Key(100), new byte[1], 1) { SkipsPuts = skipsPuts, SkipsDeletes = skipsDeletes };
        Assert.Equal(query.Execute(byKey)!.Events.Select(Show), events.Select(Show));
    }

    [Fact]
    public void A_compaction_between_two_batches_is_reported()
    {
        var (reader, watcher) = (new HistoryReader(new ReadableEngine(_engine), 32 << 20), Watch());
        using (var before = _engine.OpenView())
        {
            Read(reader, watcher, before);
        }

        Apply(new Compact(watcher.Next + 1));

        using var view = _engine.OpenView();
        Assert.Null(reader.Read(watcher, view));
    }

    [Theory]
    [InlineData(32 << 20, 1)]
    [InlineData(0, 20)]
    public void Watchers_that_resume_on_one_range_share_a_scan_if_its_result_fits(int cacheBytes, int scans)
    {
        using var view = new CountingView(_engine.OpenView());
        var reader = new HistoryReader(new ReadableEngine(_engine), cacheBytes);
        for (var from = view.Revision - 20; from < view.Revision; from++)
        {
            var watcher = Watch();
            watcher.Next = from;
            using var uncounted = _engine.OpenView();
            Assert.Equal(
                new HistoryQuery(Key(100), new byte[1], from).Execute(uncounted)!.Events.Select(Show),
                Read(reader, watcher, view).Events.Select(Show));
        }

        Assert.Equal(scans, view.Scans);
    }

    [Fact]
    public void A_shared_scan_serves_no_other_range_filter_or_revision_and_hides_no_compaction()
    {
        var cache = new HistoryCache(1 << 20);
        var options = new WatchOptions(Key(1), Key(2), 0);
        using var view = _engine.OpenView();
        cache.Add(options, 10, view, new HistoryResult([], 20));

        Assert.NotNull(cache.Find(options with { Key = Key(1) }, 20, view));
        Assert.Null(cache.Find(options, 9, view));
        Assert.Null(cache.Find(options, 21, view));
        Assert.Null(cache.Find(options with { Key = Key(0) }, 10, view));
        Assert.Null(cache.Find(options with { RangeEnd = Key(3) }, 10, view));
        Assert.Null(cache.Find(options with { SkipsPuts = true }, 10, view));
        Apply(new Compact(15));
        using var compacted = _engine.OpenView();
        Assert.Null(cache.Find(options, 10, compacted));

        for (var i = 0; i < HistoryCache.ScansMax; i++)
        {
            cache.Add(options, 30, view, new HistoryResult([], 40));
        }

        Assert.Null(cache.Find(options, 10, view));
    }

    private static byte[] Key(int number) => System.Text.Encoding.ASCII.GetBytes($"k{number:d5}");

    private static string Show(KeyEvent found) =>
        $"{Convert.ToHexString([.. found.Row.Key, .. found.Row.Value])} {found.IsDelete} {found.Revision} "
        + $"{found.Row.CreateRevision} {found.Row.Version}";

    private static HistoryResult Read(HistoryReader reader, Watcher watcher, IEngineView view)
    {
        var batch = reader.Read(watcher, view)!;
        watcher.Next = batch.CompleteTo + 1;
        return batch;
    }

    private Watcher Watch(bool skipsPuts = false, bool skipsDeletes = false) =>
        new WatchHub(_engine, new ReadableEngine(_engine)).Add(
            new WatchOptions(Key(100), new byte[1], 1)
            {
                SkipsPuts = skipsPuts,
                SkipsDeletes = skipsDeletes,
                HistoryBytesMax = BatchBytes,
            },
            static _ => { });

    private void Apply(Command command)
    {
        var payload = new byte[CommandCodec.Size(command)];
        CommandCodec.Encode(command, payload);
        _machine.Apply(new LogEntry(new EntryId(new Term(1), _machine.Applied.Next), EntryKind.Command, payload));
        _machine.Publish();
    }

    /// <summary>It has no index by revision.</summary>
    private sealed class CountingView(IEngineView view) : IEngineView
    {
        public int Scans { get; private set; }

        public LogIndex Applied => view.Applied;

        public long Revision => view.Revision;

        public long CompactedRevision => view.CompactedRevision;

        public bool TryGet(ReadOnlySpan<byte> key, long atRevision, out Row row) =>
            view.TryGet(key, atRevision, out row);

        public void Scan<TVisitor>(in KeyRange range, long atRevision, ref TVisitor visitor)
            where TVisitor : IRowVisitor, allows ref struct => throw new NotSupportedException();

        public void ScanAll<TVisitor>(ref TVisitor visitor)
            where TVisitor : IRowVisitor, allows ref struct => throw new NotSupportedException();

        public void ScanHistory<TVisitor>(in KeyRange range, long fromRevision, ref TVisitor visitor)
            where TVisitor : IRowVisitor, allows ref struct
        {
            Scans++;
            view.ScanHistory(range, fromRevision, ref visitor);
        }

        public void Dispose() => view.Dispose();
    }
}
