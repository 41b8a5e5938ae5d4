using Kvorum.Server.Documents;
using Kvorum.Server.Features;
using Kvorum.Server.Peers;

namespace Kvorum.Server.Status;

/// <summary>
/// Supplies the status and the metrics with data from components outside the node, such as the transport and backups.
/// Thread-safe.
/// </summary>
/// <param name="measureDisk">Returns the free bytes, or null if they are unknown.</param>
internal sealed class StatusSources(Func<long?> measureDisk)
{
    private readonly Func<long?> _measureDisk = measureDisk;
    private long _diskFreeBytes = measureDisk() ?? -1;

    public Func<IReadOnlyDictionary<string, long>?> TlsChecks { get; init; } = () => null;

    /// <summary>Bytes sent to peers since the process started.</summary>
    public Func<long> BytesSent { get; init; } = () => 0;

    public Func<long> OutgoingFramesDropped { get; init; } = () => 0;

    public Func<(ulong Peer, PeerTraffic Traffic)[]> PeerTraffic { get; init; } = () => [];

    /// <summary>The running features that the program has added, such as the mirror.</summary>
    public IReadOnlyList<IFeature> Added { get; init; } = [];

    /// <summary>The running features that every kind of server can have, such as the archive.</summary>
    public IReadOnlyList<IFeature> BuiltIn { get; init; } = [];

    public IEnumerable<IFeature> Features => Added.Concat(BuiltIn);

    /// <summary>
    /// Returns the diagnostics about a split cluster, in which nodes that should be in this node's cluster are running
    /// in a different one.
    /// </summary>
    public Func<IReadOnlyList<Finding>> Splits { get; init; } = () => [];

    public Func<Node.LogMarks> Marks { get; init; } = () => new();

    /// <summary>
    /// The free disk space when it was last measured. It is cached, because measuring can block on a network file
    /// system.
    /// </summary>
    public long? DiskFreeBytes => Volatile.Read(ref _diskFreeBytes) is >= 0 and var bytes ? bytes : null;

    /// <summary>Returns a feature; null if it is off.</summary>
    public T? Feature<T>()
        where T : class, IFeature => Features.OfType<T>().FirstOrDefault();

    public void MeasureDisk() => Volatile.Write(ref _diskFreeBytes, _measureDisk() ?? -1);
}
