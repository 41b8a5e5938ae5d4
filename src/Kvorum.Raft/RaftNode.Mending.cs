namespace Kvorum.Raft;

/// <summary>
/// Log repair, which is not in the paper: this part sends entries to a peer whose log is corrupt. The peer runs
/// <see cref="LogMender"/>, which requests the entries that precede an intact entry. All logs that contain that entry
/// are identical up to it (paper §5.3), so this node responds whatever its role, term and commit index.
/// </summary>
public sealed partial class RaftNode
{
    private void OnMendRequest(MendRequest request)
    {
        if (FindPeer(request.From) is not { IsReadingForRepair: false } peer)
        {
            return; // The sender is not a member, or its last request is still being read from disk. It will retry.
        }

        var result = ResultOf(request.Before);
        if (result is not MendResult.Found)
        {
            SendRepairReply(request.From, result, request.Before, EntryId.Start, default);
            return;
        }

        var first = LogIndex.Max(request.First, _log.Start.Index.Next);
        if (first >= request.Before.Index)
        {
            ReplyFound(request.From, request.Before, default);
        }
        else if (first >= _log.MemoryFirst)
        {
            var count = Math.Min(request.Before.Index.CountSince(first), (ulong)_options.AppendEntriesMax);
            ReplyFound(
                request.From, request.Before, _log.Slice(first, (int)count, _options.AppendBytesMax, out _));
        }
        else
        {
            peer.IsReadingForRepair = true;
            _effects.AddFetch(new FetchEntries(request.From, first, _options.AppendBytesMax, request.Before));
        }
    }

    private void OnFetchedForRepair(Fetched fetched)
    {
        if (FindPeer(fetched.Peer) is { } peer)
        {
            peer.IsReadingForRepair = false;
        }

        // Send only the entries that are in the requested range and still in the log. The read may have gone past the
        // range, and meanwhile the log may have been compacted or its tail replaced.
        var entries = fetched.Entries.Span;
        var count = 0;
        while (count < Math.Min(entries.Length, _options.AppendEntriesMax)
            && entries[count].Index < fetched.Before.Index
            && entries[count].Index > _log.Start.Index && _log.Contains(entries[count].Id))
        {
            count++;
        }

        if (ResultOf(fetched.Before) is MendResult.Found && count > 0)
        {
            ReplyFound(fetched.Peer, fetched.Before, fetched.Entries[..count]);
        }
    }

    private MendResult ResultOf(EntryId before)
    {
        if (before.Index <= _log.Start.Index)
        {
            return MendResult.Gone;
        }

        return _log.Contains(before) ? MendResult.Found : MendResult.Unknown;
    }

    private void ReplyFound(NodeId to, EntryId before, ReadOnlyMemory<LogEntry> entries)
    {
        var previous = (entries.IsEmpty ? before.Index : entries.Span[0].Index).Previous;
        SendRepairReply(to, MendResult.Found, before, new EntryId(_log.TermOf(previous), previous), entries);
    }

    private void SendRepairReply(
        NodeId to, MendResult result, EntryId before, EntryId previous, ReadOnlyMemory<LogEntry> entries) =>
        _effects.AddSend(new MendReply(
            _options.Group, _options.Node, to, _term, result, before, previous, entries));
}
