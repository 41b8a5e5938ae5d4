using Kvorum.Server.Mirror;

namespace Kvorum.Server;

/// <summary>
/// Supplies the status and the metrics with data from components outside the node, such as the transport and backups.
/// Thread-safe.
/// </summary>
/// <param name="measureDisk">Returns the free bytes, or null if they are unknown.</param>
internal sealed class StatusSources(Func<long?> measureDisk)
{
    private readonly Func<long?> _measureDisk = measureDisk;
    private long _diskFreeBytes = measureDisk() ?? -1;

    /// <summary>Whether a CA is trusted for both client and peer certificates.</summary>
    public Func<bool> SharesCaWithPeers { get; init; } = () => false;

    public Func<IReadOnlyDictionary<string, long>?> TlsChecks { get; init; } = () => null;

    /// <summary>Bytes sent to peers since the process started.</summary>
    public Func<long> BytesSent { get; init; } = () => 0;

    public Func<long> OutgoingFramesDropped { get; init; } = () => 0;

    public Func<(ulong Peer, PeerTraffic Traffic)[]> PeerTraffic { get; init; } = () => [];

    /// <summary>Null on a node without a mirror.</summary>
    public MirrorStatusPublisher? Mirror { get; init; }

    /// <summary>Returns null on a node without scheduled backups.</summary>
    public Func<BackupStatus?> Backup { get; init; } = () => null;

    /// <summary>Returns null on a node without an archive.</summary>
    public Func<ArchiveStatus?> Archive { get; init; } = () => null;

    /// <summary>
    /// Returns the findings of a split cluster: nodes that belong with this one, but run in another cluster.
    /// </summary>
    public Func<IReadOnlyList<Doctor.Finding>> Splits { get; init; } = () => [];

    public Func<Node.LogMarks> Marks { get; init; } = () => new();

    /// <summary>
    /// The free disk space when it was last measured. It is cached, because measuring can block on a network file
    /// system.
    /// </summary>
    public long? DiskFreeBytes => Volatile.Read(ref _diskFreeBytes) is >= 0 and var bytes ? bytes : null;

    public void MeasureDisk() => Volatile.Write(ref _diskFreeBytes, _measureDisk() ?? -1);
}
