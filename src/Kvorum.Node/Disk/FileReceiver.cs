using Kvorum.Kv;
using Kvorum.Raft;
using Kvorum.Storage;
using Microsoft.Extensions.Logging;

namespace Kvorum.Node;

/// <summary>
/// Receives a snapshot that consists of the leader's engine files. The snapshot worker verifies them, and the applier
/// switches to them. After a failure before that switch, this node refuses the files and the leader sends rows instead.
/// </summary>
internal sealed class FileReceiver(KvMachine machine, SnapshotStore snapshots, ILogger logger)
{
    /// <summary>
    /// The special value of <c>NextOffset</c> with which a follower refuses the engine files. Only a leader that has
    /// sent such files ever receives it.
    /// </summary>
    public const ulong Refusal = long.MaxValue;

    private volatile SnapshotDescriptor? _refused;
    private volatile Delivery? _verified;

    /// <summary>The snapshot that passed the disk space check when its first bytes arrived.</summary>
    private SnapshotDescriptor? _admitted;

    /// <summary>The last log index in the most recently verified files.</summary>
    public LogIndex? Verified => _verified?.Snapshot.LastIncluded.Index;

    /// <summary>
    /// Whether the error leaves the node's state and disk intact, so that the transfer can fall back to rows.
    /// </summary>
    public static bool IsHarmless(Exception error) => error is (IOException and not SyncFailedException)
        or EngineCorruptException or UnauthorizedAccessException or OutOfMemoryException;

    /// <summary>Returns the response to a chunk whose files are already verified or refused; otherwise null.</summary>
    public ChunkWritten? ResponseTo(WriteChunk write) =>
        IsVerified(write.Snapshot) ? new ChunkWritten(From: default, write.Snapshot, 0) // Raft sends no reply.
        : write.Snapshot == _refused ? new ChunkWritten(write.From, write.Snapshot, Refusal)
        : null;

    /// <summary>
    /// Checks disk space after a chunk was stored, and verifies the files after the last one. Runs on the snapshot
    /// worker's thread.
    /// </summary>
    /// <param name="next">The first byte that is missing.</param>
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
    /// Receives the refusal for Raft if the files cannot be installed and the result is false.
    /// </param>
    public bool TryInstall(Action<Input> post)
    {
        var delivery = _verified ?? throw new InvariantException("Only verified files are installed.");
        var (leader, snapshot) = delivery;
        if (!machine.TrySwitchToFiles())
        {
            // Mark the snapshot as refused before clearing the verified mark, so that the snapshot worker always finds
            // one of the two.
            var refusal = Refuse(leader, snapshot, "A long read, such as a backup, is using the current files.");
            Interlocked.CompareExchange(ref _verified, null, delivery);
            post(refusal);
            return false;
        }

        // Record the snapshot, so that Raft can reset the log to it. After a crash before this line, recovery finds the
        // engine ahead of the log and resets the log itself.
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
    /// Verifies the received engine's last entry, and stores the snapshot's membership in it. The engine has no
    /// membership of its own if no log entry has ever changed the members.
    /// </summary>
    /// <remarks>
    /// Sessions and leases are not loaded, because a small heap cannot hold them in addition to the live ones.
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
