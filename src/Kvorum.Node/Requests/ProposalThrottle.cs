using Kvorum.Raft;

namespace Kvorum.Node;

/// <summary>
/// Keeps a node's large writes out of the log until the links can carry them. Entries are replicated in order, so a
/// lease renewal would otherwise wait for every large write before it. Used only on the replica's thread.
/// </summary>
internal sealed class ProposalThrottle(long bytesMax, int heartbeatTicks)
{
    private readonly LinkWindow _link = new(bytesMax, heartbeatTicks);
    private readonly Queue<(LogIndex Last, long Bytes)> _appended = new();
    private LogIndex _sent;

    public long Now { get; private set; }

    /// <summary>
    /// The bytes of this node's large writes that are in the leader's log but not yet replicated: to a quorum if this
    /// node is the leader, otherwise to this node.
    /// </summary>
    public long AppendedBytes { get; private set; }

    /// <param name="forwardedBytes">
    /// The bytes of large batches that were forwarded to the leader and await its response.
    /// </param>
    public bool IsFull(long forwardedBytes) => AppendedBytes + forwardedBytes >= _link.Bytes;

    public void OnTick(long now)
    {
        Now = now;
        _link.Age((ulong)now);
    }

    /// <summary>
    /// Records that large commands of this node were appended as the entries up to <paramref name="last"/>.
    /// </summary>
    public void OnAppended(LogIndex last, long bytes)
    {
        _appended.Enqueue((last, bytes));
        AppendedBytes += bytes;
        OnSent(_sent);
    }

    /// <summary>
    /// Adjusts the window when the leader responds to a batch. <paramref name="bytesAhead"/> is the amount in flight
    /// when it was sent, including the batch.
    /// </summary>
    public void OnResponse(long sentAt, long bytesAhead) => _link.Sample((ulong)sentAt, bytesAhead, (ulong)Now);

    /// <param name="sent">The last index that has been replicated (<see cref="RaftNode.SentIndex"/>).</param>
    public void OnSent(LogIndex sent)
    {
        _sent = sent;
        while (_appended.TryPeek(out var oldest) && oldest.Last <= sent)
        {
            AppendedBytes -= _appended.Dequeue().Bytes;
        }
    }

    /// <summary>Stops tracking all entries after a change of leader, since they may never be sent.</summary>
    public void Clear()
    {
        _appended.Clear();
        AppendedBytes = 0;
        _sent = default;
    }
}
