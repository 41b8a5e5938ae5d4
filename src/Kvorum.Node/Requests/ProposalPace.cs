using Kvorum.Raft;

namespace Kvorum.Node;

/// <summary>
/// Keeps a node's large writes out of the log until the links can carry them. Nothing overtakes an entry, so a renewal
/// would wait for every large write that was admitted before it. Replica thread only.
/// </summary>
internal sealed class ProposalPace(long bytesMax, int heartbeatTicks)
{
    private readonly LinkWindow _link = new(bytesMax, heartbeatTicks);
    private readonly Queue<(LogIndex Last, long Bytes)> _appended = new();
    private LogIndex _sent;

    public long Now { get; private set; }

    /// <summary>This node's entries that have yet to cross a link from the leader, in bytes.</summary>
    public long AppendedBytes { get; private set; }

    /// <param name="forwardedBytes">Large batches that were sent to the leader and are not answered.</param>
    public bool IsFull(long forwardedBytes) => AppendedBytes + forwardedBytes >= _link.Bytes;

    public void OnTick(long now)
    {
        Now = now;
        _link.Age((ulong)now);
    }

    /// <summary>Commands of this node became entries up to <paramref name="last"/>.</summary>
    public void OnAppended(LogIndex last, long bytes)
    {
        _appended.Enqueue((last, bytes));
        AppendedBytes += bytes;
        OnSent(_sent);
    }

    /// <summary>The leader answered a batch that left behind <paramref name="bytesAhead"/>, its own included.</summary>
    public void OnAnswered(long sentAt, long bytesAhead) => _link.Sample((ulong)sentAt, bytesAhead, (ulong)Now);

    /// <param name="sent">See <see cref="RaftNode.SentIndex"/>.</param>
    public void OnSent(LogIndex sent)
    {
        _sent = sent;
        while (_appended.TryPeek(out var oldest) && oldest.Last <= sent)
        {
            AppendedBytes -= _appended.Dequeue().Bytes;
        }
    }

    /// <summary>The leader changed, so the entries may never be sent.</summary>
    public void Clear()
    {
        _appended.Clear();
        (AppendedBytes, _sent) = (0, default);
    }
}
