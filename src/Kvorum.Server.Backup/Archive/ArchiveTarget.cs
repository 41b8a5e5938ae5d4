using Kvorum.Node;
using Kvorum.Server.Requests;
using Kvorum.Server.Settings;
using Microsoft.Extensions.Logging;

namespace Kvorum.Server.Backup.Archive;

/// <summary>The node and the archive that it writes.</summary>
/// <param name="CurrentNode">Returns the node, which changes when the fault lab restarts it.</param>
internal sealed record ArchiveTarget(
    ServerOptions Options, ArchiveSettings Settings, IArchiveStore Store, Func<KvorumNode> CurrentNode,
    TimeProvider Time, ILogger Logger)
{
    public ArchiveProgress Progress { get; } = new(Settings.Location, Time, Logger);

    public RetentionClock RetentionClock { get; } = new(Time);

    public LastTimeline LastTimeline { get; } = new(Options.DataPath, Settings.Location);

    /// <summary>Provides the peer URLs of the other members.</summary>
    public MemberDirectory? Members { get; init; }

    /// <summary>
    /// The name of the marker file that records this node's peer URL in the archive. The URL is taken from the settings
    /// and not from the data directory, because a copied data directory still contains the original node's address.
    /// </summary>
    public string OwnMarker => Lineage.MarkerOf(MemberUrl.OwnPeerUrl(Options));

    public string[] MemberMarkers
    {
        get
        {
            var status = Node.Status;
            var peerUrls = status.Members.Where(member => member.Node != status.Node)
                .Select(member => Members?.PeerUrlOf(member.Node)).OfType<Uri>();
            return [OwnMarker, .. peerUrls.Select(Lineage.MarkerOf)];
        }
    }

    public KvorumNode Node => CurrentNode();

    public long Now => Time.GetUtcNow().ToUnixTimeMilliseconds();

    public IReadOnlyList<ulong> Incarnations
    {
        get
        {
            var status = Node.Status;
            var all = (status.Incarnations ?? []).Select(member => member.Incarnation).Prepend(status.Incarnation);
            return [.. all.Where(incarnation => incarnation != 0).Distinct()];
        }
    }

    /// <summary>
    /// Encodes an archive file into a buffer for <see cref="IArchiveStore.Put"/>. Returns null if the <c>write</c>
    /// callback abandons the file.
    /// </summary>
    /// <param name="write">Writes the content after the preamble; returns false to abandon the file.</param>
    public Spool? Prepare(ArchiveFile file, LogMark end, Func<ArchiveWriter, bool> write)
    {
        var spool = new Spool(Options);
        var isComplete = false;
        try
        {
            using var writer = new ArchiveWriter(spool.Append, file.Name, Settings.Key, new(Incarnations, end));
            if (write(writer))
            {
                writer.Complete();
                isComplete = true;
            }

            return isComplete ? spool : null;
        }
        finally
        {
            if (!isComplete)
            {
                spool.Dispose();
            }
        }
    }

    /// <summary>
    /// Reads an archive file's preamble to find out whether this cluster wrote the file, and at which log position the
    /// file ends.
    /// </summary>
    /// <returns>
    /// The log position at the end of the file. Null if another cluster wrote the file, even a cluster with the same
    /// id.
    /// </returns>
    /// <exception cref="ArchiveException">The file is corrupt, or was encrypted with another key.</exception>
    public LogMark? EndOfOwn(ArchiveFile file, CancellationToken cancel)
    {
        using var reader = new ArchiveReader(Store.Open(file.Name, cancel), file.Name, Settings.Key);
        var (incarnations, end) = reader.Begin();
        return incarnations.Intersect(Incarnations).Any() ? end : null;
    }

    /// <returns>False if this node lacks permission to delete, which is not an error.</returns>
    public bool TryDelete(string name, CancellationToken cancel)
    {
        try
        {
            Store.Delete(name, cancel);
            return true;
        }
        catch (DeleteRefusedException)
        {
            Progress.OnDeleteRefused();
            return false;
        }
    }

    /// <summary>Waits until this node has applied every acknowledged write.</summary>
    /// <exception cref="KvorumException">There is no quorum, or the CORRUPT alarm is raised.</exception>
    public void CatchUp(CancellationToken cancel) => Node
        .ReadAsync(RequestGate.AnyKey, Consistency.Linearizable, Options.RequestTimeout, cancel)
        .GetAwaiter().GetResult();
}
