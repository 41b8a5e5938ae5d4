using System.Collections;

using Kvorum.Raft;

namespace Kvorum.Storage;

/// <summary>
/// A byte range of a segment that holds consecutive entries of one Raft group. <c>Count</c> excludes any entries in the
/// range that a later record has overwritten.
/// </summary>
internal readonly record struct WalLocation(
    LogIndex First, int Count, WalSegment Segment, uint Offset, int PaddedLength)
{
    public LogIndex Last => First.Plus((ulong)Count - 1);

    public static WalLocation Of(WalSegment segment, in WalRecordHeader record) =>
        new(record.First, record.Count, segment, record.Offset, record.PaddedLength);
}

/// <summary>The disk locations of one group's consecutive entries. Not thread-safe.</summary>
internal sealed class WalLocations
{
    /// <summary>
    /// Small records are merged into one location up to this size, so that the list grows with the log's size rather
    /// than the number of writes.
    /// </summary>
    private const int SharedBytesMax = 32 * 1024;

    private readonly List<WalLocation> _items = [];

    public IReadOnlyList<WalLocation> Items => _items;

    /// <summary>The index of the first retained entry, if there is one.</summary>
    public LogIndex First { get; private set; }

    public int Count => _items.Count == 0 ? 0 : (int)_items[^1].Last.Next.CountSince(First);

    /// <summary>Whether entries that start at <paramref name="first"/> can be added without leaving a gap.</summary>
    public bool Reaches(LogIndex first) => _items.Count == 0 || first <= _items[^1].Last.Next;

    /// <summary>Adds a record that extends the entries or replaces their tail.</summary>
    public void Add(in WalLocation record)
    {
        if (_items is [.., var last] && last.Last.Next == record.First && last.Segment == record.Segment
            && record.Offset + record.PaddedLength - last.Offset is <= SharedBytesMax and var bytes)
        {
            _items[^1] = last with { Count = last.Count + record.Count, PaddedLength = (int)bytes };
            return;
        }

        if (_items.Count == 0 || record.First <= First)
        {
            _items.Clear();
            First = record.First;
        }

        while (_items is [.., var replaced] && replaced.Last >= record.First)
        {
            _items.RemoveAt(_items.Count - 1);
            if (replaced.First < record.First)
            {
                _items.Add(replaced with { Count = (int)record.First.CountSince(replaced.First) });
            }
        }

        _items.Add(record);
    }

    public void Clear() => _items.Clear();

    /// <summary>Removes the entries up to <paramref name="kept"/>.</summary>
    public void Truncate(LogIndex kept)
    {
        _items.RemoveAll(item => item.Last <= kept);
        First = LogIndex.Max(First, kept.Next);
    }

    /// <summary>
    /// Returns the position in <see cref="Items"/> of the location that holds an entry; negative if there is none.
    /// </summary>
    public int Find(LogIndex index) => index < First
        ? -1
        : System.Runtime.InteropServices.CollectionsMarshal.AsSpan(_items).BinarySearch(new Holding(index));

    /// <summary>
    /// Returns the current entries as a list that reads from disk on demand. It is valid until the files are moved or
    /// deleted.
    /// </summary>
    public IReadOnlyList<LogEntry> ToEntries(IDisk disk, GroupId group)
    {
        var copy = new WalLocations { First = First };
        copy._items.AddRange(_items);
        return new StoredEntries(copy, disk, group);
    }

    private readonly struct Holding(LogIndex index) : IComparable<WalLocation>
    {
        public int CompareTo(WalLocation other) => index < other.First ? -1 : index > other.Last ? 1 : 0;
    }

    private sealed class StoredEntries(WalLocations locations, IDisk disk, GroupId group) : IStoredEntries
    {
        private List<LogEntry> _read = [];

        public int Count { get; } = locations.Count;

        public LogEntry this[int position]
        {
            get
            {
                ArgumentOutOfRangeException.ThrowIfGreaterThanOrEqual((uint)position, (uint)Count);
                var index = locations.First.Plus((ulong)position);
                if (_read.Count == 0 || index < _read[0].Index || index > _read[^1].Index)
                {
                    _read = Read(locations.Items[locations.Find(index)], buffer: null);
                }

                return _read[(int)index.CountSince(_read[0].Index)];
            }
        }

        public IEnumerable<LogEntry> Scan(int first)
        {
            var from = locations.First.Plus((ulong)first);
            var remaining = locations.Items.Where(location => location.Last >= from).ToList();
            var buffer = remaining.Count == 0 ? [] : LargeArray.Allocate(remaining.Max(item => item.PaddedLength));
            return remaining.SelectMany(location => Read(location, buffer)).Where(entry => entry.Index >= from);
        }

        public IEnumerator<LogEntry> GetEnumerator() => Enumerable.Range(0, Count).Select(i => this[i]).GetEnumerator();

        IEnumerator IEnumerable.GetEnumerator() => GetEnumerator();

        private List<LogEntry> Read(in WalLocation location, byte[]? buffer)
        {
            using var file = disk.Open(location.Segment.File.Path, create: false);
            return WalReader.Read(file, group, location, buffer);
        }
    }
}
