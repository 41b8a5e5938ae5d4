using Kvorum.Kv;
using Kvorum.Server.Requests;

namespace Kvorum.Server.Api.Rest;

/// <summary>
/// Sums the sizes of keys and values for each group of keys directly below a prefix, like <c>du</c> for folders, and
/// keeps the largest groups. The scan runs incrementally, through calls to <c>Step</c>. A group's keys are adjacent, so
/// only one running total is needed at a time. The values themselves are not read.
/// </summary>
/// <param name="from">The first key to count; empty for all.</param>
internal sealed class UsageScan(byte[] prefix, byte[] delimiter, int groupsMax, byte[] from)
{
    /// <summary>
    /// The maximum length of a group's name, not counting the prefix. Keys that are identical for this many bytes after
    /// the prefix belong to the same group.
    /// </summary>
    public const int NameBytesMax = 256;

    private readonly RangeQuery _range = RangeQuery.Prefix(prefix);
    private readonly PriorityQueue<Group, (long Bytes, long Order)> _largest = new();
    private readonly bool _continues = from.Length > 0;
    private Group? _first;
    private Group? _open;

    /// <summary>
    /// The key at which the next call to <c>Step</c> resumes the scan; null once the scan is complete.
    /// </summary>
    public byte[]? Next { get; private set; } = from;

    public long Bytes { get; private set; }

    public long Keys { get; private set; }

    /// <param name="readable">
    /// The key ranges that the user may read, sorted and disjoint. Keys outside them are skipped.
    /// </param>
    public void Step(IEngineView view, IEnumerable<KeyPermission> readable, int rowsMax)
    {
        var start = Next;
        var visitor = new Visitor(this, rowsMax);
        Next = null;
        foreach (var (first, end) in TenantVisibility.Clip(readable, _range, start).TakeWhile(_ => Next is null))
        {
            view.Scan(TenantVisibility.RangeOf(first.Span, end.Span), view.Revision, ref visitor);
        }
    }

    /// <summary>
    /// Returns the largest groups of keys, largest first. A group that continues from the previous page of results or
    /// onto the next is always included, so that the caller can add up its parts to get its exact size.
    /// </summary>
    public IEnumerable<Group> Finish()
    {
        Group?[] edges = [_continues ? _first : null, Next is null ? null : _open];
        Close();
        return _largest.UnorderedItems.Select(item => item.Element).Union(edges.OfType<Group>())
            .OrderByDescending(group => group.Bytes).ThenBy(group => group.Order);
    }

    private void Add(ReadOnlySpan<byte> key, long bytes)
    {
        if (_open is not { IsKey: false } || !key.StartsWith(_open.Name))
        {
            Close();
            _open = GroupOf(key);
            _first ??= _open;
        }

        _open.Bytes += bytes;
        _open.Keys++;
        Bytes += bytes;
        Keys++;
    }

    /// <summary>
    /// Creates the group to which a key belongs. The group's name ends at the first delimiter after the prefix. A
    /// delimiter directly after the prefix is ignored, because otherwise all keys such as /registry/... would fall into
    /// one group named "/".
    /// </summary>
    private Group GroupOf(ReadOnlySpan<byte> key)
    {
        var name = key[..Math.Min(key.Length, prefix.Length + NameBytesMax)];
        var start = prefix.Length + (name[prefix.Length..].StartsWith(delimiter) ? delimiter.Length : 0);
        var at = delimiter.Length == 0 ? -1 : name[start..].IndexOf(delimiter);
        return at >= 0
            ? new(name[..(start + at + delimiter.Length)].ToArray(), isKey: false, Keys)
            : new(name.ToArray(), isKey: name.Length < prefix.Length + NameBytesMax, Keys);
    }

    private void Close()
    {
        if (_open is not null && _largest.Count < groupsMax)
        {
            _largest.Enqueue(_open, (_open.Bytes, -_open.Order));
        }
        else if (_open is not null)
        {
            _largest.EnqueueDequeue(_open, (_open.Bytes, -_open.Order));
        }

        _open = null;
    }

    /// <summary>
    /// One line of the usage report: either all keys that start with <c>Name</c>, like a folder, or a single key that
    /// has no further delimiter after the prefix.
    /// </summary>
    public sealed class Group(byte[] name, bool isKey, long order)
    {
        public byte[] Name => name;

        public bool IsKey => isKey;

        /// <summary>A number that orders the groups by name.</summary>
        public long Order => order;

        public long Bytes { get; set; }

        public long Keys { get; set; }
    }

    private struct Visitor(UsageScan scan, int rowsMax) : IRowVisitor
    {
        private int _rows;

        public bool Visit(in Row row)
        {
            _rows++;
            if (_rows > rowsMax)
            {
                scan.Next = row.Key.ToArray();
                return false;
            }

            scan.Add(row.Key, (long)row.Key.Length + row.ValueLength);
            return true;
        }
    }
}
