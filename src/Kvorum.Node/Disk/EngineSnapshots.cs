using Kvorum.Kv;
using Kvorum.Raft;
using Kvorum.Storage;

namespace Kvorum.Node;

/// <summary>
/// Handles the metadata-only snapshots of a node with an on-disk engine. Such a snapshot contains no data. It only
/// records the log entry up to which the engine is durable, so that the log can be truncated there. It is never sent to
/// a peer: the node writes a full snapshot when a peer needs one.
/// </summary>
internal static class EngineSnapshots
{
    /// <summary>
    /// Writes and publishes a metadata-only snapshot, which contains no data. The engine must already be durable at
    /// least up to <paramref name="last"/>.
    /// </summary>
    public static SnapshotDescriptor Publish(SnapshotStore snapshots, EntryId last, Membership membership)
    {
        using var writer = snapshots.Create(last, membership);
        return writer.Publish();
    }

    /// <summary>
    /// Whether the snapshot is metadata-only, so that its data exists only in the engine. False if the snapshot has
    /// been deleted.
    /// </summary>
    /// <exception cref="SnapshotCorruptException">The snapshot's bytes do not match their checksums.</exception>
    public static bool IsWithoutBody(SnapshotStore snapshots, SnapshotDescriptor snapshot)
    {
        if (snapshots.ReadRaw(snapshot, 0, 1).Length == 0)
        {
            return false;
        }

        using var body = snapshots.OpenBody(snapshot);
        Span<byte> first = stackalloc byte[1];
        return body.Read(first) == 0;
    }

    /// <summary>
    /// Restores the state machine from the newest snapshot, unless the engine is already at least as new.
    /// </summary>
    /// <param name="loading">Called before each read of the snapshot.</param>
    /// <exception cref="EngineCorruptException">The engine lacks entries that the log no longer has.</exception>
    public static void Restore(KvMachine machine, SnapshotStore snapshots, Action? loading = null)
    {
        if (snapshots.Newest is not { } snapshot || snapshot.LastIncluded.Index <= machine.Applied)
        {
            return;
        }

        using var body = snapshots.OpenBody(snapshot);
        var isWithoutBody = true;
        try
        {
            machine.Restore(
                buffer =>
                {
                    loading?.Invoke();
                    var read = body.Read(buffer);
                    isWithoutBody &= read == 0;
                    return read;
                },
                snapshot.LastIncluded.Term, MembershipCodec.Encode(snapshot.Membership));
        }
        catch (EngineCorruptException) when (isWithoutBody)
        {
            throw new EngineCorruptException(
                $"The data up to log entry {snapshot.LastIncluded.Index} is in this node's previous engine; the "
                + $"current engine ends at entry {machine.Applied}. Start it with the same --engine as before; "
                + "'kvorum engine convert' switches engines. If the engine directory is lost, move the whole data "
                + "directory away and use --join URL in place of --initial-cluster: the node recovers from its peers. "
                + "Without peers, try 'kvorum snapshot salvage' before restoring a backup.");
        }
    }

    /// <summary>
    /// If the engine has applied entries that the recovered log lacks, writes a metadata-only snapshot at the engine's
    /// last applied entry, so that the log can restart after that entry. The engine can be ahead of the log because
    /// committed entries may be applied before they are durable on this node.
    /// </summary>
    /// <returns>The newest snapshot.</returns>
    public static SnapshotDescriptor? Follow(
        SnapshotStore snapshots, KvMachine machine, Func<EntryId, bool> isInLog, Membership initial)
    {
        var newest = snapshots.Newest;
        return machine.Kept is { Entry: var last } && last.Index > (newest?.LastIncluded.Index ?? LogIndex.Zero)
            && !isInLog(last)
            ? Publish(snapshots, last, MembersOf(machine, newest?.Membership ?? initial))
            : newest;
    }

    /// <summary>The members as of the last entry applied.</summary>
    /// <param name="before">The membership to return if the engine has stored none.</param>
    public static Membership MembersOf(KvMachine machine, Membership before) =>
        MembersOf(machine.Kept?.Members ?? default, before);

    /// <inheritdoc cref="MembersOf(KvMachine, Membership)"/>
    public static Membership MembersOf(ReadOnlyMemory<byte> kept, Membership before)
    {
        if (kept.IsEmpty)
        {
            return before;
        }

        return MembershipCodec.TryDecode(kept, out var members, out var error)
            ? members
            : throw new EngineCorruptException($"The membership stored in the engine is damaged: {error}.");
    }
}
