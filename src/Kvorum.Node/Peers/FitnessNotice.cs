using System.Buffers.Binary;

namespace Kvorum.Node;

/// <summary>
/// A frame that reports the sender's <see cref="Fitness"/>; the layout is in docs/formats.md. It is not a Raft message.
/// Its timestamps give the round-trip time without a dedicated response, as in NTP.
/// </summary>
/// <param name="SentAt">Microseconds on the sender's clock; never 0.</param>
/// <param name="Echo">The <paramref name="SentAt"/> of the receiver's last notice; 0 for none.</param>
/// <param name="Held">The microseconds since the echoed notice arrived.</param>
internal readonly record struct FitnessNotice(long SentAt, long Echo, long Held, Fitness Fitness)
{
    /// <summary>
    /// The frame's first byte. Raft messages start with their encoding version, which never has this value.
    /// </summary>
    private const byte Marker = 0xFD;
    private const int HeadBytes = 32;
    private const int TripBytes = 12;

    public static FitnessNotice? Decode(ReadOnlySpan<byte> frame)
    {
        if (frame is not [Marker, <= NodeOptions.LeaderPriorityMax, < 8, <= Raft.Membership.NodesMax, ..]
            || frame.Length != HeadBytes + (frame[3] * TripBytes))
        {
            return null;
        }

        var trips = new (ulong, long)[frame[3]];
        for (var i = 0; i < trips.Length; i++)
        {
            var trip = frame[(HeadBytes + (i * TripBytes))..];
            trips[i] = (BinaryPrimitives.ReadUInt64LittleEndian(trip), Duration(trip[8..]));
        }

        var fitness = new Fitness(frame[1], Duration(frame[24..]), Duration(frame[28..]), trips)
        {
            IsDiskFull = (frame[2] & 1) != 0,
            IsDiskSlow = (frame[2] & 2) != 0,
            IsBehind = (frame[2] & 4) != 0,
        };
        return new FitnessNotice(
            BinaryPrimitives.ReadInt64LittleEndian(frame[4..]), BinaryPrimitives.ReadInt64LittleEndian(frame[12..]),
            Duration(frame[20..]), fitness);
    }

    public byte[] Encode()
    {
        var trips = Fitness.RoundTrips;
        var frame = new byte[HeadBytes + (trips.Count * TripBytes)];
        (frame[0], frame[1], frame[3]) = (Marker, (byte)Fitness.Priority, (byte)trips.Count);
        frame[2] = (byte)((Fitness.IsDiskFull ? 1 : 0) | (Fitness.IsDiskSlow ? 2 : 0) | (Fitness.IsBehind ? 4 : 0));
        BinaryPrimitives.WriteInt64LittleEndian(frame.AsSpan(4), SentAt);
        BinaryPrimitives.WriteInt64LittleEndian(frame.AsSpan(12), Echo);
        Write(frame.AsSpan(20), Held);
        Write(frame.AsSpan(24), Fitness.Sync);
        Write(frame.AsSpan(28), Fitness.Stall);
        for (var i = 0; i < trips.Count; i++)
        {
            var trip = frame.AsSpan(HeadBytes + (i * TripBytes));
            BinaryPrimitives.WriteUInt64LittleEndian(trip, trips[i].Node);
            Write(trip[8..], trips[i].Time);
        }

        return frame;
    }

    private static long Duration(ReadOnlySpan<byte> bytes) => BinaryPrimitives.ReadUInt32LittleEndian(bytes);

    private static void Write(Span<byte> bytes, long microseconds) =>
        BinaryPrimitives.WriteUInt32LittleEndian(bytes, (uint)Math.Clamp(microseconds, 0, uint.MaxValue));
}
