namespace Kvorum.Raft;

/// <summary>Hands committed entries to the state machine, and bounds the part of the log that is in memory.</summary>
public sealed partial class RaftNode
{
    /// <summary>
    /// The most entries handed out for applying and not yet reported as applied; the rest follows as they are.
    /// </summary>
    internal const int ApplyingEntriesMax = 16_384;

    /// <summary>
    /// The cache of entries that no peer waits for, in case the leader changes. A larger one would keep every entry
    /// alive until the garbage collector has promoted it.
    /// </summary>
    internal const int UnneededBytesMax = 512 * 1024;

    /// <summary>The payload size of each entry that is being applied, oldest first.</summary>
    private readonly Queue<int> _applying = new();

    private long _applyingBytes;
    private bool _isFetchingToApply;

    /// <summary>What the entries in memory take, in bytes.</summary>
    internal long LogMemoryBytes => _log.MemoryBytes;

    private LogIndex Settled => LogIndex.Min(_applied, _writes.Durable);

    /// <summary>Not while the state machine is about to be replaced by a later state.</summary>
    private bool CanHandOut => _handedOut < _commit && _installing is null && _applying.Count < ApplyingEntriesMax
        && _applyingBytes <= _options.UncommittedBytesMax / 4;

    /// <summary>
    /// Committed entries go to the state machine, in order, each once (paper Fig. 2, rules for all servers).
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

    /// <summary>A snapshot may have been installed, or the tail replaced, while the disk read.</summary>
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

    /// <summary>Releases what memory need not hold any more: what is applied and durable here.</summary>
    /// <remarks>
    /// Commitment alone is not enough: the others' disks may be faster than ours for a long time. A leader that holds
    /// too much refuses proposals. A follower cannot, so it also releases durable entries that it has yet to apply.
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
