using System.Text;
using Kvorum.Raft;

namespace Kvorum.Kv.Tests;

/// <summary>Scans of the memory engine skip runs of deleted keys, and never a key that exists.</summary>
public sealed class DeletedRangeTests : IDisposable
{
    private readonly MemoryEngine _engine = new();
    private readonly SortedSet<int> _live = [];
    private int _writes;
    private int _keyBytes;

    public static TheoryData<int, int> Seeds =>
        new MatrixTheoryData<int, int>(Enumerable.Range(1, TestSupport.Campaign.Size(sample: 2, full: 4)), [0, 40]);

    public void Dispose() => _engine.Dispose();

    [Theory]
    [MemberData(nameof(Seeds))]
    public void Scans_equal_a_model_at_every_revision(int seed, int keyBytes)
    {
        const int Keys = 2_000;
        var random = new Random(seed);
        var history = new Dictionary<long, int[]> { [1] = [] };
        var old = _engine.OpenView();
        _keyBytes = keyBytes;
        for (var step = 0; step < 300; step++)
        {
            for (var change = 0; change < 3; change++)
            {
                var (first, count) = (random.Next(Keys), random.Next(3) == 0 ? random.Next(700) : 1);
                Set(first, count, exists: random.Next(count == 1 ? 1 : 4) == 0);
                var (from, to) = (random.Next(Keys), Keys + random.Next(-500, 800));
                Assert.Equal(_live.Where(key => key >= from && key < to), ScanNewest(from, to));
            }

            Check(old);
            _engine.Compact(step % 100 == 99 ? _engine.Revision - random.Next(30) : 0);
            Publish();
            history[_engine.Revision] = [.. _live];
            _engine.DoMaintenance();
            using var view = _engine.OpenView();
            Check(view);
            if (random.Next(10) == 0)
            {
                old.Dispose();
                old = _engine.OpenView();
            }
        }

        old.Dispose();

        void Check(IEngineView view)
        {
            var revision = Math.Max(Math.Max(1, view.CompactedRevision), view.Revision - random.Next(6));
            var (from, to) = (random.Next(Keys), Keys + random.Next(800));
            var (forward, backward) = (new Collector([]), new Collector([]));
            view.Scan(KeyRange.Between(KeyOf(from), KeyOf(to)), revision, ref forward);
            view.TryScanBackward(KeyRange.Between(KeyOf(from), KeyOf(to)), revision, ref backward);
            Assert.Equal(history[revision].Where(key => key >= from && key < to), forward.Keys);
            Assert.Equal(forward.Keys.OrderDescending(), backward.Keys);
        }
    }

    [Fact]
    public async Task A_concurrent_reader_finds_the_one_key_of_each_revision()
    {
        Set(0, 1_000, exists: true);
        Set(0, 1_000, exists: false);
        Move();
        var writer = Task.Run(
            () => Enumerable.Range(0, 10_000).ToList().ForEach(_ => Move()), TestContext.Current.CancellationToken);
        do
        {
            using var view = _engine.OpenView();
            var rows = new Collector([]);
            view.Scan(KeyRange.From([]), view.Revision, ref rows);
            Assert.Equal([KeyAt(view.Revision)], rows.Keys);
        }
        while (!writer.IsCompleted);

        await writer;

        static int KeyAt(long revision) => (int)(revision * 397 % 1_000);

        void Move()
        {
            Set(KeyAt(_engine.Revision), 1, exists: false);
            Set(KeyAt(_engine.Revision + 1), 1, exists: true);
            Assert.Single(ScanNewest(0, 1_000));
            Publish();
        }
    }

    [Fact]
    public void A_lock_examines_few_keys_however_many_holders_it_has_had()
    {
        var random = new Random(1);
        for (var holder = 0; holder < 5_000; holder++)
        {
            var key = random.Next(1_000_000);
            Set(key, 1, exists: true);
            Assert.Equal([key], ScanNewest(0, 1_000_000));
            Set(key, 1, exists: false);
            Publish();
            Assert.InRange(SkippedKeys(), 0, 300);
        }
    }

    [Theory]
    [InlineData(2, false)]
    [InlineData(5, true)]
    public void Runs_with_long_keys_are_forgotten_at_the_limit(int runs, bool isForgotten)
    {
        _keyBytes = DeletedRanges.BytesMax / 10;
        for (var run = 0; run < runs; run++)
        {
            Set(run * 1_000, 131, exists: true);
            Set(run * 1_000, 130, exists: false);
        }

        Publish();

        Assert.Equal(_live, ScanNewest(0, 1_000_000));
        Assert.Equal(isForgotten, SkippedKeys() == runs * 130);
    }

    [Fact]
    public void Deleted_keys_count_as_work_until_scans_skip_them()
    {
        Set(0, 4_000, exists: true);
        Publish();
        Set(0, 4_000, exists: false);
        Publish();
        Assert.Equal(4_000 / 16, WorkOfDeletingAll());

        Assert.Empty(ScanNewest(0, 4_000));
        Publish();
        Assert.InRange(WorkOfDeletingAll(), 0, 1);

        long WorkOfDeletingAll()
        {
            using var view = _engine.OpenView();
            var delete = new DeleteRange(KeyOf(0), KeyOf(4_000));
            return WorkEstimate.Of(delete, view, QuotaState.Empty, long.MaxValue).Units;
        }
    }

    private byte[] KeyOf(int key) => Encoding.ASCII.GetBytes($"{key:D7}".PadRight(_keyBytes));

    private void Set(int first, int count, bool exists)
    {
        foreach (var key in Enumerable.Range(first, count))
        {
            var revision = new Revision(_engine.Revision + 1, _writes++);
            if (exists)
            {
                _live.Add(key);
                _engine.Put(KeyOf(key), [], new RowHeader(revision, revision.Main, 1, 0, IsTombstone: false));
            }
            else if (_live.Remove(key))
            {
                _engine.Delete(KeyOf(key), revision);
            }
        }
    }

    private void Publish() => _engine.Publish(new LogIndex((ulong)_engine.Revision), _engine.Revision + 1);

    private List<int> ScanNewest(int from, int to)
    {
        var rows = new Collector([]);
        _engine.ScanNewest(KeyRange.Between(KeyOf(from), KeyOf(to)), ref rows);
        return rows.Keys;
    }

    private long SkippedKeys()
    {
        using var view = (MemoryView)_engine.OpenView();
        var rows = new Collector([]);
        view.Scan(KeyRange.From([]), view.Revision, ref rows);
        return view.SkippedKeys;
    }

    private readonly record struct Collector(List<int> Keys) : IRowVisitor
    {
        public bool Visit(in Row row)
        {
            Keys.Add(int.Parse(row.Key[..7], null));
            return true;
        }
    }
}
