namespace Kvorum.Simulator;

/// <summary>The reason why one operation must precede another.</summary>
[Flags]
internal enum Dependency : byte
{
    None = 0,

    /// <summary>Write-write: the first operation's item precedes the second's in a list.</summary>
    Ww = 1,

    /// <summary>Write-read: the first operation appended an item that the second read.</summary>
    Wr = 2,

    /// <summary>Read-write (anti-dependency): the first operation read the list before the second appended.</summary>
    Rw = 4,

    /// <summary>The first operation returned before the second was invoked.</summary>
    Realtime = 8,
}

/// <summary>
/// The dependencies between a history's operations, as adjacency lists. Vertices are indexes into the history.
/// </summary>
internal sealed class DependencyGraph
{
    private readonly int[] _first;
    private readonly Edge[] _edges;

    private DependencyGraph(int indexes, List<Edge> edges)
    {
        VertexCount = indexes;
        _first = new int[indexes + 1];
        foreach (var edge in edges)
        {
            _first[edge.From + 1]++;
        }

        for (var index = 0; index < indexes; index++)
        {
            _first[index + 1] += _first[index];
        }

        var next = _first.AsSpan(0, indexes).ToArray();
        _edges = new Edge[edges.Count];
        foreach (var edge in edges)
        {
            _edges[next[edge.From]++] = edge;
        }
    }

    public int VertexCount { get; }

    public static DependencyGraph Of(ListHistory history)
    {
        var edges = new List<Edge>(4 * history.Operations.Count);
        for (var key = 0; key < history.Lists.Count; key++)
        {
            if (!history.Lists[key].IsLeftOut)
            {
                AddVersions(history, key, edges);
            }
        }

        AddRealtime(history, edges);
        return new DependencyGraph(history.Operations.Count, edges);
    }

    public ReadOnlySpan<Edge> From(int index) => _edges.AsSpan(_first[index], _first[index + 1] - _first[index]);

    private static void AddVersions(ListHistory history, int key, List<Edge> edges)
    {
        var list = history.Lists[key];
        var writers = new int[list.Longest.Length];
        for (var i = 0; i < writers.Length; i++)
        {
            writers[i] = list.Appends[list.Longest[i]].Place;
            Add(edges, i > 0 ? writers[i - 1] : -1, writers[i], Dependency.Ww, key);
        }

        // An append that took effect, but that no read saw, comes after all reads of the list.
        var unread = new List<int>();
        foreach (var item in list.Appends)
        {
            if (item.LastSeenBy < 0 && history.IsEffective[item.Place])
            {
                unread.Add(item.Place);
                Add(edges, writers.Length > 0 ? writers[^1] : -1, item.Place, Dependency.Ww, key);
            }
        }

        foreach (var read in list.Reads)
        {
            Add(edges, read.Outside > 0 ? writers[read.Outside - 1] : -1, read.Place, Dependency.Wr, key);
            if (read.Outside < writers.Length)
            {
                Add(edges, read.Place, writers[read.Outside], Dependency.Rw, key);
            }
            else
            {
                foreach (var writer in unread)
                {
                    Add(edges, read.Place, writer, Dependency.Rw, key);
                }
            }
        }
    }

    private static void Add(List<Edge> edges, int from, int to, Dependency kind, int key)
    {
        if (from >= 0 && from != to)
        {
            edges.Add(new Edge(from, to, kind, key));
        }
    }

    /// <summary>
    /// Adds the real-time edges, omitting those that follow by transitivity. An operation gets an edge from each
    /// operation that returned before its invocation, unless a third operation ran entirely between the two.
    /// </summary>
    private static void AddRealtime(ListHistory history, List<Edge> edges)
    {
        var operations = history.Operations;
        var judged = Enumerable.Range(0, operations.Count)
            .Where(index => history.IsEffective[index] && !operations[index].IsLocal
                || operations[index] is { Outcome: OperationOutcome.Done, Succeeded: false, IsLocal: false })
            .ToArray();
        var byInvocation = judged.OrderBy(index => operations[index].Invoked).ToArray();
        var byReturn = judged.Where(index => operations[index].Outcome == OperationOutcome.Done)
            .OrderBy(index => operations[index].Returned)
            .ToArray();
        var frontier = new List<int>();
        var returned = 0;
        foreach (var index in byInvocation)
        {
            while (returned < byReturn.Length
                && operations[byReturn[returned]].Returned < operations[index].Invoked)
            {
                var ended = operations[byReturn[returned]];
                frontier.RemoveAll(other => operations[other].Returned < ended.Invoked);
                frontier.Add(byReturn[returned++]);
            }

            foreach (var other in frontier)
            {
                edges.Add(new Edge(other, index, Dependency.Realtime, -1));
            }
        }
    }

    /// <param name="Key">The index of the list that causes the dependency; −1 for a real-time edge.</param>
    internal readonly record struct Edge(int From, int To, Dependency Kind, int Key);
}
