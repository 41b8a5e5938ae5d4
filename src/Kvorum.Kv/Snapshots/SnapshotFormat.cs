using Kvorum.Raft;

namespace Kvorum.Kv;

/// <summary>The constants of the snapshot body's format (docs/internals/formats.md, "Snapshot body").</summary>
internal static class SnapshotFormat
{
    public const uint Magic = 0x5342_564B; // "KVBS" in little-endian byte order.
    public const ushort Version = 8;

    /// <summary>The oldest readable version. It has neither alarms nor the remaining TTLs of leases.</summary>
    public const ushort VersionOldest = 2;

    /// <summary>The first version with alarms.</summary>
    public const ushort VersionWithAlarms = 3;

    /// <summary>The first version with the remaining TTLs of leases.</summary>
    public const ushort VersionWithSecondsLeft = 4;

    /// <summary>
    /// The first snapshot format that stores the cluster version. While the cluster version is 1, nodes still write the
    /// previous snapshot format.
    /// </summary>
    public const ushort VersionWithClusterVersion = 5;

    /// <summary>The first version with users and roles.</summary>
    public const ushort VersionWithAuth = 6;

    /// <summary>
    /// The first format version that can store the state of a migration from etcd, and values larger than 1.5 MiB.
    /// </summary>
    public const ushort VersionWithMigration = 7;

    /// <summary>The first version with quotas, and with the owners of sessions and leases.</summary>
    public const ushort VersionWithQuotas = 8;

    public const int HeaderBytes = 4 + 2 + 8 + 8 + 8 + 8;

    public const byte EndTag = 0;
    public const byte RowTag = 1;

    public const byte TombstoneFlag = 1;
    public const byte LeaseFlag = 2;
    public const byte DeltaFlag = 4;
    public const byte DetailFlag = 1;
    public const byte DetailDroppedFlag = 2;

    /// <summary>The size of a row's fixed fields, which follow its tag and precede its lease, key and value.</summary>
    public const int RowBytes = 1 + 2 + 4 + 8 + 4 + 8 + 8;

    public const int SessionBytes = 16 + 8 + 8 + 4;
    public const int ResponseBytes = 8 + 8 + 8 + 8 + 1 + 1;

    public const int LeaseBytes = 8 + 8 + 8 + 8;

    /// <summary>The size of a lease in versions before <see cref="VersionWithSecondsLeft"/>.</summary>
    public const int LeaseBytesBefore = 8 + 8 + 8;

    public const int AlarmBytes = 8 + 1;

    /// <summary>The size of the buffer through which a snapshot body is written and read.</summary>
    public const int ChunkBytes = 65_536;

    /// <summary>Returns the format version to write at a cluster version, so that every member can read it.</summary>
    public static ushort VersionAt(int clusterVersion) => clusterVersion switch
    {
        ClusterVersion.Initial => VersionWithSecondsLeft,
        ClusterVersion.IncrementalAppend => VersionWithClusterVersion,
        ClusterVersion.Authentication => VersionWithAuth,
        < ClusterVersion.Quotas => VersionWithMigration,
        _ => VersionWithQuotas,
    };
}

/// <summary>The fields at the start of a snapshot body.</summary>
internal readonly record struct SnapshotHeader(
    ushort Version, LogIndex Applied, long Revision, long CompactedRevision, ulong StateHash, int ClusterVersion);
