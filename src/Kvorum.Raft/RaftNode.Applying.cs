namespace Kvorum.Raft;

/// <summary>
/// The part of <c>RaftNode</c> that applies committed entries (paper Fig. 2, all servers), which is the last stage of a
/// write. At the end of each <c>Step</c> call, it passes newly committed entries to the host, which applies them to its
/// state machine. It also evicts old entries from memory, to bound the size of the in-memory log.
/// </summary>
public sealed partial class RaftNode
{
    /// <summary>The most entries that may be passed to the host and not yet reported as applied.</summary>
    internal const int ApplyingEntriesMax = 16_384;

    /// <summary>
    /// The maximum size of the applied entries that are kept in memory although no peer needs them. They are kept in
    /// case the leader changes. The limit is small because, in a larger cache, every entry would live long enough for
    /// the garbage collector to promote it to an older generation.
    /// </summary>
    internal const int UnneededBytesMax = 512 * 1024;

    /// <summary>The payload size of each entry that is being applied, oldest first.</summary>
    private readonly Queue<int> _applying = new();

    private long _applyingBytes;
    private bool _isFetchingToApply;

    /// <summary>The size of the entries in memory, in bytes.</summary>
    internal long LogMemoryBytes => _log.MemoryBytes;

    private LogIndex Settled => LogIndex.Min(_applied, _writes.Durable);

    /// <summary>
    /// Whether another committed entry may be passed to the host. Applying pauses while the host has too many entries
    /// or bytes still to apply, and while an incoming snapshot may replace the state machine.
    /// </summary>
    private bool CanHandOut => _handedOut < _commit && _installing is null && _applying.Count < ApplyingEntriesMax
        && _applyingBytes <= _options.UncommittedBytesMax / 4;

    /// <summary>
    /// Passes committed entries to the host for applying, in order and once each (paper Fig. 2, all servers). Entries
    /// that are not in memory are first requested from disk.
    /// </summary>
    private void HandOut()
    {
        while (CanHandOut && _handedOut.Next >= _log.MemoryFirst)
        {
            HandOut(_log.At(_handedOut.Next));
        }

        if (CanHandOut && !_isFetchingToApply)
        {
            _isFetchingToApply = true;
            _effects.AddFetch(new FetchEntries(Node, _handedOut.Next, FetchedMessages * _options.AppendBytesMax));
        }
    }

    private void HandOut(in LogEntry entry)
    {
        _handedOut = entry.Index;
        _applying.Enqueue(entry.Payload.Length);
        _applyingBytes += entry.Payload.Length;
        _effects.AddApply(entry);
    }

    /// <summary>
    /// Passes entries read from disk to the host for applying. Each is checked again, because a snapshot may have been
    /// installed or the tail replaced during the read.
    /// </summary>
    private void OnFetchedToApply(Fetched fetched)
    {
        _isFetchingToApply = false;
        foreach (ref readonly var entry in fetched.Entries.Span)
        {
            if (_installing is null && entry.Index == _handedOut.Next && entry.Index <= _commit
                && _log.Contains(entry.Id))
            {
                HandOut(entry);
            }
        }
    }

    private void OnApplied(LogIndex index)
    {
        Invariant.Holds(index <= _handedOut, "Only entries that were handed out are applied.");
        _applied = LogIndex.Max(_applied, index);
        while ((ulong)_applying.Count > _handedOut.CountSince(_applied))
        {
            _applyingBytes -= _applying.Dequeue();
        }

        Settle();
    }

    /// <summary>Evicts entries that are both applied and locally durable, down to the cache limits.</summary>
    /// <remarks>
    /// A committed entry must stay in memory until it is durable here, because the peers' disks may be faster than the
    /// local one for a long time. A leader bounds its memory by rejecting proposals. A follower cannot reject entries,
    /// so it also evicts durable entries that it has not applied yet.
    /// </remarks>
    private void Settle()
    {
        var settled = Settled;
        if (_lead is not { } lead)
        {
            _log.Trim(_writes.Durable, _options.CacheBytesMax + _options.UncommittedBytesMax);
        }
        else if (settled > lead.Settled)
        {
            lead.UnsettledBytes -= BytesBetween(lead.Settled, settled);
            lead.Settled = settled;
        }

        _log.Trim(settled, _options.CacheBytesMax);
        foreach (var peer in _lead?.Peers ?? [])
        {
            settled = LogIndex.Min(settled, peer.Match);
        }

        _log.Trim(settled, UnneededBytesMax);
    }

    private LeaderState NewLead(PeerProgress[] progress, LogIndex termStart)
    {
        var settled = LogIndex.Max(Settled, _log.MemoryFirst.Previous);
        return new(progress, termStart) { Settled = settled, UnsettledBytes = BytesBetween(settled, _log.Last.Index) };
    }

    private long BytesBetween(LogIndex after, LogIndex last)
    {
        var bytes = 0L;
        for (var index = after.Next; index <= last; index = index.Next)
        {
            bytes += _log.At(index).Payload.Length;
        }

        return bytes;
    }
}
