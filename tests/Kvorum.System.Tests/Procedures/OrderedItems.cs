using System.Collections.Concurrent;
using Kvorum.Client;

namespace Kvorum.SystemTests.Procedures;

/// <summary>A list and a queue that get rising numbers, and must give them back in that order.</summary>
internal sealed class OrderedItems(KvorumClient client)
{
    public const string Prefix = "app/items/";

    private readonly DistributedList<int> _list = new(client, Prefix + "list");
    private readonly DistributedQueue<int> _queue = new(client, Prefix + "queue");
    private readonly ConcurrentQueue<int> _acknowledged = [];

    public int Count => _acknowledged.Count;

    public async Task AddAsync(int number, CancellationToken cancel)
    {
        await _list.AppendAsync(number, cancel);
        await _queue.EnqueueAsync(number, cancel);
        _acknowledged.Enqueue(number);
    }

    /// <summary>Empties the queue. An item whose outcome was unknown may be anywhere.</summary>
    public async Task CheckAsync(Func<int, bool> isExpendable)
    {
        var listed = (await _list.ReadAsync()).Select(item => item.Value).ToList();
        var dequeued = new List<int>();
        while (await _queue.TryDequeueAsync() is (true, var number))
        {
            dequeued.Add(number);
        }

        Check("list", listed);
        Check("queue", dequeued);

        void Check(string collection, List<int> found)
        {
            var expected = _acknowledged.Where(number => !isExpendable(number) || found.Contains(number)).ToList();
            Assert.True(
                expected.SequenceEqual(found.Where(expected.Contains)),
                $"The {collection} should hold {string.Join(' ', expected)}, but holds {string.Join(' ', found)}.");
        }
    }
}
