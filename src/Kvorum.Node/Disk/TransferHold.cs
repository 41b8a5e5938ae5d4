using Kvorum.Raft;

namespace Kvorum.Node;

/// <summary>
/// The one snapshot that is kept for a transfer although newer ones exist, and for how long. It belongs to the
/// snapshot worker's thread.
/// </summary>
internal sealed class TransferHold(TimeProvider time)
{
    /// <summary>An interrupted transfer keeps its file one second for each so many bytes.</summary>
    private const ulong BytesPerSecondKept = 4 << 20;

    private const ulong SecondsMin = 30;
    private const ulong SecondsMax = 600;

    private long _usedAt;
    private long _endsAt = long.MaxValue;

    public SnapshotDescriptor? Snapshot { get; private set; }

    /// <summary>No peer has read it yet.</summary>
    public bool IsUnread { get; private set; }

    /// <summary>Any thread.</summary>
    public bool HasExpired => Volatile.Read(ref _endsAt) is not long.MaxValue and var end && time.GetTimestamp() >= end;

    /// <summary>A peer is expected to ask for it soon.</summary>
    public void Expect(SnapshotDescriptor snapshot)
    {
        (Snapshot, IsUnread, _usedAt) = (snapshot, true, time.GetTimestamp());
        KeepFor(SecondsMin);
    }

    public void OnRead(SnapshotDescriptor snapshot)
    {
        (Snapshot, IsUnread, _usedAt) = (snapshot, false, time.GetTimestamp());
        KeepFor(Math.Clamp(snapshot.Length / BytesPerSecondKept, SecondsMin, SecondsMax));
    }

    /// <summary>One peer has installed a snapshot; another may still be reading it.</summary>
    public void OnSent(EntryId lastIncluded)
    {
        if (Snapshot?.LastIncluded == lastIncluded)
        {
            KeepFor(SecondsMin);
        }
    }

    public void Release()
    {
        (Snapshot, IsUnread) = (null, false);
        Volatile.Write(ref _endsAt, long.MaxValue);
    }

    private void KeepFor(ulong seconds) =>
        Volatile.Write(ref _endsAt, _usedAt + ((long)seconds * time.TimestampFrequency));
}
