using Kvorum.Kv;
using Kvorum.Raft;
using Kvorum.Storage;
using Microsoft.Extensions.Logging;

namespace Kvorum.Node;

/// <summary>
/// Takes a snapshot that holds the files of the leader's engine. The snapshot worker verifies them, and the applier
/// switches to them. Whatever fails before that switch is answered with a refusal, and the leader sends rows.
/// </summary>
internal sealed class FileReceiver(KvMachine machine, SnapshotStore snapshots, ILogger logger)
{
    /// <summary>In place of the next offset. Only a leader that has sent files gets it.</summary>
    public const ulong Refusal = long.MaxValue;

    private volatile SnapshotDescriptor? _refused;
    private volatile Delivery? _verified;

    /// <summary>The disk had room for this one when its first bytes arrived.</summary>
    private SnapshotDescriptor? _admitted;

    /// <summary>The last entry of the files that were verified last.</summary>
    public LogIndex? Verified => _verified?.Snapshot.LastIncluded.Index;

    /// <summary>Whether a failure with files leaves the node's own state and disk fit for rows.</summary>
    public static bool IsHarmless(Exception error) => error is (IOException and not SyncFailedException)
        or EngineCorruptException or UnauthorizedAccessException or OutOfMemoryException;

    /// <summary>The response to a chunk of files that are dealt with already; null for any other.</summary>
    public ChunkWritten? ResponseTo(WriteChunk write) =>
        IsVerified(write.Snapshot) ? new ChunkWritten(From: default, write.Snapshot, 0) // The applier answers.
        : write.Snapshot == _refused ? new ChunkWritten(write.From, write.Snapshot, Refusal)
        : null;

    /// <summary>Goes on after a chunk was stored. Worker's thread.</summary>
    /// <param name="next">The first byte that is missing.</param>
    /// <returns>The response; null once the files are verified, and wait for <see cref="TryInstall"/>.</returns>
    public ChunkWritten? OnStored(WriteChunk write, ulong next)
    {
        var snapshot = write.Snapshot;
        try
        {
            var engine = machine.Engine as IFileEngine ?? throw new IOException("This node's engine takes no files.");
            if (snapshot != _admitted || next == snapshot.Length)
            {
                var length = (long)Math.Min(snapshot.Length, long.MaxValue / 4);
                engine.DemandRoomFor((2 * length) - (long)next); // The rest of the stream, and the files in it.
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

    /// <summary>Replaces the state with the verified files. Applier's thread.</summary>
    /// <param name="post">Gets the refusal, if the result is false.</param>
    public bool TryInstall(Action<Input> post)
    {
        var delivery = _verified ?? throw new InvariantException("Only verified files are installed.");
        var (leader, snapshot) = delivery;
        if (!machine.TrySwitchToFiles())
        {
            // In this order, so that the worker always finds the snapshot either verified or refused.
            var refusal = Refuse(leader, snapshot, "A long read, such as a backup, is using the current files.");
            Interlocked.CompareExchange(ref _verified, null, delivery);
            post(refusal);
            return false;
        }

        // The log is reset next. After a crash before this, a start finds the engine ahead of the log, and follows it.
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

    /// <summary>Checks the last entry, and adds the members, which no entry may have named yet.</summary>
    /// <remarks>It loads no sessions or leases: a small heap has no room for them beside the live ones.</remarks>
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
