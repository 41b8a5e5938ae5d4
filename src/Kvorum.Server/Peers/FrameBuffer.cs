using Kvorum.Server.Settings;

namespace Kvorum.Server.Peers;

/// <summary>
/// A double buffer of outgoing frames for one peer: one half fills while the other is written. Not thread-safe.
/// </summary>
internal sealed class FrameBuffer
{
    private byte[] _filling = [];
    private byte[] _flushing = [];
    private int _count;

    public bool IsEmpty => _count == 0;

    /// <summary>Appends a frame. Returns false, without changing anything, if that would exceed the limit.</summary>
    public bool TryAppend(ReadOnlySpan<byte> header, ReadOnlySpan<byte> payload)
    {
        var needed = (long)_count + header.Length + payload.Length;
        // A payload larger than FrameBytesMax could exceed the buffer's limit on its own. For such a frame, check only
        // the bytes that are already buffered.
        var isOversized = payload.Length > Node.PeerGate.FrameBytesMax;
        if ((isOversized ? _count : needed) > PeerLimits.OutgoingBytesMax)
        {
            return false;
        }

        if (needed > _filling.Length)
        {
            Grow((int)needed);
        }

        header.CopyTo(_filling.AsSpan(_count));
        payload.CopyTo(_filling.AsSpan(_count + header.Length));
        _count = (int)needed;
        return true;
    }

    /// <summary>Removes and returns all buffered bytes. The result stays valid until the next call.</summary>
    public ReadOnlyMemory<byte> Take()
    {
        var count = _count;
        var isTooLarge = _flushing.Length > PeerLimits.IdleBufferBytesMax && count < _flushing.Length / 2;
        var filled = _filling;
        _filling = isTooLarge ? [] : _flushing;
        _flushing = filled;
        _count = 0;
        return _flushing.AsMemory(0, count);
    }

    private void Grow(int needed)
    {
        var size = Math.Max(_filling.Length * 2L, PeerLimits.InitialBufferBytes);
        size = Math.Clamp(size, needed, Math.Max(needed, PeerLimits.OutgoingBytesMax));
        var larger = LargeArray.Allocate((int)size);
        _filling.AsSpan(0, _count).CopyTo(larger);
        _filling = larger;
    }
}
