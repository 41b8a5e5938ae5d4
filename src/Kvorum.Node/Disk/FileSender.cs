using Kvorum.Kv;
using Kvorum.Raft;
using Kvorum.Storage;
using Microsoft.Extensions.Logging;

namespace Kvorum.Node;

/// <summary>
/// Decides whether to send a peer a snapshot made of the storage engine's database files, instead of one made of
/// serialized rows. Also writes those file snapshots.
/// </summary>
/// <param name="formatOf">Returns the <see cref="IFileEngine.FileFormat"/> from a peer's last handshake.</param>
internal sealed class FileSender(NodeRecovery files, NodeOptions options, Func<ulong, ulong> formatOf, ILogger logger)
{
    /// <summary>
    /// The lowest snapshot rate limit at which the engine's files are sent instead of serialized rows. Sending files
    /// saves CPU time, but they may be twice as large as compressed rows. At a lower rate, the longer transfer
    /// outweighs that saving.
    /// </summary>
    public const long BytesPerSecondMin = 8 << 20;

    private readonly Lock _lock = new();

    /// <summary>
    /// The peers to which sending the engine's files has failed. Each is sent snapshots of serialized rows instead,
    /// until it has installed a snapshot.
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
    /// Handles a peer's reply during a snapshot transfer. If the peer refused the engine's files, records the refusal
    /// and returns a modified reply that makes Raft restart the transfer. Runs on the replica's thread.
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
    /// Takes a checkpoint of the storage engine's files and makes it available as a Raft snapshot. The checkpoint may
    /// include entries after <paramref name="applied"/>. Runs on the snapshot worker's thread.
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
        // Write nothing while a newer snapshot from a leader is being installed. A checkpoint of the engine could
        // already contain that snapshot's data, although the Raft core does not yet know that it is installed.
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
