using Kvorum.Kv;
using Kvorum.Raft;
using Kvorum.Storage;
using Microsoft.Extensions.Logging;

namespace Kvorum.Node;

/// <summary>
/// Decides whether a peer's snapshot consists of the storage engine's files instead of serialized rows, and writes such
/// snapshots.
/// </summary>
/// <param name="formatOf">Returns the <see cref="IFileEngine.FileFormat"/> from a peer's last handshake.</param>
internal sealed class FileSender(NodeRecovery files, NodeOptions options, Func<ulong, ulong> formatOf, ILogger logger)
{
    /// <summary>
    /// Files are sent only if the snapshot rate limit is at least this high. They may be twice as large as compressed
    /// rows, and at lower rates the longer transfer outweighs the CPU time that they save.
    /// </summary>
    public const long BytesPerSecondMin = 8 << 20;

    private readonly Lock _lock = new();

    /// <summary>
    /// The peers for which a file transfer has failed. They get rows until they have installed a snapshot.
    /// </summary>
    private readonly SortedSet<NodeId> _failed = [];

    public bool SendsTo(NodeId peer)
    {
        var isPossible = options.SnapshotBytesPerSecond >= BytesPerSecondMin
            && files.Machine.Engine is IFileEngine { FileFormat: not 0 and var own } && formatOf(peer.Value) == own;
        lock (_lock)
        {
            return isPossible && !_failed.Contains(peer);
        }
    }

    /// <summary>
    /// Records a peer's refusal of files, and rewrites it so that Raft restarts the transfer. Runs on the replica's
    /// thread.
    /// </summary>
    public InstallSnapshotReply OnReply(InstallSnapshotReply reply)
    {
        lock (_lock)
        {
            if (reply.Installed)
            {
                _failed.Remove(reply.From);
            }
            else if (reply.NextOffset == FileReceiver.Refusal)
            {
                _failed.Add(reply.From);
                return reply with { NextOffset = 0 };
            }

            return reply;
        }
    }

    /// <summary>
    /// Publishes a snapshot of an engine checkpoint, which may be newer than <paramref name="applied"/>. Runs on the
    /// snapshot worker's thread.
    /// </summary>
    /// <param name="keepReserve">
    /// Called with the size of each write before it is made. It throws if disk space is short.
    /// </param>
    /// <param name="otherWork">
    /// Called regularly during the write. Its exceptions propagate, and do not count as a failed file transfer.
    /// </param>
    /// <returns>The snapshot, or null if none was written.</returns>
    public SnapshotDescriptor? TryWrite(
        NodeId peer, EntryId applied, Membership membership, Action<int> keepReserve, Action otherWork)
    {
        // Write nothing while a newer snapshot from a leader is being installed. The engine's checkpoint could contain
        // that snapshot before Raft has been told of its installation.
        if (files.Snapshots.Newest?.LastIncluded.Index > applied.Index || files.Receiver.Verified > applied.Index)
        {
            return null;
        }

        var isAtOtherWork = false;
        try
        {
            return Write(applied, membership, bytes =>
            {
                keepReserve(bytes);
                isAtOtherWork = true;
                otherWork();
                isAtOtherWork = false;
            });
        }
        catch (Exception e) when (!isAtOtherWork && FileReceiver.IsHarmless(e))
        {
            Log.FilesNotSent(logger, e.Message);
            lock (_lock)
            {
                _failed.Add(peer);
            }

            return null;
        }
    }

    private SnapshotDescriptor Write(EntryId applied, Membership membership, Action<int> progress)
    {
        SnapshotWriter? writer = null;
        try
        {
            ((IFileEngine)files.Machine.Engine).SendFiles(checkpoint =>
            {
                var (last, members) = KvMachine.KeptBy(checkpoint);
                Invariant.Holds(last.Index >= applied.Index, "A checkpoint includes all published entries.");
                writer = files.Snapshots.CreateForFiles(last, EngineSnapshots.MembersOf(members, membership));
                return bytes =>
                {
                    progress(bytes.Length);
                    writer.Write(bytes);
                };
            });
            return writer?.Publish() ?? throw new InvariantException("SendFiles must pass its checkpoint.");
        }
        finally
        {
            writer?.Dispose();
        }
    }
}
