namespace Kvorum.Kv;

/// <summary>
/// Holds tree nodes that have been replaced, and reuses them as soon as all searches that could reach them have
/// finished. Prompt reuse matters because almost every insert replaces a 1 KiB node. Waiting until views close, or
/// until a batch of writes ends, would waste a kilobyte per key.
/// </summary>
/// <remarks>
/// Time is divided into phases, and each search registers in the current one. The writer frees the nodes retired in a
/// phase once that phase is over and all its searches have finished.
/// </remarks>
internal sealed class NodePool
{
    private const int NodesPerPhase = 8;

    private readonly int[] _searches = new int[2];
    private readonly Stack<ulong> _free = new();
    private Stack<ulong> _retired = new();
    private Stack<ulong> _retiredEarlier = new();
    private int _phase;

    /// <summary>The number of nodes that are free or waiting to be freed.</summary>
    public int Count => _free.Count + _retired.Count + _retiredEarlier.Count;

    public int FreeCount => _free.Count;

    /// <summary>
    /// Registers a search of the tree, from any thread. Tree nodes that the search may reach are not reused until the
    /// returned value is disposed.
    /// </summary>
    public Search BeginSearch()
    {
        while (true)
        {
            var phase = Volatile.Read(ref _phase);
            ref var searches = ref _searches[phase & 1];
            Interlocked.Increment(ref searches);
            if (Volatile.Read(ref _phase) == phase)
            {
                return new Search(ref searches);
            }

            Interlocked.Decrement(ref searches);
        }
    }

    public bool TryTake(out ulong node) => _free.TryPop(out node);

    public void Retire(ulong node) => _retired.Push(node);

    /// <summary>Removes the matching nodes from the pool, so that they are never reused.</summary>
    public void Forget(Func<ulong, bool> isGone)
    {
        foreach (var nodes in new[] { _free, _retired, _retiredEarlier })
        {
            var kept = nodes.Where(node => !isGone(node)).ToList();
            nodes.Clear();
            kept.ForEach(nodes.Push);
        }
    }

    /// <summary>
    /// Frees the retired nodes that no search can still see. Call it between changes of the tree, when no retired node
    /// is reachable from the root.
    /// </summary>
    public void Reclaim()
    {
        if (_retired.Count < NodesPerPhase || Volatile.Read(ref _searches[~_phase & 1]) > 0)
        {
            return;
        }

        while (_retiredEarlier.TryPop(out var node))
        {
            _free.Push(node);
        }

        (_retired, _retiredEarlier) = (_retiredEarlier, _retired);
        Interlocked.Increment(ref _phase);
    }

    public readonly ref struct Search(ref int searches)
    {
        private readonly ref int _searches = ref searches;

        public void Dispose() => Interlocked.Decrement(ref _searches);
    }
}
