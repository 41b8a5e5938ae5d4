using Kvorum.Raft;

namespace Kvorum.Node;

/// <summary>
/// Keeps a node's large writes out of the log until the links can carry them. Nothing overtakes an entry, so a renewal
/// would wait for every large write that was admitted before it. Replica thread only.
/// </summary>
internal sealed class ProposalPace(long bytesMax, int heartbeatTicks)
{
    private readonly LinkWindow _link = new(bytesMax, heartbeatTicks);
    private readonly Queue<(LogIndex Last, long Bytes, long Tick)> _appended = new();
    private LogIndex _sent;

    /// <summary>The last entry that waited behind a slow large write, and how long the next one waits for it.</summary>
    private (LogIndex Last, long UntilTick)? _gap;

    public long Now { get; private set; }

    /// <summary>This node's entries that have yet to cross a link from the leader, in bytes.</summary>
    public long AppendedBytes { get; private set; }

    public bool IsIdle => AppendedBytes == 0 && _gap is null;

    /// <param name="forwardedBytes">Large batches that were sent to the leader and are not answered.</param>
    public bool IsFull(long forwardedBytes) => _gap is not null || AppendedBytes + forwardedBytes >= _link.Bytes;

    public void OnTick(long now)
    {
        Now = now;
        _link.Age((ulong)now);
    }

    /// <summary>Commands of this node became entries up to <paramref name="last"/>.</summary>
    public void OnAppended(LogIndex last, long bytes)
    {
        _appended.Enqueue((last, bytes, Now));
        AppendedBytes += bytes;
        Release();
    }

    /// <summary>The leader answered a batch that left behind <paramref name="bytesAhead"/>, its own included.</summary>
    public void OnAnswered(long sentAt, long bytesAhead) => _link.Sample((ulong)sentAt, bytesAhead, (ulong)Now);

    /// <summary>
    /// Entries that waited behind a large write for over a heartbeat are committed before the next one leaves, or their
    /// commit notice would wait as long again. That gap takes at most a quarter of the write's time.
    /// </summary>
    public void OnStep(RaftNode raft)
    {
        _sent = raft.SentIndex;
        if (Release() is { } crossed && AppendedBytes == 0 && Now - crossed.Tick > heartbeatTicks
            && raft.LastEntry.Index > crossed.Last)
        {
            _gap = (raft.LastEntry.Index, Now + ((Now - crossed.Tick) / 4));
        }

        _gap = _gap is { } gap && Now < gap.UntilTick && raft.OwesCommit(gap.Last) ? gap : null;
    }

    /// <summary>The leader changed, so the entries may never be sent.</summary>
    public void Clear()
    {
        _appended.Clear();
        (AppendedBytes, _sent, _gap) = (0, default, null);
    }

    /// <returns>The last batch that has crossed the link since the previous call, if any.</returns>
    private (LogIndex Last, long Bytes, long Tick)? Release()
    {
        (LogIndex, long, long)? crossed = null;
        while (_appended.TryPeek(out var oldest) && oldest.Last <= _sent)
        {
            crossed = _appended.Dequeue();
            AppendedBytes -= oldest.Bytes;
        }

        return crossed;
    }
}
