using Kvorum.Node;
using Kvorum.Server.Requests;
using Microsoft.Extensions.Logging;

namespace Kvorum.Server.Backup.Snapshots;

/// <summary>Takes a snapshot of a running node, for a client or for a scheduled backup.</summary>
internal static class LiveSnapshot
{
    /// <summary>The disk space that a snapshot must leave free, as a multiple of the WAL segment size.</summary>
    private const int ReservedSegments = 2;

    /// <summary>
    /// Returns the memory needed to produce one snapshot. That is twice the size of a batch of rows, because sorting
    /// the batch needs the same amount again.
    /// </summary>
    public static int MemoryBytesOf(ServerContext context) =>
        2 * (int)Math.Min(context.Budget.BytesMax / 16, RowSorter.BatchBytes);

    public static async Task<SnapshotFile> TakeAsync(
        ServerContext context, Func<Task<NodeCapture>> captureAsync, ILogger logger, CancellationToken cancel)
    {
        var options = context.Options;
        var batchBytes = MemoryBytesOf(context) / 2;
        var scratch = new ScratchFile(options.DataPath, ReservedSegments * options.Node.WalSegmentBytes);
        try
        {
            MemberStatus[] members =
            [
                .. context.Status.Members.Select(member => member with { Address = context.Members.AddressOf(member) }),
            ];
            var expansionBytesMax = SnapshotFile.ExpansionBytesFor(context.Status);
            var capture = await captureAsync().ConfigureAwait(false);

            // SnapshotFile.Create blocks on the disk for seconds, so run it on a dedicated thread. Start it even after
            // cancellation, because it is responsible for disposing 'capture'.
            var file = await Task.Factory.StartNew(
                () => SnapshotFile.Create(capture, members, scratch, cancel, batchBytes, expansionBytesMax),
                CancellationToken.None, TaskCreationOptions.LongRunning, TaskScheduler.Default).ConfigureAwait(false);
            if (file.OmitsHistory)
            {
                logger.BackupOmitsHistory(file.Revision, expansionBytesMax);
            }

            return file;
        }
        catch
        {
            scratch.Dispose();
            throw;
        }
    }
}
