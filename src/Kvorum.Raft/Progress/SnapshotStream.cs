namespace Kvorum.Raft;

/// <summary>
/// Tracks the transfer of one snapshot to one peer. Chunks are pipelined up to a window. After a loss, the leader
/// resends from the first byte that the peer lacks (go-back-N).
/// </summary>
/// <remarks>
/// Chunks are read, sent and stored in order, so three offsets describe the state: <see cref="Stored"/> &lt;=
/// <see cref="Sent"/> &lt;= <see cref="Requested"/>.
/// </remarks>
/// <param name="chunksMax">The most chunks asked for and not yet stored.</param>
/// <param name="chunkBytesMax">Size of a chunk.</param>
internal sealed class SnapshotStream(int chunksMax, int chunkBytesMax)
{
    private ulong _length;

    /// <summary>
    /// The value of <see cref="Sent"/> when the peer was last probed for its offset; null if no probe is pending.
    /// </summary>
    private ulong? _probeAt;

    /// <summary>
    /// The end of the range being retransmitted. Until the peer gets past it, only a probe can detect another loss.
    /// Otherwise replies still in flight, or replies to duplicates, would restart the retransmission.
    /// </summary>
    private ulong _resentUntil;

    /// <summary>The offset of the first byte that the peer lacks, according to its last reply.</summary>
    public ulong Stored { get; private set; }

    /// <summary>The offset of the first byte that has not been sent.</summary>
    public ulong Sent { get; private set; }

    /// <summary>The offset of the first byte that has not been requested from disk.</summary>
    public ulong Requested { get; private set; }

    /// <summary>Chunks under way: being read, or sent and not stored.</summary>
    public int Count => (int)((Requested - Stored + (ulong)chunkBytesMax - 1) / (ulong)chunkBytesMax);

    /// <summary>Starts a transfer, for which the peer's offset is not known yet.</summary>
    public void Begin(ulong length)
    {
        _length = length;
        _probeAt = null;
        _resentUntil = 0;
        Restart(0);
    }

    /// <summary>Records that the peer is being probed for its offset.</summary>
    public void OnProbeSent() => _probeAt = Sent;

    /// <summary>Handles the offset that the peer reported, and rewinds if chunks were lost.</summary>
    public void OnStored(ulong offset)
    {
        if (offset > Sent)
        {
            Restart(offset); // The peer already has data from an earlier transfer.
        }
        else if (offset > Stored)
        {
            Stored = offset;
        }
        else if (offset < Stored || HasLost(offset))
        {
            _resentUntil = Math.Max(_resentUntil, Sent);
            Restart(offset);
        }

        if (_probeAt <= Stored)
        {
            _probeAt = null;
        }
    }

    /// <summary>The next chunk to read; null while the window is full or everything was asked for.</summary>
    public ulong? Next()
    {
        if (Requested >= _length || Count >= chunksMax)
        {
            return null;
        }

        var next = Requested;
        Requested = Math.Min(_length, next + (ulong)chunkBytesMax);
        return next;
    }

    /// <summary>
    /// Whether the chunk at this offset is the next to send. Any other was requested before the stream was
    /// repositioned.
    /// </summary>
    public bool IsDue(ulong offset) => offset == Sent && offset < Requested;

    /// <summary>Records that the next chunk was sent.</summary>
    public void OnSent(int bytes)
    {
        Sent += (ulong)bytes;
        Requested = Math.Max(Requested, Sent);
    }

    /// <summary>
    /// Decides whether a reply without progress means a loss. After a probe it does if data sent before the probe is
    /// missing, or if a disk read has stalled. Otherwise it means that an earlier chunk is missing, unless that range
    /// is already being resent.
    /// </summary>
    private bool HasLost(ulong offset)
    {
        if (_probeAt is { } at)
        {
            _probeAt = null;
            return at > offset || (Sent == offset && Requested > offset);
        }

        return Sent > offset && (offset > _resentUntil || _resentUntil == 0);
    }

    private void Restart(ulong offset)
    {
        Stored = offset;
        Sent = offset;
        Requested = offset;
    }
}
