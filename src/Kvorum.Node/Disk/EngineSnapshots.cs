using Kvorum.Kv;
using Kvorum.Raft;
using Kvorum.Storage;

namespace Kvorum.Node;

/// <summary>
/// Snapshots without a body, of a node whose engine still has its rows after a restart: they say up to where the engine
/// has them for sure, and let the log be cut there. They are never sent: a peer that needs one makes the node write a
/// whole one.
/// </summary>
internal static class EngineSnapshots
{
    /// <summary>The engine is durable up to an entry at least.</summary>
    public static SnapshotDescriptor Publish(SnapshotStore snapshots, EntryId last, Membership membership)
    {
        using var writer = snapshots.Create(last, membership);
        return writer.Publish();
    }

    /// <summary>Whether the state is in this node's engine and nowhere else. False when the snapshot is gone.</summary>
    /// <exception cref="SnapshotCorruptException">Its bytes do not match their checksums.</exception>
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

    /// <summary>Fills the state machine from the newest snapshot, unless its engine has that much already.</summary>
    /// <exception cref="EngineCorruptException">The engine lacks what the log no longer has.</exception>
    public static void Restore(KvMachine machine, SnapshotStore snapshots)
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
                + $"current engine ends at entry {machine.Applied}. Start it with the same --engine as before. If the "
                + "engine directory is lost, or to switch engines, move the whole data directory away and use --join: the "
                + "node recovers from its peers. Without peers or a backup, use 'kvorum snapshot salvage'.");
        }
    }

    /// <summary>
    /// What is committed is applied before the own disk has it, so an engine can be ahead of the log that was found.
    /// Then it counts as a snapshot that the log begins anew behind.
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
    /// <param name="before">Those that no entry has changed.</param>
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
