using Kvorum.Server.Api.Etcd;

namespace Kvorum.Client.Tests;

/// <summary>Which idle consumers a node wakes for the changes of a queue's keys.</summary>
public sealed class ConsumerWaitQueueTests
{
    private readonly QueueKeys _keys = new("q");
    private readonly List<int> _woken = [];
    private readonly ConsumerWaitQueue<int> _line;
    private long _revision = 10;

    public ConsumerWaitQueueTests()
    {
        _line = new ConsumerWaitQueue<int>(_revision + 1, _woken.Add);
        for (var consumer = 0; consumer < 50; consumer++)
        {
            _line.Join(consumer, _revision + 1);
        }
    }

    [Fact]
    public void Nobody_is_woken_for_what_frees_no_item()
    {
        Write("+items/delayed", "+taken/delayed");
        Write("-items/done", "-taken/done");
        Write("-items/dequeued", "+other");
        _line.WakeMore();

        Assert.Empty(_woken);
        Assert.False(_line.HasFreeItems);
    }

    [Fact]
    public void Each_item_that_comes_or_comes_back_wakes_the_one_that_has_waited_longest()
    {
        Write("+items/a");
        Write("+taken/a", "+items/a");
        _line.WakeMore();
        Assert.Equal([0], _woken);

        Write("-taken/a");
        Write("+items/b", "+items/c");
        Assert.Equal([0, 1, 2, 3], _woken);
    }

    [Fact]
    public void An_item_that_stays_free_wakes_twice_as_many_each_time_and_is_then_forgotten()
    {
        Write("+items/a");
        foreach (var count in (int[])[2, 4, 8, 16, 32, 50])
        {
            _line.WakeMore();
            Assert.Equal(count, _woken.Count);
        }

        Assert.False(_line.HasFreeItems);
    }

    [Fact]
    public void A_consumer_is_woken_only_for_items_that_it_has_not_seen_and_misses_none()
    {
        Write([.. Enumerable.Range(0, 60).Select(item => $"+items/{item}")]);
        _woken.Clear();

        _line.Join(100, _revision + 1);
        _line.Join(101, _revision);
        _line.Leave(_line.Join(102, _revision + 1));
        _line.WakeMore();
        Assert.Equal([101], _woken);

        Write("+items/x", "+items/y");
        Assert.Equal([101, 100], _woken);
    }

    /// <param name="changes">Of one revision: a put (+) or delete (-), and the key.</param>
    private void Write(params string[] changes)
    {
        _revision++;
        _line.Apply(_keys.ChangesOf(changes.Select(one => (KeyOf(one[1..]), _revision, one[0] == '-'))));

        static Bytes KeyOf(string name) => name.Split('/') is [var folder, var item]
            ? $"q/{folder}/{Convert.ToHexStringLower(((Bytes)item).Span).PadLeft(QueueId.Length, 'f')}"
            : $"q/{name}";
    }
}
