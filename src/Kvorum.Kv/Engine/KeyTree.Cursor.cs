using System.Runtime.CompilerServices;

namespace Kvorum.Kv;

internal sealed partial class KeyTree
{
    /// <summary>
    /// Iterates over the keys in order. It can be used on any thread while the tree changes. It copies one leaf at a
    /// time, and finds the next leaf by searching from the root, so a slow reader does not delay the reuse of tree
    /// nodes. The caller must hold an open view, which prevents the rows and separator keys from being freed.
    /// </summary>
    public ref struct Cursor
    {
        private readonly KeyTree _tree;
        private readonly bool _readsAhead;
        private LeafRows _rows;
        private int _index;
        private int _count;

        /// <summary>The separator key at which the next leaf starts; 0 if the copied leaf is the last.</summary>
        private ulong _next;

        /// <summary>Positions the cursor before the first key at or after <paramref name="start"/>.</summary>
        /// <param name="readsAhead">Whether to prefetch each leaf's rows, so that their cache misses overlap.</param>
        public Cursor(KeyTree tree, ReadOnlySpan<byte> start, bool readsAhead = false)
        {
            _tree = tree;
            _readsAhead = readsAhead;
            CopyLeaf(start);
        }

        /// <summary>The address of the row that stores the current key's latest version.</summary>
        public readonly ulong Row => _rows[_index];

        public bool MoveNext()
        {
            for (_index++; _index >= _count; _index++)
            {
                if (_next == 0)
                {
                    return false;
                }

                CopyLeaf(_tree._arena.Key(_next));
                for (var i = _index + 1; _readsAhead && i < _count; i++)
                {
                    _ = Volatile.Read(ref _tree._arena.Head(_rows[i]).Older);
                }
            }

            return true;
        }

        private void CopyLeaf(scoped ReadOnlySpan<byte> start)
        {
            using var search = _tree._arena.Nodes.BeginSearch();
            var node = _tree._arena.Node(Volatile.Read(ref _tree._root));
            var header = Volatile.Read(ref node[0]);
            _next = 0;
            while (!IsLeaf(header))
            {
                var child = _tree.FindChild(node, header, start);
                _next = child + 1 < CountOf(header) ? Volatile.Read(ref node[SeparatorsAt + child + 1]) : _next;
                node = _tree._arena.Node(Volatile.Read(ref node[ChildrenAt + child]));
                header = Volatile.Read(ref node[0]);
            }

            _count = CountOf(header);
            _index = _tree.FindInLeaf(node, header, start, out _) - 1;
            for (var i = _index + 1; i < _count; i++)
            {
                _rows[i] = Volatile.Read(ref node[RowsAt + i]);
            }
        }
    }

    [InlineArray(LeafMax)]
    private struct LeafRows
    {
        private ulong _first;
    }
}
