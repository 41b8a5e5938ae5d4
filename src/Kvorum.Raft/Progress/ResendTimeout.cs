namespace Kvorum.Raft;

/// <summary>Computes a leader's retransmission timeout for one peer from the measured round-trip time.</summary>
/// <remarks>
/// The round-trip time is sampled from the heartbeats of read rounds, because each reply names its round. The smaller
/// of the last two samples is used, so that a single stall has no effect. Until there is a sample, a distant peer may
/// receive duplicates, which only waste bandwidth.
/// </remarks>
internal sealed class ResendTimeout(RaftOptions options)
{
    /// <summary>
    /// The bytes that a slow link is assumed to carry per heartbeat interval: 5 Mbit/s at the default interval.
    /// </summary>
    private const int BytesPerHeartbeat = 64 * 1024;

    private const int TransferElectionsMax = 3;

    private ulong _newestRound;
    private (ulong Round, ulong SentAt)? _pending;
    private ulong _lastSampleTicks = ulong.MaxValue;
    private ulong _roundTripTicks;

    /// <summary>
    /// Returns two round-trip times, but at least <paramref name="heartbeatsMin"/> heartbeat intervals and at most an
    /// election timeout.
    /// </summary>
    public ulong Ticks(int heartbeatsMin) => Math.Max(
        (ulong)(heartbeatsMin * options.HeartbeatTicks), Math.Min(2 * _roundTripTicks, (ulong)options.ElectionTicks));

    /// <summary>
    /// Returns the timeout plus the time to transmit <paramref name="bytes"/>, so that retransmissions do not saturate
    /// a slow link.
    /// </summary>
    public ulong Ticks(int heartbeatsMin, int bytes) => Ticks(heartbeatsMin) + (ulong)Math.Min(
        bytes / BytesPerHeartbeat * options.HeartbeatTicks, TransferElectionsMax * options.ElectionTicks);

    public void OnHeartbeat(ulong round, ulong now)
    {
        if (round > _newestRound)
        {
            _newestRound = round;
            _pending ??= (round, now);
        }
    }

    public void OnHeartbeatReply(ulong round, ulong now)
    {
        if (_pending is not { } pending || round < pending.Round)
        {
            return;
        }

        _pending = null;
        var sample = now - pending.SentAt;
        if (round == pending.Round && sample < (ulong)options.ElectionTicks) // Otherwise a message was lost.
        {
            _roundTripTicks = Math.Min(sample, _lastSampleTicks);
            _lastSampleTicks = sample;
        }
    }
}
