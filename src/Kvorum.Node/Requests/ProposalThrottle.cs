using Kvorum.Raft;

namespace Kvorum.Node;

/// <summary>
/// Delays proposing a node's large writes until the network links have capacity to replicate them. Entries are
/// replicated in order, so without this a lease renewal would have to wait behind every large write in the log. Used
/// only on the replica's thread.
/// </summary>
internal sealed class ProposalThrottle(long bytesMax, int heartbeatTicks)
{
    private readonly LinkWindow _link = new(bytesMax, heartbeatTicks);
    private readonly Queue<(LogIndex Last, long Bytes)> _appended = new();
    private LogIndex _sent;

    public long Now { get; private set; }

    /// <summary>
    /// The total size of this node's large writes that the leader has appended to its log but not yet replicated. If
    /// this node is the leader, "replicated" means sent to a quorum. Otherwise it means received by this node.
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
    /// Records that large commands proposed by this node were appended to the log, ending at index
    /// <paramref name="last"/>.
    /// </summary>
    public void OnAppended(LogIndex last, long bytes)
    {
        _appended.Enqueue((last, bytes));
        AppendedBytes += bytes;
        OnSent(_sent);
    }

    /// <summary>
    /// Adjusts the flow-control window when the leader responds to a batch. <paramref name="bytesAhead"/> is the number
    /// of bytes that were in flight when the batch was sent, including the batch itself.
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
