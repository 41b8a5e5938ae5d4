namespace Kvorum.Node;

/// <summary>
/// A message that tells a peer the minimum cluster version that the sender has durably recorded in its data directory
/// (its version fence). It is not a Raft message, and is sent only to peers that have announced support for
/// <paramref name="Version"/>.
/// </summary>
internal readonly record struct FenceNotice(int Version, bool WantsReply)
{
    /// <summary>
    /// The frame's first byte. Raft messages start with their encoding version, which never has this value.
    /// </summary>
    private const byte Marker = 0xFE;

    public static FenceNotice? Decode(ReadOnlySpan<byte> frame) => frame is [Marker, var low, var high, 0 or 1]
        ? new FenceNotice(low | (high << 8), frame[3] == 1)
        : null;

    public byte[] Encode() => [Marker, (byte)Version, (byte)(Version >> 8), WantsReply ? (byte)1 : (byte)0];
}
