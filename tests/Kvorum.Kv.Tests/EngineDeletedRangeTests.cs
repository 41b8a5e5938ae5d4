using System.Text;
using Kvorum.Raft;

namespace Kvorum.Kv.Tests;

/// <summary>Scans skip runs of deleted keys, and never a key that exists. An engine's tests derive from this.</summary>
public abstract class EngineDeletedRangeTests : IDisposable
{
    private readonly SortedSet<int> _live = [];
    private int _writes;

    private protected EngineDeletedRangeTests(IEngine engine) => Engine = engine;

    public static TheoryData<int, int> Seeds =>
        new MatrixTheoryData<int, int>(Enumerable.Range(1, TestSupport.Campaign.Size(sample: 2, full: 4)), [0, 40]);

    private protected IEngine Engine { get; }

    protected virtual int ModelSteps => 300;

    protected int KeyBytes { get; set; }

    public virtual void Dispose()
    {
        Engine.Dispose();
        GC.SuppressFinalize(this);
    }

    [Theory]
    [MemberData(nameof(Seeds))]
    public void Scans_equal_a_model_at_every_revision(int seed, int keyBytes)
    {
        const int Keys = 2_000;
        var random = new Random(seed);
        var history = new Dictionary<long, int[]> { [1] = [] };
        var old = Engine.OpenView();
        KeyBytes = keyBytes;
        for (var step = 0; step < ModelSteps; step++)
        {
            for (var change = 0; change < 3; change++)
            {
                var (first, count) = (random.Next(Keys), random.Next(3) == 0 ? random.Next(700) : 1);
                _ = random.Next(2) == 0 ? ScanNewest(first, first + count) : null; // As a range delete begins.
                Set(first, count, exists: random.Next(count == 1 ? 1 : 4) == 0);
                var probed = first + random.Next(count + 1);
                Assert.Equal(_live.Contains(probed), Engine.TryGetNewest(KeyOf(probed), out _));
                var (from, to) = (random.Next(Keys), Keys + random.Next(-500, 800));
                Assert.Equal(_live.Where(key => key >= from && key < to), ScanNewest(from, to));
            }

            Check(old);
            Engine.Compact(step % (ModelSteps / 3) == 9 ? Engine.Revision - random.Next(9) : 0);
            Publish();
            history[Engine.Revision] = [.. _live];
            Engine.DoMaintenance();
            using var view = Engine.OpenView();
            Check(view);
            if (random.Next(10) == 0)
            {
                old.Dispose();
                old = Engine.OpenView();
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
    public void The_writer_sees_its_own_changes_within_and_around_a_range_that_it_deleted()
    {
        Set(0, 1_000, exists: true);
        Publish();
        Set(300, 1, exists: true);
        Assert.Equal(900, ScanNewest(100, 1_000).Count);
        Set(100, 400, exists: false);
        Assert.True(Engine.TryGetNewest(KeyOf(500), out _)); // It is read and stays.
        Set(501, 400, exists: false);
        Set(200, 2, exists: true);
        Set(201, 1, exists: false);

        Assert.Equal(_live, ScanNewest(0, 1_000));
        Assert.Equal(_live, Enumerable.Range(0, 1_000).Where(key => Engine.TryGetNewest(KeyOf(key), out _)));
        Publish();
        Assert.Equal(_live, ScanNewest(0, 1_000));
    }

    /// <summary>With 300 later creations, the log that recorded the key's has been replaced.</summary>
    [Theory]
    [InlineData(0)]
    [InlineData(300)]
    public void The_scans_of_an_old_view_hide_no_key_that_was_created_since(int laterCreations)
    {
        KeyBytes = 1_024;
        Set(0, 601, exists: true);
        Set(0, 300, exists: false);
        Set(301, 300, exists: false);
        Publish();
        Assert.Empty(ScanNewest(0, 300)); // From its first run on, the engine logs creations.
        Publish();
        using var old = Engine.OpenView();
        Set(450, 1, exists: true);
        Set(1_000, laterCreations, exists: true);
        Publish();

        Assert.Equal([300], Scan(old, old.Revision));
        Assert.Equal([300], Scan(old, old.Revision - 1));

        var revision = Engine.Revision;
        Publish();
        using var view = Engine.OpenView();
        Assert.Equal([300, 450], Scan(view, view.Revision));
        Assert.Equal([300, 450], Scan(view, revision));
        Assert.Equal([300, 450], ScanNewest(0, 1_000));

        List<int> Scan(IEngineView scanned, long atRevision)
        {
            var rows = new Collector([]);
            scanned.Scan(KeyRange.Between(KeyOf(0), KeyOf(1_000)), atRevision, ref rows);
            return rows.Keys;
        }
    }

    [Fact]
    [Trait("Campaign", "sample")]
    public async Task A_concurrent_reader_finds_the_one_key_of_each_revision()
    {
        Set(0, 1_000, exists: true);
        Set(0, 1_000, exists: false);
        Move();
        var writer = Task.Run(
            () => Enumerable.Range(0, 10_000).ToList().ForEach(_ => Move()), TestContext.Current.CancellationToken);
        do
        {
            using var view = Engine.OpenView();
            var rows = new Collector([]);
            view.Scan(KeyRange.From([]), view.Revision, ref rows);
            Assert.Equal([KeyAt(view.Revision)], rows.Keys);
        }
        while (!writer.IsCompleted);

        await writer;

        static int KeyAt(long revision) => (int)(revision * 397 % 1_000);

        void Move()
        {
            Set(KeyAt(Engine.Revision), 1, exists: false);
            Set(KeyAt(Engine.Revision + 1), 1, exists: true);
            Assert.Single(ScanNewest(0, 1_000));
            Publish();
        }
    }

    protected byte[] KeyOf(int key) => Encoding.ASCII.GetBytes($"{key:D7}".PadRight(KeyBytes));

    protected void Set(int first, int count, bool exists)
    {
        foreach (var key in Enumerable.Range(first, count))
        {
            var revision = new Revision(Engine.Revision + 1, _writes++);
            if (exists)
            {
                _live.Add(key);
                Engine.Put(KeyOf(key), [], new RowHeader(revision, revision.Main, 1, 0, IsTombstone: false));
            }
            else if (_live.Remove(key))
            {
                Engine.Delete(KeyOf(key), revision);
            }
        }
    }

    protected void Publish() => Engine.Publish(new LogIndex((ulong)Engine.Revision), Engine.Revision + 1);

    protected List<int> ScanNewest(int from, int to)
    {
        var rows = new Collector([]);
        Engine.ScanNewest(KeyRange.Between(KeyOf(from), KeyOf(to)), ref rows);
        return rows.Keys;
    }

    private protected readonly record struct Collector(List<int> Keys) : IRowVisitor
    {
        public bool Visit(in Row row)
        {
            Keys.Add(int.Parse(row.Key[..7], null));
            return true;
        }
    }
}
