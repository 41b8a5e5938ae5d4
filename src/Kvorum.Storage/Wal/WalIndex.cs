using Kvorum.Raft;

namespace Kvorum.Storage;

/// <summary>Maps log indexes to the locations of durable records, for all groups. Thread-safe.</summary>
internal sealed class WalIndex
{
    private readonly Lock _gate = new();
    private readonly SortedList<uint, WalLocations> _groups = [];

    /// <summary>Adds a durable record of entries, which extends the group's log or replaces its tail.</summary>
    public void Add(GroupId group, in WalLocation location)
    {
        lock (_gate)
        {
            Of(group).Add(location);
        }
    }

    /// <summary>Removes all of the group's entries.</summary>
    public void Reset(GroupId group)
    {
        lock (_gate)
        {
            Of(group).Clear();
        }
    }

    /// <summary>Removes the entries up to <paramref name="kept"/>.</summary>
    public void Truncate(GroupId group, LogIndex kept)
    {
        lock (_gate)
        {
            Of(group).Truncate(kept);
        }
    }

    /// <summary>
    /// Returns the lowest sequence number of a segment that still holds a needed entry, or <paramref name="otherwise"/>
    /// if that is lower or there is no such segment.
    /// </summary>
    public ulong LowestSegment(ulong otherwise)
    {
        lock (_gate)
        {
            // Within a group, segment numbers never decrease as the index grows, so only the first record matters.
            foreach (var records in _groups.Values)
            {
                if (records.Items.Count > 0)
                {
                    otherwise = Math.Min(otherwise, records.Items[0].Segment.Sequence);
                }
            }

            return otherwise;
        }
    }

    /// <summary>
    /// Returns consecutive records, starting with the one that holds <paramref name="from"/>, until they total at least
    /// <paramref name="bytesMax"/> bytes. For each record, a reference to its segment is taken (<c>Segment.Lease</c>)
    /// to keep the file open. The caller must release those references.
    /// </summary>
    public List<WalLocation> Lease(GroupId group, LogIndex from, int bytesMax)
    {
        var found = new List<WalLocation>();
        lock (_gate)
        {
            if (!_groups.TryGetValue(group.Value, out var held))
            {
                return found;
            }

            var records = held.Items;
            long bytes = 0;
            for (var i = held.Find(from); i >= 0 && i < records.Count && bytes < bytesMax; i++)
            {
                // Do not count the first record's size, since the reader may skip most of it.
                bytes += found.Count == 0 ? 1 : records[i].PaddedLength;
                records[i].Segment.Lease();
                found.Add(records[i]);
            }
        }

        return found;
    }

    /// <summary>
    /// Returns a group's locations without locking. Outside this class, use it only during single-threaded recovery.
    /// </summary>
    public WalLocations Of(GroupId group)
    {
        if (!_groups.TryGetValue(group.Value, out var records))
        {
            records = new WalLocations();
            _groups.Add(group.Value, records);
        }

        return records;
    }
}
