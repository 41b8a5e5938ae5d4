using System.Globalization;
using static Kvorum.Kv.Tests.TestMachine;

namespace Kvorum.Kv.Tests;

/// <summary>
/// The costs of docs/costs.md: an operation costs what it returns or changes, not what the store holds or once held.
/// An engine's tests derive from this class and count its work.
/// </summary>
public abstract class EngineCostTests
{
    /// <summary>Any operation may take so many steps, such as those of a few short runs of deleted keys.</summary>
    private const int StepsMax = 1_200;

    /// <summary>And so many for each key or change that it returns or writes.</summary>
    private const int StepsPerItemMax = 16;

    /// <summary>A range of up to so many keys is counted again for every page.</summary>
    private const int RecountedKeysMax = 511;

    private const int StepsPerRecountedKeyMax = 4;

    private const int SeedCount = 10;

    /// <summary>The run's seed chooses which of the long run's seeds the sample takes.</summary>
    private static readonly int SeedOffset = int.Parse(
        Environment.GetEnvironmentVariable("KVORUM_PROCEDURE_SEED") ?? "0", CultureInfo.InvariantCulture) % SeedCount;

    public static TheoryData<int, int> SeedsAndSizes => new MatrixTheoryData<int, int>(
        Enumerable.Range(SeedOffset, TestSupport.Campaign.Size(sample: 2, full: SeedCount))
            .Select(number => 1 + (number % SeedCount)),
        [400, 4_000]);

    [Theory]
    [MemberData(nameof(SeedsAndSizes))]
    public void An_operation_on_a_used_store_costs_what_it_returns_or_changes(int seed, int size)
    {
        using var store = new UsedStore(this, new Random(seed), size);
        Action[] steps =
        [
            store.Overwrite, store.UpdateHotKey, store.ChurnLock, store.DrainQueue, store.EndLease, store.DeleteHalf,
            store.Compact, store.Compact, store.Restart, store.LoadSnapshot,
        ];
        new Random(seed).Shuffle(steps);
        foreach (var step in steps.Append(store.Restart))
        {
            step();
            store.CheckReads();
            store.CheckWrites();
            store.CheckWatches();
        }

        Assert.True(store.Excesses.Count == 0, string.Join('\n', store.Excesses));
    }

    [Fact]
    public void A_transaction_that_reads_the_first_of_many_keys_neither_scans_them_nor_publishes()
    {
        const int Keys = 2_000;
        using var test = new TestMachine(engine: Open());
        Enumerable.Range(0, Keys).ToList().ForEach(i => test.Put($"q/{i:d4}", ""));
        var first = RangeQuery.Prefix(Bytes("q/")) with { Limit = 1 };
        Assert.InRange(Estimate(first), Keys, 2 * Keys);
        Assert.Equal(Keys, Count());
        Assert.Equal(2, Estimate(first));
        Assert.InRange(Estimate(first with { SortTarget = SortTarget.CreateRevision }), Keys, 2 * Keys);
        var published = test.Engine.Applied;

        for (var i = 1; i <= 20; i++)
        {
            test.Put($"q/new/{i}", "");
            test.Delete($"q/{2 * i:d4}", $"q/{(2 * i) + 2:d4}");
            var before = Steps(test.Engine);
            Assert.Equal(Keys - i, Count());
            Assert.InRange(Steps(test.Engine) - before, 0, 4 * StepsPerItemMax);
        }

        Assert.Equal(published, test.Engine.Applied);
        test.Delete("q/0001", "q0");
        Assert.Equal(1, Count());
        Assert.Null(test.Engine.FindNewestCount(KeyRange.Between("q/"u8, "q0"u8)));

        long Estimate(RangeQuery range)
        {
            test.Machine.Publish();
            using var view = test.Engine.OpenView();
            var txn = new Txn([], [new() { Range = range }], []);
            return WorkEstimate.Of(txn, view, QuotaState.Empty, long.MaxValue).Units;
        }

        long Count()
        {
            var txn = new Txn([], [new() { Put = new(Bytes("p"), default) }, new() { Range = first }], []);
            var result = test.Apply(txn);
            return Assert.IsType<TxnResult>(result.Detail).Results.OfType<RangeResult>().Single().Count;
        }
    }

    /// <summary>A new engine with nothing in it.</summary>
    private protected abstract IEngine Open();

    /// <summary>Closes the engine that was opened last, and opens it again. One in memory is empty then.</summary>
    private protected abstract IEngine Reopen(IEngine engine);

    /// <summary>The rows and deletion markers that this thread has examined so far.</summary>
    private protected abstract long Steps(IEngine engine);

    private sealed class UsedStore : IDisposable
    {
        private const string HotKey = "/app/0000001-hot";
        private const int Page = 50;

        private readonly EngineCostTests _tests;
        private readonly Random _random;
        private readonly int _size;
        private TestMachine _test;
        private string _lastStep = "";
        private long _hotRevision;

        /// <summary>Since the last compaction.</summary>
        private long _changes;

        public UsedStore(EngineCostTests tests, Random random, int size)
        {
            (_tests, _random, _size) = (tests, random, size);
            _test = new TestMachine(engine: tests.Open());
            _test.Apply(new SetClusterVersion(ClusterVersion.Latest));
            Overwrite();
        }

        public List<string> Excesses { get; } = [];

        private long Revision => _test.Machine.Revision;

        public void Overwrite() => Age("overwrite", _size, () => Write(Shuffled(), i => PutOf($"/app/{i:d7}")));

        public void UpdateHotKey() => Age("hot key", _size, () =>
        {
            _hotRevision = Revision + (_size / 2);
            for (var i = 0; i < _size; i++)
            {
                _test.Put(HotKey, $"{i}");
            }
        });

        public void ChurnLock() => Age("lock holders", 2 * _size, () =>
        {
            Write(Shuffled(), i => PutOf($"/lock/{i:d7}"));
            Write(Shuffled(), i => new() { DeleteRange = new DeleteRange(Bytes($"/lock/{i:d7}"), default) });
        });

        public void DrainQueue() => Age("queue", 2 * _size, () =>
        {
            Write(Enumerable.Range(0, _size + Page), i => PutOf($"/queue/{i:d7}"));
            Write(Enumerable.Range(0, _size), i => new() { DeleteRange = new(Bytes($"/queue/{i:d7}"), default) });
        });

        public void EndLease() => Age("lease end", 2 * _size, () =>
        {
            _test.Apply(new LeaseGrant(1, 60));
            Write(Shuffled(), i => new() { Put = new Put(Bytes($"/app/z{i:d7}"), default) { Lease = 1 } });
            Assert.Equal(_size, _test.Apply(new LeaseRevoke(1)).Count);
        });

        public void DeleteHalf() => Age("delete", _size / 2, () => _test.Delete("/app/", $"/app/{_size / 2:d7}"));

        public void Compact()
        {
            Age("compaction", _changes, () =>
            {
                _test.Apply(new Compact(Revision));
                Maintain();
            });
            _changes = 0;
        }

        public void Restart()
        {
            _lastStep = "restart";
            var snapshot = _test.Snapshot();
            _test = new TestMachine(engine: _tests.Reopen(_test.Engine));
            if (!_test.Engine.KeepsRecords)
            {
                _test.Machine.Restore(Source(snapshot));
            }

            CheckResume(_test.Machine.Revision, 1); // Before any maintenance.
            Maintain();
        }

        public void LoadSnapshot()
        {
            _lastStep = "snapshot";
            _test.Machine.Restore(Source(_test.Snapshot()));
            Maintain();
        }

        public void CheckReads()
        {
            var recent = Revision;
            _test.Put("/other", "");
            _test.Machine.Publish();
            foreach (var at in new[] { 0, recent })
            {
                Read("get", new RangeQuery(Bytes($"/app/{_random.Next(_size):d7}"), default) { AtRevision = at });
                Read("get of no key", new RangeQuery(Bytes("/lock/0000001"), default) { AtRevision = at });
                Read("empty range", Prefix("/b/") with { AtRevision = at });
                foreach (var prefix in new[] { "/app/", "/lock/", "/queue/" })
                {
                    var page = Prefix(prefix) with { AtRevision = at, Limit = Page };
                    Read($"first page of {prefix}", page with { SkipsCount = true });
                    Read($"last page of {prefix}", page with { SkipsCount = true, SortOrder = SortOrder.Descend });
                    Read($"counted page of {prefix}", page);
                }
            }

            if (_hotRevision > _test.Engine.CompactedRevision)
            {
                Read("old hot key", new RangeQuery(Bytes(HotKey), default) { AtRevision = _hotRevision });
                Read("old page", Prefix("/app/") with { AtRevision = _hotRevision, Limit = Page, SkipsCount = true });
            }
        }

        public void CheckWrites()
        {
            var owner = Prefix("/lock/") with { SortTarget = SortTarget.CreateRevision, Limit = 1 };
            for (var round = 0; round < 20; round++)
            {
                var holder = $"/lock/{_random.Next(_size):d7}-{round}";
                Check("lock", 1, () =>
                {
                    _test.Apply(new Txn([], [PutOf(holder), new() { Range = owner }], []));
                    Assert.Equal(1, _test.Query(owner).Count);
                    _test.Delete(holder);
                    _test.Machine.Publish();
                });
            }

            Check("delete of no key", 0, () => _test.Delete("/lock/", "/lock0"));
            Check("put", 1, () => _test.Put("/other", ""));
            Maintain();
            Check("idle maintenance", 0, Maintain);
            Check("search for a compaction", 1, () => _test.Engine.FindCompaction(1));
            _changes += 50;
        }

        public void CheckWatches()
        {
            var from = Revision + 1;
            Write(Enumerable.Range(_size - 10, 10), i => PutOf($"/app/{i:d7}"));
            _test.Machine.Publish();
            Assert.True(CheckResume(from, 10) > 0, $"after {_lastStep}: a resumed watch counted no step");
            var oldest = Math.Max(1, _test.Engine.CompactedRevision);
            Check("watch of a quiet key", 1, () => Replay(new HistoryQuery(Bytes("/quiet"), default, oldest)));
            Check("replay", _changes + _size, () => Replay(new HistoryQuery(Bytes("/"), Bytes("0"), oldest)));
            Check("replay of a key", _changes + _size, () => Replay(new HistoryQuery(Bytes(HotKey), default, oldest)));
        }

        public void Dispose() => _test.Dispose();

        private static RangeQuery Prefix(string prefix) => RangeQuery.Prefix(Bytes(prefix));

        private static TxnOperation PutOf(string key) => new() { Put = new Put(Bytes(key), new byte[100]) };

        private long CheckResume(long from, int changes) =>
            Check("resumed watch", changes, () => Replay(new HistoryQuery(Bytes("/app/"), Bytes("/app0"), from)));

        /// <summary>Reads in batches, with the previous values of some events.</summary>
        private void Replay(HistoryQuery query)
        {
            using var view = _test.Engine.OpenView();
            while (query.FromRevision <= view.Revision)
            {
                var batch = query.Execute(view, bytesMax: 50_000)!;
                var sample = batch.Events.Where((one, i) => i % 10 == 0 && one.Revision > view.CompactedRevision);
                foreach (var found in sample)
                {
                    view.TryGet(found.Row.Key, found.Revision - 1, out _);
                }

                query = query with { FromRevision = batch.CompleteTo + 1 };
            }
        }

        /// <summary>The first read of a range may pass its deleted keys, and count it.</summary>
        private void Read(string name, RangeQuery query)
        {
            var first = query.Limit == Page ? _test.Query(query) : null;
            var recounted = first is { Count: <= RecountedKeysMax } && !query.SkipsCount ? first.Count : 0;
            var returned = 0;
            var steps = Check(
                $"{name} at {query.AtRevision}", first is null ? 1 : Page,
                () => returned = _test.Query(query).Rows.Count, recounted);

            // A counter that has stopped would satisfy every upper bound.
            Assert.True(returned < Page || steps >= Page / 2, $"after {_lastStep}: {name} counted only {steps} steps");
        }

        private long Check(string name, long items, Action operation, long recounted = 0)
        {
            var before = _tests.Steps(_test.Engine);
            operation();
            var steps = _tests.Steps(_test.Engine) - before;
            if (steps > StepsMax + (StepsPerItemMax * items) + (StepsPerRecountedKeyMax * recounted))
            {
                Excesses.Add($"after {_lastStep}: {name} took {steps} steps for {items} items");
            }

            return steps;
        }

        private void Age(string name, long changes, Action step)
        {
            (_lastStep, _changes) = (name, _changes + changes);
            Check(name, changes, step);
            Maintain();
        }

        private void Maintain()
        {
            _test.Machine.Publish();
            while (_test.Engine.DoMaintenance())
            {
            }
        }

        private IEnumerable<int> Shuffled() => Enumerable.Range(0, _size).OrderBy(_ => _random.Next());

        private void Write(IEnumerable<int> numbers, Func<int, TxnOperation> operation)
        {
            foreach (var batch in numbers.Chunk(100))
            {
                Assert.Equal(CommandStatus.Ok, _test.Apply(new Txn([], [.. batch.Select(operation)], [])).Status);
                _test.Machine.Publish();
            }
        }
    }
}
