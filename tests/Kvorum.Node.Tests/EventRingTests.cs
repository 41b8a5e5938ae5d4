using System.Text;
using Kvorum.Kv;

namespace Kvorum.Node.Tests;

/// <summary>The buffer of recent events against a plain list.</summary>
public class EventRingTests
{
    [Theory]
    [InlineData(1, long.MaxValue)]
    [InlineData(7, long.MaxValue)]
    [InlineData(64, long.MaxValue)]
    [InlineData(1_000, long.MaxValue)]
    [InlineData(1_000, 5_000)] // Fewer events fit than a block has.
    [InlineData(1_000, 40_000)]
    public void A_range_gets_its_events_in_order_while_old_ones_are_dropped(int eventsMax, long bytesMax)
    {
        var random = new Random(eventsMax);
        var ring = new EventRing(eventsMax, bytesMax);
        var all = new List<KeyEvent>();
        for (var revision = 1; revision <= 1_500; revision++)
        {
            for (var writes = random.Next(1, 5); writes > 0; writes--)
            {
                all.Add(Put(Key(), revision, random.Next(100)));
                ring.Add(all[^1]);
            }

            if (revision == 700)
            {
                ring.Reset(revision + 1);
            }

            var from = random.NextInt64(ring.FirstRevision, revision + 2);
            var key = Key();
            byte[] end = random.Next(4) switch { 0 => [], 1 => [0], _ => Key() };
            Assert.Equal(
                all.Where(one => one.Revision >= from && RangeQuery.Contains(key, end, one.Row.Key)),
                From(ring, from, key, end));
        }

        byte[] Key() => random.GetItems("abc"u8, random.Next(1, 4));
    }

    [Theory]
    [InlineData("pods/100", "")]
    [InlineData("pods/100", "pods/101")]
    [InlineData("other/", "other0")]
    public void A_watcher_that_missed_little_looks_at_few_of_the_events_of_other_keys(string key, string end)
    {
        var ring = new EventRing(WatchLimits.RecentEventsMax, WatchLimits.RecentBytesMax);
        for (var i = 1; i <= 150_000; i++)
        {
            ring.Add(Put(Encoding.UTF8.GetBytes($"{(i % 2 == 0 ? "pods" : "nodes")}/{i % 5_000}"), i, 0));
        }

        Assert.InRange(ring.Lookups, 1, 150_000); // Adding sorts nothing.
        Assert.Empty(From(ring, ring.FirstRevision, "first"u8.ToArray(), default));
        var before = ring.Lookups;
        var missed = From(ring, ring.FirstRevision, Encoding.UTF8.GetBytes(key), Encoding.UTF8.GetBytes(end)).Count;

        Assert.InRange(missed, key == "other/" ? 0 : 13, 100);
        Assert.InRange(ring.Lookups - before, 1, WatchLimits.RecentEventsMax / 25);
    }

    private static List<KeyEvent> From(EventRing ring, long revision, byte[] key, byte[]? end)
    {
        List<KeyEvent> events = [];
        Assert.Null(ring.Offer(revision, key, end, happened =>
        {
            events.Add(happened);
            return true;
        }));
        return events;
    }

    private static KeyEvent Put(byte[] key, long revision, int valueBytes) =>
        new(new KeyValue(key, new byte[valueBytes], revision, revision, 1, 0), IsDelete: false);
}
