namespace Kvorum.Simulator;

/// <summary>Strongly connected components (Tarjan, 1972), without recursion.</summary>
internal sealed class StronglyConnectedComponents
{
    private readonly DependencyGraph _graph;
    private readonly Dependency _kinds;
    private readonly int[] _component;
    private readonly int[] _number;
    private readonly int[] _low;
    private readonly Stack<int> _open = new();
    private readonly List<int> _cyclic = [];
    private int _numbers;
    private int _components;

    private StronglyConnectedComponents(DependencyGraph graph, Dependency kinds)
    {
        _graph = graph;
        _kinds = kinds;
        _component = new int[graph.VertexCount];
        _number = new int[graph.VertexCount];
        _low = new int[graph.VertexCount];
        for (var index = 0; index < graph.VertexCount; index++)
        {
            if (_number[index] == 0)
            {
                Visit(index);
            }
        }

        _cyclic.Sort();
        Cyclic = [.. _cyclic];
    }

    /// <summary>The vertices that lie on a cycle, that is, in a component of more than one vertex.</summary>
    public int[] Cyclic { get; }

    public static StronglyConnectedComponents Of(DependencyGraph graph, Dependency kinds) => new(graph, kinds);

    public bool AreTogether(int left, int right) => _component[left] == _component[right];

    private void Visit(int root)
    {
        var path = new Stack<(int Place, int NextEdge)>();
        Open(root);
        path.Push((root, 0));
        while (path.TryPop(out var top))
        {
            var (index, nextEdge) = top;
            var edges = _graph.From(index);
            var child = -1;
            while (nextEdge < edges.Length && child < 0)
            {
                var edge = edges[nextEdge++];
                if ((edge.Kind & _kinds) == 0)
                {
                    continue;
                }

                if (_number[edge.To] == 0)
                {
                    child = edge.To;
                }
                else if (_component[edge.To] == 0)
                {
                    _low[index] = Math.Min(_low[index], _number[edge.To]);
                }
            }

            if (child >= 0)
            {
                path.Push((index, nextEdge));
                Open(child);
                path.Push((child, 0));
                continue;
            }

            Close(index);
            if (path.TryPeek(out var parent))
            {
                _low[parent.Place] = Math.Min(_low[parent.Place], _low[index]);
            }
        }
    }

    private void Open(int index)
    {
        _number[index] = ++_numbers;
        _low[index] = _number[index];
        _open.Push(index);
    }

    private void Close(int index)
    {
        if (_low[index] != _number[index])
        {
            return;
        }

        _components++;
        var isAlone = _open.Peek() == index;
        int member;
        do
        {
            member = _open.Pop();
            _component[member] = _components;
            if (!isAlone)
            {
                _cyclic.Add(member);
            }
        }
        while (member != index);
    }
}
