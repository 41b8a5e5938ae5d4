using Kvorum.Kv;

namespace Kvorum.Node;

/// <summary>
/// Relays lease renewals from a lagging follower to the leader. The leader proposes and applies each renewal, and sends
/// back the result. Without this, the follower could not respond in time: it learns whether the lease exists, and
/// whether the caller may renew it, only by applying the renewal. Renewing twice is harmless, so a renewal that this
/// node has already proposed may be relayed as well. Thread-safe.
/// </summary>
/// <param name="lastRequestId">
/// Request ids start after this value. It differs at each restart, so that a late response to an earlier process
/// matches no request.
/// </param>
internal sealed class RenewalRelay(
    ITransport transport, CompletionBatcher completions, NodeOptions options, ulong lastRequestId)
{
    /// <summary>
    /// The size limit of all pending renewals, including <see cref="RenewalOverheadBytes"/> for each.
    /// </summary>
    private const long BytesMax = 8 * 1024 * 1024;

    private const int RenewalOverheadBytes = 256;

    private readonly Lock _lock = new();
    private readonly List<Renewal> _waiting = [];
    private readonly Dictionary<ulong, PendingProposal> _sent = [];
    private ulong _lastRequestId = lastRequestId;
    private long _bytes;
    private bool _isClosed;

    /// <param name="isProposed">
    /// True if the renewal was also submitted as an ordinary proposal. In that case it is relayed to the leader only if
    /// this node is lagging.
    /// </param>
    /// <returns>False if the queue is full or the node has stopped.</returns>
    public bool TryAdd(LeaseRenew command, PendingProposal waiter, bool isProposed)
    {
        var renewal = new Renewal(command, waiter, isProposed, CommandCodec.Size(command) + RenewalOverheadBytes);
        lock (_lock)
        {
            if (_isClosed || _bytes + renewal.Bytes > BytesMax)
            {
                return false;
            }

            _bytes += renewal.Bytes;
            _waiting.Add(renewal);
            return true;
        }
    }

    /// <summary>
    /// Sends the renewals that are due, and resends them after a change of leader or a timeout. Runs on the replica's
    /// thread.
    /// </summary>
    public void Tick(long now, ulong? leader, bool isLagging)
    {
        List<byte[]>? frames = null;
        lock (_lock)
        {
            var kept = 0;
            for (var i = 0; i < _waiting.Count; i++)
            {
                var renewal = _waiting[i];
                if (IsOver(renewal, now, leader))
                {
                    _bytes -= renewal.Bytes;
                    _sent.Remove(renewal.RequestId);
                    continue;
                }

                _waiting[kept++] = renewal;
                if (leader is { } to && to != options.Node && (isLagging || !renewal.IsProposed)
                    && (to != renewal.SentTo || now - renewal.SentAt >= 2L * options.ElectionTicks))
                {
                    (frames ??= []).Add(Request(renewal, to, now));
                }
            }

            _waiting.RemoveRange(kept, _waiting.Count - kept);
            completions.Flush();
        }

        frames?.ForEach(frame => transport.Send(leader.GetValueOrDefault(), frame));
    }

    public void OnResponse(RenewalFrame response)
    {
        lock (_lock)
        {
            if (_sent.Remove(response.RequestId, out var waiter))
            {
                completions.Complete(waiter, response.Result);
                completions.Flush();
            }
        }
    }

    public void FailAll(string why)
    {
        lock (_lock)
        {
            _isClosed = true;
            foreach (var renewal in _waiting.Where(static renewal => !renewal.IsProposed))
            {
                completions.Fail(renewal.Waiter, new OutcomeUnknownException(why));
            }

            _waiting.Clear();
            completions.Flush();
        }
    }

    private bool IsOver(Renewal renewal, long now, ulong? leader)
    {
        if (renewal.Waiter.IsDone)
        {
            return true;
        }

        if (renewal.IsProposed || (renewal.Waiter.DeadlineTick > now && leader != options.Node))
        {
            return false;
        }

        completions.Fail(renewal.Waiter, renewal.SentTo == 0
            ? new NoLeaderException()
            : new OutcomeUnknownException("the leader did not respond in time"));
        return true;
    }

    private byte[] Request(Renewal renewal, ulong leader, long now)
    {
        if (renewal.SentTo == 0)
        {
            renewal.RequestId = ++_lastRequestId;
            _sent[renewal.RequestId] = renewal.Waiter;
        }

        renewal.SentTo = leader;
        renewal.SentAt = now;
        return new RenewalFrame(renewal.RequestId, renewal.Command).Encode();
    }

    private sealed record Renewal(LeaseRenew Command, PendingProposal Waiter, bool IsProposed, int Bytes)
    {
        public ulong RequestId { get; set; }

        /// <summary>The leader that the renewal was last sent to; 0 until it is sent.</summary>
        public ulong SentTo { get; set; }

        public long SentAt { get; set; }
    }
}
