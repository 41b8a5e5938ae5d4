using Kvorum.Raft;

namespace Kvorum.Kv;

/// <summary>The writer's operations: locating a key, and then changing the tree at that position.</summary>
internal sealed partial class KeyTree
{
    private const int LeafMergeBelow = LeafMax / 4;
    private const int InnerMergeBelow = InnerMax / 4;

    // The path of the last Locate: the node and the index chosen at each level. The leaf is at _depth.
    private readonly ulong[] _pathNodes = new ulong[DepthMax];
    private readonly int[] _pathIndexes = new int[DepthMax];

    // Scratch space for a node that is being rebuilt, with one extra slot for the overflow that causes a split.
    private readonly ulong[] _separators = new ulong[InnerMax + 1];
    private readonly ulong[] _items = new ulong[LeafMax + 1];
    private int _depth;
    private bool _isLocated;

    /// <summary>
    /// The current epoch for epoch-based memory reclamation, with which released separator keys are tagged. It is 0
    /// until the tree becomes visible to readers.
    /// </summary>
    public long Epoch { get; set; }

    /// <summary>Finds a key, and remembers its position for a following replace, insert or remove.</summary>
    /// <returns>The address of the row that stores the key's latest version; 0 if the key is not in the tree.</returns>
    public ulong Locate(ReadOnlySpan<byte> key)
    {
        _arena.Nodes.Reclaim();
        var address = _root;
        for (_depth = 0; ; _depth++)
        {
            var node = _arena.Node(address);
            _pathNodes[_depth] = address;
            if (IsLeaf(node[0]))
            {
                _pathIndexes[_depth] = FindInLeaf(node, node[0], key, out _isLocated);
                return _isLocated ? node[RowsAt + _pathIndexes[_depth]] : 0;
            }

            var index = FindChild(node, node[0], key);
            _pathIndexes[_depth] = index;
            address = node[ChildrenAt + index];
        }
    }

    /// <summary>
    /// Points the key that <see cref="Locate"/> found to a new row, which stores the key's latest version.
    /// </summary>
    public void ReplaceLocated(ulong row)
    {
        Invariant.Holds(_isLocated, "Only a key in the tree has its row replaced.");
        Volatile.Write(ref _arena.Node(_pathNodes[_depth])[RowsAt + _pathIndexes[_depth]], row);
    }

    /// <summary>
    /// Inserts a new key at the position where the preceding <see cref="Locate"/> call looked for it.
    /// </summary>
    public void InsertLocated(ulong row)
    {
        Invariant.Holds(!_isLocated, "Only a key not in the tree is inserted.");
        var node = _arena.Node(_pathNodes[_depth]);
        var index = _pathIndexes[_depth];
        var header = node[0];
        var count = CountOf(header);
        if (count == LeafMax)
        {
            SplitLeaf(node, index, row);
            return;
        }

        var head = HeadOf(_arena.Key(row), PrefixOf(header));
        if (index == count)
        {
            // Appending in place is safe, because readers never look beyond the count, which is written last.
            node[HeadsAt + count] = head;
            node[RowsAt + count] = row;
            Volatile.Write(ref node[0], header + 1);
            return;
        }

        var copyAddress = _arena.AllocateNode();
        var copy = _arena.Node(copyAddress);
        node[HeadsAt..(HeadsAt + index)].CopyTo(copy[HeadsAt..]);
        node[(HeadsAt + index)..(HeadsAt + count)].CopyTo(copy[(HeadsAt + index + 1)..]);
        node[RowsAt..(RowsAt + index)].CopyTo(copy[RowsAt..]);
        node[(RowsAt + index)..(RowsAt + count)].CopyTo(copy[(RowsAt + index + 1)..]);
        copy[HeadsAt + index] = head;
        copy[RowsAt + index] = row;
        copy[0] = header + 1;
        ReplaceNode(_depth, copyAddress);
    }

    /// <summary>Takes the located key out of the tree.</summary>
    public void RemoveLocated()
    {
        Invariant.Holds(_isLocated, "Only a key in the tree is removed.");
        var node = _arena.Node(_pathNodes[_depth]);
        var index = _pathIndexes[_depth];
        var count = CountOf(node[0]) - 1;
        node[RowsAt..(RowsAt + index)].CopyTo(_items);
        node[(RowsAt + index + 1)..(RowsAt + count + 1)].CopyTo(_items.AsSpan(index));
        if (count < LeafMergeBelow && _depth > 0 && TryMergeLeaf(count))
        {
            return;
        }

        var copyAddress = _arena.AllocateNode();
        var copy = _arena.Node(copyAddress);
        node.CopyTo(copy);
        node[(HeadsAt + index + 1)..(HeadsAt + count + 1)].CopyTo(copy[(HeadsAt + index)..]);
        _items.AsSpan(0, count).CopyTo(copy[RowsAt..]);
        copy[0] = node[0] - 1;
        ReplaceNode(_depth, copyAddress);
    }

    /// <summary>Updates the address of a separator key that was moved.</summary>
    public void MoveSeparator(ulong from, ulong to)
    {
        var key = _arena.Key(from);
        var address = _root;
        while (true)
        {
            var node = _arena.Node(address);
            Invariant.Holds(!IsLeaf(node[0]), "Every live separator is in an inner node.");
            var index = FindChild(node, node[0], key);
            if (index > 0 && node[SeparatorsAt + index] == from)
            {
                Volatile.Write(ref node[SeparatorsAt + index], to);
                return;
            }

            address = node[ChildrenAt + index];
        }
    }

    /// <summary>
    /// Copies every node that lies in a memory chunk being released to a new address, and updates the link to it.
    /// </summary>
    public void MoveNodes(Func<ulong, bool> isReleased) => MoveNodes(ref _root, isReleased);

    private void MoveNodes(ref ulong link, Func<ulong, bool> isReleased)
    {
        if (isReleased(link))
        {
            var copy = _arena.AllocateNode();
            _arena.Node(link).CopyTo(_arena.Node(copy));
            Volatile.Write(ref link, copy);
        }

        var node = _arena.Node(link);
        for (var index = 0; !IsLeaf(node[0]) && index < CountOf(node[0]); index++)
        {
            MoveNodes(ref node[ChildrenAt + index], isReleased);
        }
    }

    private static int CommonPrefix(ReadOnlySpan<byte> left, ReadOnlySpan<byte> right) =>
        left.CommonPrefixLength(right);

    private void SplitLeaf(Span<ulong> node, int index, ulong row)
    {
        node.Slice(RowsAt, index).CopyTo(_items);
        node[(RowsAt + index)..(RowsAt + LeafMax)].CopyTo(_items.AsSpan(index + 1));
        _items[index] = row;

        // An insert at the end starts a new leaf instead of halving this one, so that sequential keys produce full
        // leaves.
        var middle = index == LeafMax ? LeafMax : (LeafMax + 1) / 2;
        var separator = AddSeparator(_arena.Key(_items[middle - 1]), _arena.Key(_items[middle]));
        var left = BuildLeaf(_items.AsSpan(0, middle), LowFence(_depth), separator);
        var right = BuildLeaf(_items.AsSpan(middle, LeafMax + 1 - middle), separator, HighFence(_depth));
        ReplaceByTwo(_depth, left, separator, right);
    }

    /// <summary>
    /// Allocates a separator: the shortest key that is greater than <paramref name="left"/> and at most
    /// <paramref name="right"/>.
    /// </summary>
    private ulong AddSeparator(ReadOnlySpan<byte> left, ReadOnlySpan<byte> right)
    {
        var key = right[..(CommonPrefix(left, right) + 1)];
        var address = _arena.AllocateRow(key.Length, 0);
        _arena.Head(address) = new RowHead { KeyLength = (ushort)key.Length, Kind = RowKind.Separator };
        key.CopyTo(_arena.Body(address));
        return address;
    }

    /// <summary>
    /// Returns the separator key that is the lower bound of the node at this level of the current search path; 0 if the
    /// node has no lower bound.
    /// </summary>
    private ulong LowFence(int level)
    {
        for (var above = level - 1; above >= 0; above--)
        {
            if (_pathIndexes[above] > 0)
            {
                return _arena.Node(_pathNodes[above])[SeparatorsAt + _pathIndexes[above]];
            }
        }

        return 0;
    }

    /// <summary>
    /// Returns the separator key that is the upper bound of the node at this level of the current search path; 0 if the
    /// node has no upper bound.
    /// </summary>
    private ulong HighFence(int level)
    {
        for (var above = level - 1; above >= 0; above--)
        {
            var node = _arena.Node(_pathNodes[above]);
            if (_pathIndexes[above] + 1 < CountOf(node[0]))
            {
                return node[SeparatorsAt + _pathIndexes[above] + 1];
            }
        }

        return 0;
    }

    private int PrefixBetween(ulong lowFence, ulong highFence) =>
        lowFence == 0 || highFence == 0 ? 0 : CommonPrefix(_arena.Key(lowFence), _arena.Key(highFence));

    private ulong BuildLeaf(ReadOnlySpan<ulong> rows, ulong lowFence, ulong highFence)
    {
        var address = _arena.AllocateNode();
        var node = _arena.Node(address);
        var prefix = PrefixBetween(lowFence, highFence);
        for (var index = 0; index < rows.Length; index++)
        {
            node[HeadsAt + index] = HeadOf(_arena.Key(rows[index]), prefix);
        }

        rows.CopyTo(node[RowsAt..]);
        node[0] = HeaderOf(rows.Length, prefix, isLeaf: true);
        return address;
    }

    private ulong BuildInner(
        ReadOnlySpan<ulong> separators, ReadOnlySpan<ulong> children, ulong lowFence, ulong highFence)
    {
        var address = _arena.AllocateNode();
        var node = _arena.Node(address);
        var prefix = PrefixBetween(lowFence, highFence);
        for (var index = 1; index < children.Length; index++)
        {
            node[HeadsAt + index] = HeadOf(_arena.Key(separators[index]), prefix);
        }

        separators.CopyTo(node[SeparatorsAt..]);
        children.CopyTo(node[ChildrenAt..]);
        node[0] = HeaderOf(children.Length, prefix, isLeaf: false);
        return address;
    }

    /// <summary>
    /// Replaces the node at this level of the current search path with a fully built node, in one atomic write.
    /// </summary>
    private void ReplaceNode(int level, ulong address)
    {
        if (level == 0)
        {
            Volatile.Write(ref _root, address);
        }
        else
        {
            Volatile.Write(ref _arena.Node(_pathNodes[level - 1])[ChildrenAt + _pathIndexes[level - 1]], address);
        }

        _arena.Nodes.Retire(_pathNodes[level]);
        _pathNodes[level] = address;
    }

    /// <summary>Replaces a node with two nodes, and splits its ancestors as needed.</summary>
    private void ReplaceByTwo(int level, ulong left, ulong separator, ulong right)
    {
        if (level == 0)
        {
            ReplaceNode(0, BuildInner([0, separator], [left, right], 0, 0));
            return;
        }

        var above = level - 1;
        var node = _arena.Node(_pathNodes[above]);
        var index = _pathIndexes[above];
        var count = CopyInnerToScratch(node, 0);
        _separators.AsSpan(index + 1, count - index - 1).CopyTo(_separators.AsSpan(index + 2));
        _items.AsSpan(index + 1, count - index - 1).CopyTo(_items.AsSpan(index + 2));
        _items[index] = left;
        _items[index + 1] = right;
        _separators[index + 1] = separator;
        count++;
        if (count <= InnerMax)
        {
            ReplaceNode(above, BuildInner(
                _separators.AsSpan(0, count), _items.AsSpan(0, count), LowFence(above), HighFence(above)));
        }
        else
        {
            SplitInner(above, index + 2 == count ? count - 2 : count / 2);
        }

        _arena.Nodes.Retire(_pathNodes[level]);
    }

    private void SplitInner(int level, int middle)
    {
        const int count = InnerMax + 1;
        var separator = _separators[middle];
        var left = BuildInner(
            _separators.AsSpan(0, middle), _items.AsSpan(0, middle), LowFence(level), separator);
        _separators[middle] = 0;
        var right = BuildInner(
            _separators.AsSpan(middle, count - middle),
            _items.AsSpan(middle, count - middle),
            separator,
            HighFence(level));
        ReplaceByTwo(level, left, separator, right);
    }

    /// <summary>
    /// Copies an inner node's separators and children into the scratch arrays, starting at the given index.
    /// </summary>
    private int CopyInnerToScratch(ReadOnlySpan<ulong> node, int at)
    {
        var count = CountOf(node[0]);
        node.Slice(SeparatorsAt, count).CopyTo(_separators.AsSpan(at));
        node.Slice(ChildrenAt, count).CopyTo(_items.AsSpan(at));
        return count;
    }

    /// <summary>
    /// Tries to merge the leaf of the current search path with a sibling. The leaf's rows must be in <c>_items</c>.
    /// </summary>
    private bool TryMergeLeaf(int count)
    {
        if (!TryChooseNeighbour(_depth, count, LeafMax, out var neighbour, out var isRight))
        {
            return false;
        }

        var node = _arena.Node(neighbour);
        var total = count + CountOf(node[0]);
        if (!isRight)
        {
            _items.AsSpan(0, count).CopyTo(_items.AsSpan(total - count));
        }

        node.Slice(RowsAt, total - count).CopyTo(_items.AsSpan(isRight ? count : 0));
        var (low, high) = FencesWith(_depth, isRight);
        var joined = BuildLeaf(_items.AsSpan(0, total), low, high);
        var separator = SeparatorBetween(_depth, isRight);
        ReplaceByOne(_depth, joined, neighbour, isRight);
        _arena.ReleaseRow(separator, Epoch);
        return true;
    }

    private ulong SeparatorBetween(int level, bool isRight) =>
        _arena.Node(_pathNodes[level - 1])[SeparatorsAt + _pathIndexes[level - 1] + (isRight ? 1 : 0)];

    /// <summary>Chooses a sibling to merge with, such that the merged node is at most three quarters full.</summary>
    private bool TryChooseNeighbour(int level, int count, int countMax, out ulong neighbour, out bool isRight)
    {
        var parent = _arena.Node(_pathNodes[level - 1]);
        var index = _pathIndexes[level - 1];
        isRight = true;
        neighbour = 0;
        if (index + 1 < CountOf(parent[0]))
        {
            neighbour = parent[ChildrenAt + index + 1];
        }

        if (index > 0 && (neighbour == 0 || count + CountOf(_arena.Node(neighbour)[0]) > countMax * 3 / 4))
        {
            isRight = false;
            neighbour = parent[ChildrenAt + index - 1];
        }

        return neighbour != 0 && count + CountOf(_arena.Node(neighbour)[0]) <= countMax * 3 / 4;
    }

    /// <summary>
    /// Returns the lower and upper separator keys that the node at this level of the current search path will have
    /// after it is merged with its sibling.
    /// </summary>
    private (ulong Low, ulong High) FencesWith(int level, bool isRight)
    {
        var index = _pathIndexes[level - 1];
        _pathIndexes[level - 1] = isRight ? index : index - 1;
        var low = LowFence(level);
        _pathIndexes[level - 1] = isRight ? index + 1 : index;
        var high = HighFence(level);
        _pathIndexes[level - 1] = index;
        return (low, high);
    }

    /// <summary>
    /// Replaces the node at this level of the current search path, and its sibling, with the merged node. Then tries to
    /// merge any ancestors that have become underfull.
    /// </summary>
    private void ReplaceByOne(int level, ulong joined, ulong neighbour, bool isRight)
    {
        _arena.Nodes.Retire(_pathNodes[level]);
        _arena.Nodes.Retire(neighbour);
        var above = level - 1;
        var node = _arena.Node(_pathNodes[above]);
        var removed = isRight ? _pathIndexes[above] + 1 : _pathIndexes[above];
        var count = CopyInnerToScratch(node, 0) - 1;
        _separators.AsSpan(removed + 1, count - removed).CopyTo(_separators.AsSpan(removed));
        _items.AsSpan(removed + 1, count - removed).CopyTo(_items.AsSpan(removed));
        _items[removed - 1] = joined;
        if (above == 0 && count == 1)
        {
            ReplaceNode(0, joined);
        }
        else if (count >= InnerMergeBelow || above == 0 || !TryMergeInner(above, count))
        {
            ReplaceNode(above, BuildInner(
                _separators.AsSpan(0, count), _items.AsSpan(0, count), LowFence(above), HighFence(above)));
        }
    }

    private bool TryMergeInner(int level, int count)
    {
        if (!TryChooseNeighbour(level, count, InnerMax, out var neighbour, out var isRight))
        {
            return false;
        }

        // The parent's separator moves down, between the children of the two merged nodes.
        var between = SeparatorBetween(level, isRight);
        var node = _arena.Node(neighbour);
        var others = CountOf(node[0]);
        if (isRight)
        {
            CopyInnerToScratch(node, count);
            _separators[count] = between;
        }
        else
        {
            _separators.AsSpan(0, count).CopyTo(_separators.AsSpan(others));
            _items.AsSpan(0, count).CopyTo(_items.AsSpan(others));
            CopyInnerToScratch(node, 0);
            _separators[others] = between;
        }

        var total = count + others;
        var (low, high) = FencesWith(level, isRight);
        var joined = BuildInner(_separators.AsSpan(0, total), _items.AsSpan(0, total), low, high);
        ReplaceByOne(level, joined, neighbour, isRight);
        return true;
    }
}
