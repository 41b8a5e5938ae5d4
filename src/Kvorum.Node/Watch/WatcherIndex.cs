namespace Kvorum.Node;

/// <summary>
/// An index for finding the watchers of a key. It is an interval tree that is kept balanced as a treap, so adding and
/// removing a watcher take logarithmic time. A watcher of a single key is stored as an interval whose end is inclusive.
/// Thread-safe.
/// </summary>
internal sealed class WatcherIndex
{
    private readonly Lock _lock = new();
    private Interval? _root;

    /// <summary>
    /// The last key and result of <see cref="FindCached"/>; cleared when a watcher is added or removed.
    /// </summary>
    private (byte[] Key, List<Watcher> Found)? _cached;

    private ulong _added;

    /// <summary>The number of tree nodes visited, which tests use to check the cost of operations.</summary>
    internal long Steps { get; private set; }

    public void Add(Watcher watcher)
    {
        lock (_lock)
        {
            _cached = null;
            watcher.IndexNumber = ++_added;
            var (before, after) = Split(_root, watcher.Options.Key.Span, watcher.IndexNumber);
            _root = Join(Join(before, new Interval(watcher)), after);
        }
    }

    public void Remove(Watcher watcher)
    {
        lock (_lock)
        {
            _cached = null;
            var (before, rest) = Split(_root, watcher.Options.Key.Span, watcher.IndexNumber);
            _root = Join(before, Split(rest, watcher.Options.Key.Span, watcher.IndexNumber + 1).After);
        }
    }

    /// <summary>Gathers all watchers.</summary>
    public void CopyTo(List<Watcher> all)
    {
        lock (_lock)
        {
            CopyTo(_root, all);
        }
    }

    /// <summary>Collects the watchers whose key or range matches this key.</summary>
    public void Find(ReadOnlySpan<byte> key, List<Watcher> found)
    {
        lock (_lock)
        {
            Find(_root, key, found);
        }
    }

    /// <summary>
    /// Returns the watchers of a key, and skips the search if the key is the same as last time. The list is valid until
    /// the next call.
    /// </summary>
    public List<Watcher> FindCached(byte[] key)
    {
        lock (_lock)
        {
            if (_cached is { } cached && cached.Key.AsSpan().SequenceEqual(key))
            {
                return cached.Found;
            }

            var found = _cached?.Found ?? [];
            found.Clear();
            Find(_root, key, found);
            _cached = (key, found);
            return found;
        }
    }

    private static void CopyTo(Interval? tree, List<Watcher> all)
    {
        for (; tree is not null; tree = tree.Right)
        {
            CopyTo(tree.Left, all);
            all.Add(tree.Watcher);
        }
    }

    private void Find(Interval? tree, ReadOnlySpan<byte> key, List<Watcher> found)
    {
        for (; tree is not null && tree.Farthest.Reaches(key); tree = tree.Right)
        {
            Steps++;
            Find(tree.Left, key, found);
            if (tree.Start.SequenceCompareTo(key) > 0)
            {
                return;
            }

            if (tree.Reaches(key))
            {
                found.Add(tree.Watcher);
            }
        }
    }

    /// <summary>
    /// Splits the tree in two: the intervals that sort before the pair (<c>start</c>, <c>number</c>), and all others.
    /// </summary>
    private (Interval? Before, Interval? After) Split(Interval? tree, ReadOnlySpan<byte> start, ulong number)
    {
        if (tree is null)
        {
            return default;
        }

        Steps++;
        var order = tree.Start.SequenceCompareTo(start);
        var isBefore = order < 0 || (order == 0 && tree.Watcher.IndexNumber < number);
        var (before, after) = Split(isBefore ? tree.Right : tree.Left, start, number);
        return isBefore ? (tree.Link(tree.Left, before), after) : (before, tree.Link(after, tree.Right));
    }

    private Interval? Join(Interval? before, Interval? after)
    {
        if (before is null || after is null)
        {
            return before ?? after;
        }

        Steps++;
        return before.Priority > after.Priority
            ? before.Link(before.Left, Join(before.Right, after))
            : after.Link(Join(before, after.Left), after.Right);
    }

    private sealed class Interval
    {
        private readonly ReadOnlyMemory<byte> _end;
        private readonly bool _includesEnd;
        private readonly bool _isUnbounded;

        public Interval(Watcher watcher)
        {
            Watcher = watcher;
            Farthest = this;
            _includesEnd = watcher.Options.RangeEnd.IsEmpty;
            _isUnbounded = watcher.Options.RangeEnd.Span is [0];
            _end = _includesEnd ? watcher.Options.Key : watcher.Options.RangeEnd;

            // Use a hash instead of a random priority, so that simulations are deterministic.
            const ulong GoldenRatio = 0x9E3779B97F4A7C15;
            var mixed = unchecked(watcher.IndexNumber * GoldenRatio);
            Priority = unchecked((mixed ^ (mixed >> 32)) * GoldenRatio);
        }

        public Watcher Watcher { get; }

        public ulong Priority { get; }

        public Interval? Left { get; private set; }

        public Interval? Right { get; private set; }

        /// <summary>The key interval in this subtree that has the greatest end key.</summary>
        public Interval Farthest { get; private set; }

        public ReadOnlySpan<byte> Start => Watcher.Options.Key.Span;

        /// <summary>Whether the key lies before the interval's end, or on it if the end is inclusive.</summary>
        public bool Reaches(ReadOnlySpan<byte> key) =>
            _isUnbounded || key.SequenceCompareTo(_end.Span) < (_includesEnd ? 1 : 0);

        public Interval Link(Interval? left, Interval? right)
        {
            Left = left;
            Right = right;
            Farthest = Farther(left?.Farthest).Farther(right?.Farthest);
            return this;
        }

        private Interval Farther(Interval? other) =>
            other is null || (!other._isUnbounded && Reaches(other._end.Span)) ? this : other;
    }
}
