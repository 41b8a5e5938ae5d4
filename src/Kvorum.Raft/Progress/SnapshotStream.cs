namespace Kvorum.Raft;

/// <summary>
/// Tracks the transfer of one snapshot to one peer. Chunks are pipelined up to a window. After a loss, the leader
/// resends from the first byte that the peer lacks (go-back-N).
/// </summary>
/// <remarks>
/// Chunks are read, sent and stored in order, so three offsets describe the state: <see cref="Stored"/> &lt;=
/// <see cref="Sent"/> &lt;= <see cref="Requested"/>.
/// </remarks>
/// <param name="chunksMax">The most chunks that may be requested from disk and not yet stored by the peer.</param>
/// <param name="chunkBytesMax">The maximum size of a chunk, in bytes.</param>
internal sealed class SnapshotStream(int chunksMax, int chunkBytesMax)
{
    private ulong _length;

    /// <summary>
    /// The value of <see cref="Sent"/> when the peer was last probed for its offset; null if no probe is pending.
    /// </summary>
    private ulong? _probeAt;

    /// <summary>
    /// The offset up to which data is being resent after a loss. Until the peer has stored data beyond this offset,
    /// further losses are detected only from the reply to a probe (an explicit request for the peer's offset).
    /// Otherwise, replies that were already in flight and replies to duplicate chunks would each restart the
    /// retransmission.
    /// </summary>
    private ulong _resentUntil;

    /// <summary>The offset of the first byte that the peer lacks, according to its last reply.</summary>
    public ulong Stored { get; private set; }

    /// <summary>The offset of the first byte that has not been sent.</summary>
    public ulong Sent { get; private set; }

    /// <summary>The offset of the first byte that has not been requested from disk.</summary>
    public ulong Requested { get; private set; }

    /// <summary>The number of chunks in flight: being read from disk, or sent but not yet stored by the peer.</summary>
    public int Count => (int)((Requested - Stored + (ulong)chunkBytesMax - 1) / (ulong)chunkBytesMax);

    /// <summary>
    /// Starts a transfer. At this point it is not known how much of the snapshot the peer already has.
    /// </summary>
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

    /// <summary>
    /// Returns the offset of the next chunk to read from disk and marks it as requested; null if the window is full or
    /// all chunks have been requested.
    /// </summary>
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
    /// Whether the chunk at this offset, which has been read from disk, is the next chunk to send. If not, the read is
    /// stale: it was requested before the stream moved to a different offset.
    /// </summary>
    public bool IsDue(ulong offset) => offset == Sent && offset < Requested;

    /// <summary>Records that the next chunk was sent.</summary>
    public void OnSent(int bytes)
    {
        Sent += (ulong)bytes;
        Requested = Math.Max(Requested, Sent);
    }

    /// <summary>
    /// Decides whether a chunk was lost, given a reply in which the peer's offset has not advanced. If the leader has
    /// probed the peer for its offset, returns true if the peer lacks data that was sent before the probe, or if the
    /// peer has all sent data and the disk read of the next chunk has not finished. Otherwise, returns true if the peer
    /// lacks data that was sent and that is not already being resent.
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
