using Kvorum.Raft;

namespace Kvorum.Node;

/// <summary>
/// Tracks the one snapshot file that is retained for a transfer to a peer, even if newer snapshots exist, and when the
/// retention ends. Used on the snapshot worker's thread.
/// </summary>
internal sealed class TransferHold(TimeProvider time)
{
    /// <summary>
    /// Determines how long a snapshot is retained after its transfer is interrupted. The time in seconds is the
    /// snapshot's size divided by this number.
    /// </summary>
    private const ulong BytesPerSecondKept = 4 << 20;

    private const ulong SecondsMin = 30;
    private const ulong SecondsMax = 600;

    private long _usedAt;
    private long _endsAt = long.MaxValue;

    public SnapshotDescriptor? Snapshot { get; private set; }

    /// <summary>Whether no peer has started to read the retained snapshot.</summary>
    public bool IsUnread { get; private set; }

    /// <summary>Whether the retention period has ended. Thread-safe.</summary>
    public bool HasExpired => Volatile.Read(ref _endsAt) is not long.MaxValue and var end && time.GetTimestamp() >= end;

    /// <summary>Retains a new snapshot that a peer is expected to request soon.</summary>
    public void Expect(SnapshotDescriptor snapshot)
    {
        Snapshot = snapshot;
        IsUnread = true;
        _usedAt = time.GetTimestamp();
        KeepFor(SecondsMin);
    }

    public void OnRead(SnapshotDescriptor snapshot)
    {
        Snapshot = snapshot;
        IsUnread = false;
        _usedAt = time.GetTimestamp();
        KeepFor(Math.Clamp(snapshot.Length / BytesPerSecondKept, SecondsMin, SecondsMax));
    }

    /// <summary>
    /// Shortens the snapshot's retention to <c>SecondsMin</c> when a transfer to one peer ends. The snapshot is not
    /// released at once, because another peer may still be reading it.
    /// </summary>
    public void OnSent(EntryId lastIncluded)
    {
        if (Snapshot?.LastIncluded == lastIncluded)
        {
            KeepFor(SecondsMin);
        }
    }

    public void Release()
    {
        Snapshot = null;
        IsUnread = false;
        Volatile.Write(ref _endsAt, long.MaxValue);
    }

    private void KeepFor(ulong seconds) =>
        Volatile.Write(ref _endsAt, _usedAt + ((long)seconds * time.TimestampFrequency));
}
