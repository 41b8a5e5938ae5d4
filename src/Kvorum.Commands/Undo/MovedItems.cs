using System.Globalization;
using Kvorum.Client;

namespace Kvorum.Commands.Undo;

/// <summary>
/// Names the items that an undo moves, and recognizes them later. A transaction cannot delete a key and put it again,
/// so an atomic move needs another key. That key differs in two of the id's random digits, which count the moves.
/// </summary>
internal static class MovedItems
{
    /// <summary>The distance of the counter from the key's end. A queue's stamp ends just before it.</summary>
    private const int CounterFromEnd = 11;

    private const int CounterDigits = 2;

    /// <summary>
    /// The limit of the items that wait for their counterpart. They share a stamp or most of a random id, so they come
    /// from one request, or a few at most.
    /// </summary>
    private const long WaitingBytesMax = 64 << 20;

    private const int ItemOverheadBytes = 256;

    /// <summary>
    /// False for a stamped queue item whose counter would wrap. Consumers take such items in key order, so a move would
    /// put it before the earlier items of its batch, and it is in its place without one.
    /// </summary>
    public static bool CanMove(Bytes key) => ItemOrder.TakenKeyOf(key) is null || QueueId.StampOf(key.Span) is null
        || !CounterOf(key.ToArray()).SequenceEqual("ff"u8);

    /// <returns>The same key for an item of etcd's queue, which another put moves.</returns>
    public static Bytes KeyAfterMove(Bytes key)
    {
        if (!ItemOrder.IsOfKvorum(key))
        {
            return key;
        }

        var moved = key.ToArray();
        var digits = CounterOf(moved);
        var next = (byte.Parse(digits, NumberStyles.AllowHexSpecifier, CultureInfo.InvariantCulture) + 1) % 256;
        _ = next.TryFormat(digits, out _, "x2", CultureInfo.InvariantCulture);
        return moved;
    }

    /// <summary>
    /// Joins each item that an earlier undo has moved with its past, which gets the present key. A repeated undo would
    /// otherwise delete the moved items first, and lose them if it were killed before it had recreated them.
    /// </summary>
    /// <param name="pairs">The past and present of each key, in key order.</param>
    public static async IAsyncEnumerable<(KeyValue? Then, KeyValue? Now)> JoinAsync(
        IAsyncEnumerable<(KeyValue? Then, KeyValue? Now)> pairs)
    {
        var waiting = new OrderedDictionary<Bytes, (KeyValue? Then, KeyValue? Now)>();
        var bytes = 0L;
        await foreach (var pair in pairs.ConfigureAwait(false))
        {
            if (pair is (not null, not null) || (pair.Then ?? pair.Now) is not { } item
                || !ItemOrder.IsOfKvorum(item.Key))
            {
                yield return pair;
                continue;
            }

            if (waiting.Count > 0 && (bytes > WaitingBytesMax || !IsNear(waiting.GetAt(0).Key, item.Key)))
            {
                foreach (var left in waiting.Values)
                {
                    yield return left;
                }

                waiting.Clear();
                bytes = 0;
            }

            var identity = item.Key.ToArray();
            CounterOf(identity).Clear();
            bytes += item.Value.Length + item.Key.Length + ItemOverheadBytes;
            switch (waiting.GetValueOrDefault(identity), pair)
            {
                case ((null, null), _):
                    waiting[identity] = pair;
                    break;
                case (({ } then, null), (null, { } now)) when then.Value == now.Value:
                    waiting[identity] = (then with { Key = now.Key }, now);
                    break;
                case ((null, { } now), ({ } then, null)) when then.Value == now.Value:
                    waiting[identity] = (then with { Key = now.Key }, now);
                    break;
                default:
                    yield return pair;
                    break;
            }
        }

        foreach (var left in waiting.Values)
        {
            yield return left;
        }
    }

    private static Span<byte> CounterOf(byte[] key) => key.AsSpan(key.Length - CounterFromEnd, CounterDigits);

    private static bool IsNear(Bytes one, Bytes other) =>
        one.Span[..^CounterFromEnd].SequenceEqual(other.Span[..^CounterFromEnd]);
}
