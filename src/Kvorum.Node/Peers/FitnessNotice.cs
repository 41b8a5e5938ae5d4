using System.Buffers.Binary;

namespace Kvorum.Node;

/// <summary>
/// A frame that reports how well the sender would perform as leader (<see cref="Fitness"/>). It is not a Raft message,
/// and its layout is in docs/internals/formats.md. Each notice echoes the timestamp of the last one received, which
/// gives the round-trip time without a dedicated response, as in NTP.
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
    private const int PriorityAt = 1;
    private const int FlagsAt = 2;
    private const int TripCountAt = 3;
    private const int TimestampAt = 4;
    private const int EchoAt = 12;
    private const int HeldAt = 20;
    private const int SyncAt = 24;
    private const int StallAt = 28;

    public static FitnessNotice? Decode(ReadOnlySpan<byte> frame)
    {
        if (frame is not [Marker, <= NodeOptions.LeaderPriorityMax, < 8, <= Raft.Membership.NodesMax, ..]
            || frame.Length != HeadBytes + (frame[TripCountAt] * TripBytes))
        {
            return null;
        }

        var trips = new (ulong, long)[frame[TripCountAt]];
        for (var i = 0; i < trips.Length; i++)
        {
            var trip = frame[(HeadBytes + (i * TripBytes))..];
            trips[i] = (BinaryPrimitives.ReadUInt64LittleEndian(trip), Duration(trip[8..]));
        }

        var fitness = new Fitness(frame[PriorityAt], Duration(frame[SyncAt..]), Duration(frame[StallAt..]), trips)
        {
            IsDiskFull = (frame[FlagsAt] & 1) != 0,
            IsDiskSlow = (frame[FlagsAt] & 2) != 0,
            IsBehind = (frame[FlagsAt] & 4) != 0,
        };
        return new FitnessNotice(
            BinaryPrimitives.ReadInt64LittleEndian(frame[TimestampAt..]),
            BinaryPrimitives.ReadInt64LittleEndian(frame[EchoAt..]),
            Duration(frame[HeldAt..]), fitness);
    }

    public byte[] Encode()
    {
        var trips = Fitness.RoundTrips;
        var frame = new byte[HeadBytes + (trips.Count * TripBytes)];
        frame[0] = Marker;
        frame[PriorityAt] = (byte)Fitness.Priority;
        frame[TripCountAt] = (byte)trips.Count;
        frame[FlagsAt] =
            (byte)((Fitness.IsDiskFull ? 1 : 0) | (Fitness.IsDiskSlow ? 2 : 0) | (Fitness.IsBehind ? 4 : 0));
        BinaryPrimitives.WriteInt64LittleEndian(frame.AsSpan(TimestampAt), SentAt);
        BinaryPrimitives.WriteInt64LittleEndian(frame.AsSpan(EchoAt), Echo);
        Write(frame.AsSpan(HeldAt), Held);
        Write(frame.AsSpan(SyncAt), Fitness.Sync);
        Write(frame.AsSpan(StallAt), Fitness.Stall);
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
