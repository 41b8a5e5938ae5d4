using System.Buffers.Binary;
using System.Numerics;

namespace Kvorum.Kv;

/// <summary>
/// A B+tree that maps each key to the address of the row that stores its latest version. Readers need neither locks nor
/// retries. A node that readers can reach is modified only by atomic writes of one word: a child pointer, a row
/// address, or a leaf's count after an append. For any other change, the writer copies the node and links the copy into
/// its parent with one write. The old node stays intact until all searches that could have seen it have finished.
/// </summary>
/// <remarks>
/// The separator keys that bound a node are called its fences. All keys between them share a prefix. For each key, the
/// node stores the eight bytes after that prefix as an integer, called the key's head. A search compares heads, so it
/// skips the prefix and reads full keys only as its last step. Each node starts with a header word. In a leaf, heads
/// and row addresses follow; in an inner node, heads, separators and children. Separator i precedes child i; index 0
/// has no separator.
/// </remarks>
internal sealed partial class KeyTree
{
    public const int LeafMax = (Arena.NodeWords - 1) / 2;
    public const int InnerMax = (Arena.NodeWords - 1) / 3;

    /// <summary>
    /// An upper bound on the tree's depth. It is never reached in practice, because inner nodes are created with at
    /// least two children.
    /// </summary>
    public const int DepthMax = 24;

    private const int HeadsAt = 1;
    private const int RowsAt = HeadsAt + LeafMax;
    private const int SeparatorsAt = HeadsAt + InnerMax;
    private const int ChildrenAt = SeparatorsAt + InnerMax;

    private readonly Arena _arena;
    private ulong _root;

    public KeyTree(Arena arena)
    {
        _arena = arena;
        _root = arena.AllocateNode();
        arena.Node(_root)[0] = HeaderOf(0, 0, isLeaf: true);
    }

    /// <summary>
    /// Returns the address of the row that stores a key's latest version; 0 if the key is not in the tree. Thread-safe.
    /// </summary>
    public ulong Find(ReadOnlySpan<byte> key)
    {
        using var search = _arena.Nodes.BeginSearch();
        var node = _arena.Node(Volatile.Read(ref _root));
        while (true)
        {
            var header = Volatile.Read(ref node[0]);
            if (IsLeaf(header))
            {
                var index = FindInLeaf(node, header, key, out var isFound);
                return isFound ? Volatile.Read(ref node[RowsAt + index]) : 0;
            }

            var child = FindChild(node, header, key);
            node = _arena.Node(Volatile.Read(ref node[ChildrenAt + child]));
        }
    }

    /// <summary>
    /// Finds the last key before the end of a range, and returns the address of the row that stores its latest version;
    /// 0 if there is no such key. Thread-safe.
    /// </summary>
    public ulong FindBeforeEnd(in KeyRange range)
    {
        using var search = _arena.Nodes.BeginSearch();
        return FindBeforeEnd(Volatile.Read(ref _root), range);
    }

    private ulong FindBeforeEnd(ulong address, in KeyRange range)
    {
        var node = _arena.Node(address);
        var header = Volatile.Read(ref node[0]);
        if (IsLeaf(header))
        {
            var end = range.IsUnbounded ? CountOf(header) : FindInLeaf(node, header, range.End, out _);
            return end == 0 ? 0 : Volatile.Read(ref node[RowsAt + end - 1]);
        }

        var child = range.IsUnbounded ? CountOf(header) - 1 : FindChild(node, header, range.End);
        var row = FindBeforeEnd(Volatile.Read(ref node[ChildrenAt + child]), range);
        while (row == 0 && child > 0)
        {
            child--;
            row = FindBeforeEnd(Volatile.Read(ref node[ChildrenAt + child]), KeyRange.From(default));
        }

        return row;
    }

    private static ulong HeaderOf(int count, int prefixLength, bool isLeaf) =>
        (uint)count | ((ulong)(uint)prefixLength << 16) | (isLeaf ? 1UL << 32 : 0);

    private static int CountOf(ulong header) => (int)(header & 0xFFFF);

    private static int PrefixOf(ulong header) => (int)((header >> 16) & 0xFFFF);

    private static bool IsLeaf(ulong header) => header >> 32 != 0;

    /// <summary>
    /// Returns the eight bytes that follow the key's first <c>prefixLength</c> bytes, padded with zeros, as a
    /// big-endian integer. Comparing two such integers is equivalent to comparing the bytes.
    /// </summary>
    private static ulong HeadOf(ReadOnlySpan<byte> key, int prefixLength)
    {
        if (key.Length - prefixLength >= sizeof(ulong))
        {
            return BinaryPrimitives.ReadUInt64BigEndian(key[prefixLength..]);
        }

        ulong head = 0;
        for (var index = prefixLength; index < prefixLength + sizeof(ulong); index++)
        {
            head = (head << 8) | (index < key.Length ? key[index] : 0UL);
        }

        return head;
    }

    /// <summary>
    /// Counts the integers in the sorted <c>heads</c> that are less than <paramref name="head"/>. The count is also the
    /// index of the first one that is not less.
    /// </summary>
    /// <remarks>
    /// A linear scan is faster here because its loads are independent, whereas each step of a binary search would wait
    /// for memory. See DESIGN.md.
    /// </remarks>
    private static int LowerBound(ReadOnlySpan<ulong> heads, ulong head)
    {
        var sought = new Vector<ulong>(head);
        var below = Vector<ulong>.Zero;
        var index = 0;
        for (; index <= heads.Length - Vector<ulong>.Count; index += Vector<ulong>.Count)
        {
            // LessThan sets a matching lane to all ones (-1), so subtracting it counts the match.
            below -= Vector.LessThan(new Vector<ulong>(heads[index..]), sought);
        }

        var count = (int)Vector.Sum(below);
        for (; index < heads.Length; index++)
        {
            count += heads[index] < head ? 1 : 0;
        }

        return count;
    }

    /// <summary>The first index in a leaf whose key is not below <paramref name="key"/>.</summary>
    private int FindInLeaf(Span<ulong> node, ulong header, ReadOnlySpan<byte> key, out bool isFound)
    {
        var head = HeadOf(key, PrefixOf(header));
        var heads = node.Slice(HeadsAt, CountOf(header));
        var low = LowerBound(heads, head);
        var high = low;
        while (high < heads.Length && heads[high] == head)
        {
            high++;
        }

        // Compare full keys among the entries whose eight-byte head matches. There is usually at most one.
        while (low < high)
        {
            var middle = low + ((high - low) >> 1);
            var order = _arena.Key(Volatile.Read(ref node[RowsAt + middle])).SequenceCompareTo(key);
            if (order == 0)
            {
                isFound = true;
                return middle;
            }

            if (order < 0)
            {
                low = middle + 1;
            }
            else
            {
                high = middle;
            }
        }

        isFound = false;
        return low;
    }

    /// <summary>The index of the child whose key range contains <paramref name="key"/>.</summary>
    private int FindChild(Span<ulong> node, ulong header, ReadOnlySpan<byte> key)
    {
        var head = HeadOf(key, PrefixOf(header));
        var heads = node.Slice(HeadsAt + 1, CountOf(header) - 1);
        var low = LowerBound(heads, head);
        var high = low;
        while (high < heads.Length && heads[high] == head)
        {
            high++;
        }

        while (low < high)
        {
            var middle = low + ((high - low) >> 1);
            if (_arena.Key(Volatile.Read(ref node[SeparatorsAt + 1 + middle])).SequenceCompareTo(key) <= 0)
            {
                low = middle + 1;
            }
            else
            {
                high = middle;
            }
        }

        return low;
    }
}
