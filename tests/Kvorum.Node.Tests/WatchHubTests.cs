using Kvorum.Kv;
using static Kvorum.Node.Tests.WatchWorld;

namespace Kvorum.Node.Tests;

/// <summary>Watchers against the list of all that was ever written.</summary>
public class WatchHubTests
{
    [Fact]
    public void A_watcher_without_a_start_revision_receives_only_later_events()
    {
        using var world = new WatchWorld();
        world.Put("a", "1");
        world.Publish();
        var watcher = world.Watch("a", "", 0);
        world.Settle();
        world.Put("a", "2");
        world.Put("b", "1");
        world.Publish();
        Assert.Equal(["a=2@3"], world.TakeAll(watcher));
    }

    [Fact]
    public void The_position_of_a_watcher_does_not_go_back_when_it_falls_behind()
    {
        using var world = new WatchWorld();
        world.Put("a", "0");
        world.Publish();
        var watcher = world.Watch("a", "", 0);
        Assert.Equal(world.Revision, watcher.CurrentRevision);
        world.TakeAll(watcher);
        world.Put("a", "1");
        world.Publish();
        Assert.Equal(["a=1@3"], world.TakeAll(watcher));

        for (var i = 0; i <= WatchLimits.QueuedEventsMax; i++)
        {
            world.Put("a", "more");
        }

        world.Publish();
        Assert.Equal((false, 3), (watcher.IsSynced, watcher.CurrentRevision));
    }

    [Fact]
    public void A_watcher_from_an_old_revision_receives_every_event_from_there_on()
    {
        using var world = new WatchWorld();
        world.Put("a", "1");
        world.Put("a", "2");
        world.Delete("a");
        world.Publish();
        var watcher = world.Watch("a", "", 3);
        world.Put("a", "3");
        world.Publish();
        Assert.Equal(["a=2@3", "a deleted@4", "a=3@5"], world.TakeAll(watcher));
    }

    [Fact]
    public void A_watcher_from_a_future_revision_receives_no_earlier_event()
    {
        using var world = new WatchWorld();
        var watcher = world.Watch("a", "", 4);
        world.Put("a", "1");
        world.Put("a", "2");
        world.Publish();
        Assert.Empty(world.TakeAll(watcher));
        world.Put("a", "3");
        world.Publish();
        Assert.Equal(["a=3@4"], world.TakeAll(watcher));
    }

    [Fact]
    public void A_watcher_is_told_that_its_start_revision_is_compacted()
    {
        using var world = new WatchWorld();
        world.Put("a", "1");
        world.Put("a", "2");
        world.Put("a", "3");
        world.Compact(4);
        world.Publish();
        var watcher = world.Watch("a", "", 3);
        Assert.Equal(4, watcher.Take([]).CompactedRevision);
    }

    [Fact]
    public void A_compacted_start_revision_is_refused_even_before_its_history_is_removed()
    {
        using var world = new WatchWorld();
        using var other = world.Watch("b", "", 0);
        world.Settle();
        world.Put("a", "1");
        world.Put("a", "2");
        world.Put("a", "3");
        world.Publish();
        world.Compact(4);
        world.Publish();
        Assert.Equal(4, world.Watch("a", "", 3).Take([]).CompactedRevision);
    }

    /// <summary>etcd #18089, #19179.</summary>
    [Fact]
    public void A_delete_at_the_compacted_revision_is_delivered()
    {
        using var world = new WatchWorld();
        world.Put("a", "1");
        world.Delete("a");
        world.Put("b", "1");
        world.Compact(3);
        world.Publish();
        world.Maintain();
        Assert.Equal(["a deleted@3", "b=1@4"], world.TakeAll(world.Watch("a", "c", 3)));
    }

    [Fact]
    public void Filters_leave_out_puts_or_deletes()
    {
        using var world = new WatchWorld();
        var puts = world.Watch("a", "", 1, skipsDeletes: true);
        var deletes = world.Watch("a", "", 1, skipsPuts: true);
        world.Put("a", "1");
        world.Delete("a");
        world.Publish();
        Assert.Equal(["a=1@2"], world.TakeAll(puts));
        Assert.Equal(["a deleted@3"], world.TakeAll(deletes));
    }

    [Fact]
    public void A_watcher_that_reads_nothing_holds_no_more_than_its_queue_and_loses_nothing()
    {
        using var world = new WatchWorld();
        var slow = world.Watch("a", "", 0);
        world.Settle();
        slow.Take([]);
        for (var i = 0; i < 3 * WatchLimits.QueuedEventsMax; i++)
        {
            world.Put("a", $"{i}");
            world.Publish();
            Assert.True((slow.Queued?.Count ?? 0) <= WatchLimits.QueuedEventsMax);
        }

        Assert.Equal(world.Expected("a", "", 2), world.TakeAll(slow));
    }

    /// <summary>To read the store's history is to look at all keys, and there may be millions.</summary>
    [Fact]
    public void A_watcher_that_is_behind_is_told_from_the_recent_events_for_as_long_as_they_reach_back()
    {
        using var world = new WatchWorld();
        var slow = world.Watch("a", "\0", 0);
        world.Settle();
        slow.Take([]);
        var value = new string('x', 1_000);
        for (var i = 0; i < 5 * WatchLimits.QueuedEventsMax; i++)
        {
            world.Put($"a{i % 7}", value);
            world.Publish();
        }

        var told = new List<string>();
        for (var isCurrent = false; !isCurrent;)
        {
            world.Put("a", "meanwhile"); // Nobody waits for it.
            world.Publish();
            var progress = world.Take(slow, told);
            Assert.False(progress.IsFromStore);
            isCurrent = progress.IsCurrent;
        }

        Assert.Equal(world.Expected("a", "\0", 2), told);
    }

    [Fact]
    public void A_watcher_behind_the_recent_events_reads_as_much_of_the_store_at_once_as_it_wants()
    {
        using var world = new WatchWorld(recentEventsMax: 100);
        var slow = world.Watch("a", "", 0, historyBytesMax: 4 * WatchLimits.BatchBytesMax);
        world.Settle();
        slow.Take([]);
        var value = new string('x', 1_000);
        for (var i = 0; i < 3 * WatchLimits.QueuedEventsMax; i++)
        {
            world.Put("a", value);
            world.Publish();
        }

        var told = new List<string>();
        Assert.True(world.Take(slow, told).IsFromStore);
        Assert.Equal(world.Expected("a", "", 2), told);
    }

    /// <summary>Large values, few enough that the queue's own limit never comes into it.</summary>
    [Fact]
    public void A_slow_watcher_does_not_keep_old_events_in_memory()
    {
        using var world = new WatchWorld();
        var slow = world.Watch("a", "", 0);
        world.Settle();
        slow.Take([]);
        var value = new string('x', 1 << 20);
        for (var i = 0; i < 100; i++)
        {
            world.Put(i < 50 ? "a" : "b", value); // Nothing more comes for it in the second half.
            world.Publish();
            Assert.True((slow.Queued?.Sum(held => (long)held.Bytes) ?? 0) <= 2 * WatchLimits.RecentBytesMax);
        }

        Assert.Null(slow.Queued);
        Assert.Equal(world.Expected("a", "", 2), world.TakeAll(slow));
    }

    [Fact]
    public void While_nobody_watches_no_event_is_made()
    {
        using var world = new WatchWorld();
        world.Put("a", "1");
        Assert.False(world.IsKeeping);
        world.Publish();
        var watcher = world.Watch("a", "", 0);
        world.Settle();
        Assert.True(world.IsKeeping);
        watcher.Dispose();
        world.Publish();
        world.Settle();
        Assert.False(world.IsKeeping);
    }

    /// <summary>
    /// W2 to W7: each wanted event once, in order, whole revisions, whoever joins, lags or resumes when.
    /// </summary>
    [Theory]
    [MemberData(nameof(Seeds))]
    public void Every_watcher_is_told_each_event_of_its_range_once_and_in_order(int seed)
    {
        var chance = new Random(seed);
        using var world = new WatchWorld(seed % 2 == 0 ? 200 : WatchLimits.RecentEventsMax);
        var told = new List<(Watcher Watcher, string Key, string End, long From, List<string> Events)>();
        string Key() => $"{(char)('a' + chance.Next(4))}{(chance.Next(2) == 0 ? "" : (char)('a' + chance.Next(3)))}";
        for (var step = 0; step < 400; step++)
        {
            switch (chance.Next(8))
            {
                case 0 when told.Count < 12:
                    var (key, end) = (Key(), chance.Next(3) switch { 0 => "", 1 => "\0", _ => Key() });
                    var from = chance.Next(2) == 0 ? 0 : chance.Next(1, (int)world.Revision + 5);
                    var watcher = world.Watch(key, end, from);
                    told.Add((watcher, key, end, from == 0 ? watcher.MadeAtRevision + 1 : from, []));
                    break;
                case 1: world.Settle(); break;
                case 2 or 3: world.Publish(turns: chance.Next(2) == 0); break;
                case 4 when told.Count > 0:
                    var lucky = told[chance.Next(told.Count)];
                    world.Take(lucky.Watcher, lucky.Events);
                    break;
                case 5: world.Burst(Key(), chance.Next(3) == 0 ? WatchLimits.QueuedEventsMax + 10 : 3); break;
                default: world.Write(Key(), chance); break;
            }
        }

        world.Publish();
        foreach (var (watcher, key, end, from, events) in told)
        {
            events.AddRange(world.TakeAll(watcher));
            Assert.Equal(world.Expected(key, end, from), events);
        }
    }

    [Fact]
    public void Unwatched_appends_make_no_events_and_a_later_watcher_misses_none()
    {
        using var world = new WatchWorld();
        world.Apply(new SetClusterVersion(ClusterVersion.IncrementalAppend));
        var list = $"[\"{new string('x', 100_000)}\"";
        world.Put("list", list + "]");
        world.Publish();
        var other = world.Watch("other", "", 0);
        world.TakeAll(other);
        var append = new Append(Bytes("list"), Bytes("y"));
        world.Apply(append);
        var allocated = GC.GetAllocatedBytesForCurrentThread();
        world.Apply(append);
        Assert.InRange(GC.GetAllocatedBytesForCurrentThread() - allocated, 0, list.Length / 2);

        var late = world.Watch("list", "", 4);
        world.Put("other", "1");
        world.Publish();
        Assert.Equal([$"list={list},\"y\",\"y\"]@4"], world.TakeAll(late));
        world.Apply(append);
        world.Publish();
        Assert.Equal([$"list={list},\"y\",\"y\",\"y\"]@6"], world.TakeAll(late));
        Assert.Equal(["other=1@5"], world.TakeAll(other));
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void A_stalled_list_watcher_costs_neither_appends_nor_other_watchers(bool compacts)
    {
        using var world = new WatchWorld();
        world.Apply(new SetClusterVersion(ClusterVersion.IncrementalAppend));
        var (stalled, other) = (world.Watch("list", "", 3), world.Watch("other", "", 3));
        world.Publish();
        world.Put("list", $"[\"{new string('x', 100_000)}\"]");
        world.Publish();
        world.Put("other", "1");
        var allocated = GC.GetAllocatedBytesForCurrentThread();
        for (var i = 0; i < 50; i++)
        {
            world.Apply(new Append(Bytes("list"), Bytes("y")));
        }

        Assert.InRange(GC.GetAllocatedBytesForCurrentThread() - allocated, 0, 500_000);
        world.Publish();
        Assert.Equal(new WatchProgress(53, IsCurrent: true, 0), world.Take(other, []));
        Assert.Equal(new WatchProgress(13, IsCurrent: false, 0), world.Take(stalled, [])); // Ten lists fill a batch.

        world.Compact(compacts ? 15 : 14);
        world.Publish();
        Assert.Equal(compacts ? 0 : 40, world.TakeAll(stalled).Count);
        Assert.Equal(compacts ? 15 : 0, world.Take(stalled, []).CompactedRevision);
    }

    [Theory]
    [InlineData(1, 2_000)]
    [InlineData(2, 2_000)]
    [InlineData(3, 2_000)]
    [InlineData(4, 900_000)] // Three such lists in a revision are too large to be loaded as a batch.
    public void Watchers_that_join_at_any_time_get_every_version_of_a_list(int seed, int listBytes)
    {
        var random = new Random(seed);
        using WatchWorld model = new(), tested = new(recentEventsMax: 40);
        tested.Apply(new SetClusterVersion(ClusterVersion.IncrementalAppend));
        Append[] appends = [.. "abc".Select(key => new Append(Bytes($"{key}"), Bytes("y")))];
        var all = new Txn([], [.. appends.Select(append => new TxnOperation { Append = append })], []);
        var list = Bytes($"[\"{new string('x', listBytes)}\"]");
        tested.Watch("other", "", 0);
        for (var round = 0; round < Math.Max(1, 60_000 / listBytes); round++)
        {
            Array.ForEach(appends, append => Apply(new Put(append.Key, list)));
            tested.Publish();
            var (from, skipsDeletes) = (model.Revision + 1, random.Next(2) == 0);
            using var watcher = tested.Watch("a", "d", from, skipsDeletes: skipsDeletes);
            var told = new List<string>();
            Apply(all);
            for (var step = random.Next(100_000 / listBytes); step > 0; step--)
            {
                var append = appends[random.Next(3)];
                Apply(random.GetItems<Command>(
                    [append, append, all, new Put(append.Key, list), new DeleteRange(append.Key, default)], 1)[0]);
                if (random.Next(10) == 0)
                {
                    tested.Publish(turns: random.Next(2) == 0);
                    tested.Take(watcher, told);
                }
            }

            tested.Publish();
            model.Publish();
            using var expected = model.Watch("a", "d", from, skipsDeletes: skipsDeletes);
            Assert.Equal(model.TakeAll(expected), [.. told, .. tested.TakeAll(watcher)]);
        }

        void Apply(Command command) => Array.ForEach([model, tested], world => world.Apply(command));
    }

    [Fact]
    public void The_queues_of_slow_watchers_share_a_limit_and_lose_nothing()
    {
        using var world = new WatchWorld(bytesMax: 64_000);
        var watchers = Enumerable.Range(0, 100).Select(_ => world.Watch("a", "", 0)).ToList();
        watchers.ForEach(watcher => world.TakeAll(watcher));
        world.Burst("a", 300);
        world.Publish();
        Assert.InRange(watchers.Sum(watcher => watcher.Queued?.Count ?? 0), 1, 4_100);
        Assert.All(watchers, watcher => Assert.Equal(world.Expected("a", "", 2), world.TakeAll(watcher)));
    }

    [Fact]
    public void A_revision_too_large_for_memory_ends_only_the_watchers_that_need_all_of_it()
    {
        using var world = new WatchWorld(bytesMax: 64_000);
        for (var i = 0; i < 20_000; i++)
        {
            world.Put($"k{i}", "");
        }

        world.Publish();
        Watcher[] watchers =
            [world.Watch("k", "l", 0), world.Watch("k9", "", 0), world.Watch("k", "l", 0, skipsDeletes: true)];
        Assert.All(watchers, watcher => Assert.Empty(world.TakeAll(watcher)));
        world.Put("k1", "x");
        world.Apply(new DeleteRange(Bytes("k"), Bytes("l")));
        world.Put("k2", "y");
        world.Publish();

        Assert.Equal(["k1=x@20002"], world.TakeAll(watchers[0]));
        Assert.Equal(20_004, world.Take(watchers[0], []).CompactedRevision);
        Assert.Equal(["k9 deleted@20003"], world.TakeAll(watchers[1]));
        Assert.Equal(["k1=x@20002", "k2=y@20004"], world.TakeAll(watchers[2]));
    }

    [Theory]
    [InlineData(1)]
    [InlineData(10_000)]
    public void A_watcher_comes_and_goes_in_logarithmic_work(int prefixes)
    {
        using var world = new WatchWorld();
        var index = new WatcherIndex();
        var watchers = Enumerable.Range(0, 10_000)
            .Select(i => world.Watch($"{i % prefixes:D5}/", $"{i % prefixes:D5}0", 0)).ToList();
        var found = new List<Watcher>();
        foreach (var watcher in watchers)
        {
            index.Add(watcher);
            index.Find(Bytes("05000x"), found);
        }

        index.Find(Bytes("00000/a"), found);
        watchers.ForEach(index.Remove);
        index.CopyTo(found);
        Assert.Equal(watchers.Count / prefixes, found.Count);
        Assert.InRange(index.Steps / watchers.Count, 1, 100);
    }

    [Fact]
    public void Writes_go_on_while_a_watcher_holds_the_lock()
    {
        using var world = new WatchWorld();
        var first = world.Watch("a", "", 0);
        world.TakeAll(first);
        var applier = new Thread(() =>
        {
            world.Put("a", "1");
            world.Apply(new Append(Bytes("list"), Bytes("x")));
            world.Apply(new Append(Bytes("list"), Bytes("y")));
            world.Publish(turns: false);
        });

        // The callback runs under the watchers' lock.
        world.Watch("b", "", 0, onReady: _ =>
        {
            applier.Start();
            Assert.True(applier.Join(Wait.Usual));
        });

        Assert.Equal(["a=1@2"], world.TakeAll(first));
    }

    public static TheoryData<int> Seeds => [.. Enumerable.Range(1, Campaign.Size(sample: 20, full: 60))];
}
