using Kvorum.Kv;
using Kvorum.Raft;
using Kvorum.Storage;
using Microsoft.Extensions.Logging;

namespace Kvorum.Node;

/// <summary>
/// Receives a snapshot that consists of the leader's database files. The snapshot worker verifies the files, and the
/// applier then switches the storage engine to them. If anything fails before that switch, this node refuses the files,
/// and the leader sends the snapshot as key-value rows instead.
/// </summary>
internal sealed class FileReceiver(KvMachine machine, SnapshotStore snapshots, ILogger logger)
{
    /// <summary>
    /// The special value of <c>NextOffset</c> with which a follower refuses a snapshot that consists of the storage
    /// engine's database files. This value is sent only to a leader that has sent such a snapshot.
    /// </summary>
    public const ulong Refusal = long.MaxValue;

    private volatile SnapshotDescriptor? _refused;
    private volatile Delivery? _verified;

    /// <summary>The snapshot that passed the disk space check when its first bytes arrived.</summary>
    private SnapshotDescriptor? _admitted;

    /// <summary>The last included log index of the most recently verified snapshot of database files.</summary>
    public LogIndex? Verified => _verified?.Snapshot.LastIncluded.Index;

    /// <summary>
    /// Whether the error leaves the node's state and disk intact, so that the leader can fall back to sending the
    /// snapshot as key-value rows instead of database files.
    /// </summary>
    public static bool IsHarmless(Exception error) => error is (IOException and not SyncFailedException)
        or EngineCorruptException or UnauthorizedAccessException or OutOfMemoryException;

    /// <summary>
    /// Returns the response to a chunk of a snapshot that has already been verified or refused; null for a chunk of any
    /// other snapshot.
    /// </summary>
    public ChunkWritten? ResponseTo(WriteChunk write) =>
        IsVerified(write.Snapshot) ? new ChunkWritten(From: default, write.Snapshot, 0) // No sender: Raft won't reply.
        : write.Snapshot == _refused ? new ChunkWritten(write.From, write.Snapshot, Refusal)
        : null;

    /// <summary>
    /// Checks disk space after a chunk was stored, and verifies the files after the last one. Runs on the snapshot
    /// worker's thread.
    /// </summary>
    /// <param name="next">The offset of the first snapshot byte that has not been received yet.</param>
    /// <returns>
    /// The result to report to Raft; null once the files are verified and are waiting for <see cref="TryInstall"/>.
    /// </returns>
    public ChunkWritten? OnStored(WriteChunk write, ulong next)
    {
        var snapshot = write.Snapshot;
        try
        {
            var engine = machine.Engine as IFileEngine ?? throw new IOException("This node's engine takes no files.");
            if (snapshot != _admitted || next == snapshot.Length)
            {
                var length = (long)Math.Min(snapshot.Length, long.MaxValue / 4);
                // Space is needed for the rest of the stream and for the extracted files.
                engine.DemandRoomFor((2 * length) - (long)next);
                _admitted = snapshot;
            }

            if (next < snapshot.Length)
            {
                return new ChunkWritten(write.From, snapshot, next);
            }

            using var body = snapshots.OpenReceived(snapshot);
            engine.ReceiveFiles(body.Read, received => Accept(received, snapshot));
        }
        catch (Exception e) when (IsHarmless(e))
        {
            snapshots.DropReceived();
            return Refuse(write.From, snapshot, e.Message);
        }

        snapshots.DropReceived();
        _verified = new Delivery(write.From, snapshot);
        return null;
    }

    public bool IsVerified(SnapshotDescriptor snapshot) => snapshot == _verified?.Snapshot;

    /// <summary>Replaces the state with the verified files. Runs on the applier's thread.</summary>
    /// <param name="post">
    /// If the files cannot be installed, this is called with the refusal to pass to Raft, and the method returns false.
    /// </param>
    public bool TryInstall(Action<Input> post)
    {
        var delivery = _verified ?? throw new InvariantException("Only verified files are installed.");
        var (leader, snapshot) = delivery;
        if (!machine.TrySwitchToFiles())
        {
            // Record the refusal before clearing _verified, so that the snapshot worker always sees this snapshot as
            // either verified or refused.
            var refusal = Refuse(leader, snapshot, "A long read, such as a backup, is using the current files.");
            Interlocked.CompareExchange(ref _verified, null, delivery);
            post(refusal);
            return false;
        }

        // Record the snapshot, so that Raft can reset its log to start after it. If the node crashes before this line,
        // recovery sees that the engine is ahead of the log and performs that reset.
        snapshots.PublishWithoutBody(snapshot.LastIncluded, snapshot.Membership);
        Log.FilesInstalled(logger, snapshot.LastIncluded.ToString(), snapshot.Length);
        return true;
    }

    public ChunkWritten Refuse(NodeId leader, SnapshotDescriptor snapshot, string reason)
    {
        Log.FilesRefused(logger, snapshot.LastIncluded.ToString(), reason);
        _refused = snapshot;
        return new ChunkWritten(leader, snapshot, Refusal);
    }

    /// <summary>
    /// Checks that the received database ends at the snapshot's last included entry, and stores the snapshot's
    /// membership in that database. The database has no membership record of its own if no log entry has ever changed
    /// the members.
    /// </summary>
    /// <remarks>
    /// The database's sessions and leases are not loaded here, because a small heap could not hold them in addition to
    /// the node's current ones.
    /// </remarks>
    private static void Accept(IEngine received, SnapshotDescriptor snapshot)
    {
        var last = KvMachine.KeptBy(received).Entry;
        if (last != snapshot.LastIncluded || last.Index != received.Applied)
        {
            throw new EngineCorruptException(
                $"Expected files up to entry {snapshot.LastIncluded}, found {last} and rows up to {received.Applied}.");
        }

        received.PutRecord(RecordTable.Members, default, MembershipCodec.Encode(snapshot.Membership));
        received.Publish(received.Applied, received.Revision);
    }

    private sealed record Delivery(NodeId Leader, SnapshotDescriptor Snapshot);
}
