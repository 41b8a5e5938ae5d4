using Kvorum.Node;
using Kvorum.Server.Backup.Archive;
using Kvorum.Server.Documents;
using Kvorum.Server.Load;
using Kvorum.Server.Requests;
using Kvorum.Server.Settings;
using Kvorum.Server.Status;

namespace Kvorum.Server.Hosting;

/// <summary>
/// Returns memory and disk space to the system once most of the data has been dropped, and the store does not refill.
/// The runtime and the engines otherwise reclaim space only in response to further writes.
/// </summary>
internal sealed class SpaceReturn(ServerContext context, StatusSources sources)
{
    /// <summary>Twice the log after which a snapshot is taken anyway.</summary>
    private const long RestartBytesMin = 512 << 20;

    /// <summary>Smaller files of an on-disk engine are not worth a merge.</summary>
    private const long EngineBytesMin = 128 << 20;

    /// <summary>A regular compaction halves a store, and its snapshot and log can each have the former size.</summary>
    private const int FilesPerData = 4;

    private const long FreedMemoryBytesMin = 256 << 20;

    /// <summary>The longest lag at which the archive still gets its entries before the log is truncated.</summary>
    private static readonly TimeSpan ArchiveLagMax = ArchiveSettings.LogCutDelay / 2;

    private readonly SpaceDemand _demand = new();

    /// <summary>The most data since memory was last returned.</summary>
    private long _peakBytes;

    /// <summary>The commit index at the previous estimate. A member that has not reached it is catching up.</summary>
    private ulong _committed;

    /// <summary>How many windows in a row have found the files too large.</summary>
    private int _dueWindows;

    public static bool IsMemoryDue(long peakBytes, long neededBytes) =>
        neededBytes <= peakBytes / 2 && peakBytes - neededBytes >= FreedMemoryBytesMin;

    public static bool IsSnapshotDue(long restartBytes, long neededBytes) =>
        restartBytes > RestartBytesMin && restartBytes / FilesPerData > neededBytes;

    public static bool IsMergeDue(long engineBytes, long neededBytes) =>
        engineBytes > EngineBytesMin && engineBytes / FilesPerData > neededBytes;

    /// <summary>Returns the bytes that a snapshot would replace, without the log that a setting asks to keep.</summary>
    public static long ReplaceableBytes(long snapshotBytes, long logBytes, ServerOptions options) => snapshotBytes
        + (options.Node.SnapshotLogBytes > ServerOptions.Defaults.Node.SnapshotLogBytes
            && logBytes < options.Node.SnapshotLogBytes
            ? 0
            : logBytes);

    /// <summary>
    /// Whether this node, a connected follower or the archive may still read the log. A follower that sees no new files
    /// in the archive may have to write them as the next leader.
    /// </summary>
    public static bool IsLogNeeded(NodeStatus status, ulong committed, ArchiveStatus? archive) =>
        status.AppliedIndex < committed
        || (status.Role is NodeRole.Leader && status.Members.Any(peer => peer.IsConnected && peer.Match < committed))
        || archive?.LagSeconds > ArchiveLagMax.TotalSeconds
        || archive is { IsUnshared: true } or { AccessProblem: not null };

    /// <summary>Whether the new files fit beside the old ones, and the log can still grow.</summary>
    public static bool HasRoom(long? freeBytes, long neededBytes, ServerOptions options) =>
        freeBytes is null || freeBytes >= neededBytes + (2 * options.Node.WalSegmentBytes);

    public async Task RunAsync(CancellationToken stop)
    {
        // The replay may drop most of the loaded snapshot before the first sample.
        _peakBytes = context.Gate.LocalNode.Files?.RestartBytes.Snapshot ?? 0;
        using var timer = new PeriodicTimer(TimeSpan.FromSeconds(1), context.Time);
        while (await timer.WaitForNextTickAsync(stop).ConfigureAwait(false))
        {
            var files = context.Gate.LocalNode.Files;
            files?.ResumeCompaction();
            var status = context.Status;
            _peakBytes = Math.Max(_peakBytes, status.DataBytes);
            if (_demand.Add(status.DataBytes) is not { } needed || files is null)
            {
                continue;
            }

            ReturnDisk(files, status, needed + files.SessionBytes);
            _committed = status.CommitIndex;
            if (!files.BelongToEngine && IsMemoryDue(_peakBytes, needed))
            {
                _peakBytes = needed;
                await HeapLimit.ReturnFreedAsync(context.Options, context.Time, stop).ConfigureAwait(false);
            }
        }
    }

    private void ReturnDisk(StateFiles files, NodeStatus status, long needed)
    {
        var (snapshotBytes, logBytes) = files.RestartBytes;
        var isDue = files.BelongToEngine
            ? IsMergeDue(status.EngineBytes, needed)
            : IsSnapshotDue(ReplaceableBytes(snapshotBytes, logBytes, context.Options), needed)
                && !IsLogNeeded(status, _committed, sources.Feature<ArchiveFeature>()?.Status);
        var hasRoom = !status.IsDiskFull && HasRoom(sources.DiskFreeBytes, needed, context.Options);

        // Files can stay large, as while a backup reads them. So try only in the 1st, 2nd, 4th, 8th... window.
        _dueWindows = isDue && hasRoom ? _dueWindows + 1 : 0;
        if (int.IsPow2(_dueWindows))
        {
            files.Shrink();
        }
    }
}
