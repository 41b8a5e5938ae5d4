using Kvorum.Kv;
using Kvorum.Raft;
using Kvorum.Storage;
using Microsoft.Extensions.Logging;

namespace Kvorum.Node;

/// <summary>
/// Converts a stopped member's data directory into that of a new one-node cluster (<c>--force-new-cluster</c>). The
/// entire log is applied, because any entry may have been committed without this node's knowledge. The revision
/// is raised and the history discarded, because the lost members may have gone further.
/// </summary>
/// <remarks>
/// The state is first written to a staging directory. Only then are the old files deleted, and the identity file is
/// replaced last. Until that last step, the conversion can be resumed after a crash.
/// </remarks>
/// <param name="former">The node's options in the old cluster.</param>
/// <param name="next">The node's options in the new cluster, with the same data directory.</param>
internal sealed class ClusterConversion(NodeOptions former, NodeOptions next)
{
    private const string StagingName = "new-cluster";
    private const string CompleteName = "complete";
    private const string IdentityName = "identity";
    private const int EntriesPerBatch = 256;

    private readonly FileDisk _disk = new();
    private readonly string _staging = Path.Combine(former.DataPath, StagingName);

    /// <summary>The old cluster's members. They are set before <see cref="Begin"/> calls its commit callback.</summary>
    internal IReadOnlyList<MemberAddress> Members { get; private set; } = [];

    /// <summary>The time from which the new cluster's first revision is derived.</summary>
    internal DateTimeOffset Now { get; init; }

    /// <summary>
    /// Returns the ids of the cluster and node that own the directory's log. Until a conversion has finished, these are
    /// still the old ids.
    /// </summary>
    /// <exception cref="IOException">The directory has no readable identity file.</exception>
    public static (ulong ClusterId, ulong Node) OwnerOf(string dataPath)
    {
        var identity = DataDirectory.ReadIdentity(new FileDisk(), dataPath);
        return (identity.ClusterId, identity.Node.Value);
    }

    /// <summary>
    /// Writes the node's state to the staging directory, unless the node is already its cluster's only member.
    /// </summary>
    /// <param name="commit">
    /// Called before the state is staged. It must durably prevent the node from starting as a member of the old
    /// cluster.
    /// </param>
    /// <returns>Whether <see cref="Finish"/> must follow.</returns>
    /// <exception cref="IOException">The directory is in use, or has lost data.</exception>
    public bool Begin(Action commit, ILogger logger)
    {
        using var recovery = Recover(logger);
        if (!Prepare(recovery))
        {
            return false;
        }

        commit();
        Stage(recovery);
        return true;
    }

    /// <inheritdoc cref="Begin"/>
    internal async Task<bool> BeginAsync(Func<Task> commit, ILogger logger)
    {
        using var recovery = Recover(logger);
        if (!Prepare(recovery))
        {
            return false;
        }

        await commit().ConfigureAwait(false);
        Stage(recovery);
        return true;
    }

    /// <summary>
    /// Continues a conversion that crashed after the commit callback of <c>Begin</c>. Call <see cref="Finish"/>
    /// afterwards.
    /// </summary>
    public void Resume(ILogger logger)
    {
        if (!_disk.Exists(Path.Combine(_staging, CompleteName)))
        {
            using var recovery = Recover(logger);
            Stage(recovery);
        }
    }

    /// <summary>Replaces the node's log, snapshots and identity file with the files in the staging directory.</summary>
    /// <param name="emptyEngine">
    /// A callback that deletes the storage engine's files, if the engine keeps any on disk.
    /// </param>
    public void Finish(Action emptyEngine)
    {
        using var directory = DataDirectory.Open(
            _disk, former.DataPath, former.ClusterId, new NodeId(former.Node), newIncarnation: 1, former.OwnerNote,
            former.TakeOverLock?.Invoke());
        var snapshots = Path.Combine(_staging, Path.GetFileName(directory.SnapshotPath));
        if (_disk.List(snapshots) is [var snapshot])
        {
            emptyEngine();
            _disk.Delete(Path.Combine(former.DataPath, AppliedFile.Name));
            Clear(directory.WalPath);
            Clear(directory.SnapshotPath);
            _disk.Rename(Path.Combine(snapshots, snapshot), Path.Combine(directory.SnapshotPath, snapshot));
        }

        _disk.SyncDirectory(directory.SnapshotPath);
        _disk.SyncDirectory(snapshots);
        _disk.Rename(Path.Combine(_staging, IdentityName), Path.Combine(former.DataPath, IdentityName));
        _disk.SyncDirectory(former.DataPath);
        Clear(_staging);
    }

    private NodeRecovery Recover(ILogger logger)
    {
        var incarnation = DataDirectory.ReadIdentity(_disk, former.DataPath).Incarnation;
        var recovery = NodeRecovery.Open(former, _disk, incarnation, logger);
        if (recovery.Broken is null && recovery.Damage is null)
        {
            return recovery;
        }

        recovery.Dispose();
        throw Incomplete();
    }

    /// <returns>False if the node is its cluster's only member.</returns>
    private bool Prepare(NodeRecovery recovery)
    {
        var members = recovery.State.Membership;
        foreach (var entry in recovery.State.Entries.Where(entry => entry.Kind is EntryKind.Membership))
        {
            if (entry.Index > recovery.State.Applied && MembershipCodec.TryDecode(entry.Payload, out var newer, out _))
            {
                members = newer;
            }
        }

        var identity = recovery.Directory.Identity;
        if (members.Find(identity.Node) is not { } self
            || (!identity.MayVote && self.Incarnation != identity.Incarnation))
        {
            throw Incomplete();
        }

        if (members.Members.Count == 1)
        {
            return false;
        }

        if (recovery.Found.LastIndex == 0)
        {
            throw Incomplete();
        }

        Clear(_staging);
        Members = [.. members.Members.Select(MemberAddress.Of)];
        return true;
    }

    private void Stage(NodeRecovery recovery)
    {
        var machine = recovery.Machine;
        ApplyLog(machine, recovery.State.Entries);
        var snapshots = Path.Combine(_staging, Path.GetFileName(recovery.Directory.SnapshotPath));
        Clear(snapshots);
        Clear(_staging);
        using (var staged = InitialDirectory.Open(next with { DataPath = _staging }))
        using (var state = machine.Capture())
        {
            state.DropSecrets();

            // A migration must keep its source's revisions, and has handed out none. An unfinished restore raises the
            // revision itself.
            staged.WriteAt(
                state,
                state.Migration is { RefusesWrites: true } ? state.Revision : RevisionJump.Target(state.Revision, Now));
        }

        // Read the new snapshot back. Creating a SnapshotStore verifies the checksums of the files in it.
        if (new SnapshotStore(_disk, snapshots, NodeRecovery.Group).Newest is null || _disk.List(snapshots).Count != 1)
        {
            throw new IOException($"{snapshots}: the new snapshot cannot be read back. Check the disk.");
        }

        DirectoryNote.Save(_staging, CompleteName, []);
    }

    private void ApplyLog(KvMachine machine, IReadOnlyList<LogEntry> entries)
    {
        var count = 0L;
        var last = entries.Count > 0 ? entries[^1].Index : LogIndex.Zero;
        foreach (var entry in entries.Where(entry => entry.Index > machine.Applied))
        {
            former.Sizing?.Loading();
            machine.Apply(entry);
            count++;
            if (count % EntriesPerBatch == 0 || entry.Index == last)
            {
                machine.Publish();
                _ = machine.Engine.DoMaintenance();
            }
        }
    }

    private void Clear(string directory)
    {
        if (_disk.List(directory) is { Count: > 0 } names)
        {
            foreach (var name in names)
            {
                _disk.Delete(Path.Combine(directory, name));
            }

            _disk.SyncDirectory(directory);
        }
    }

    private DataDirectoryException Incomplete() => new(
        $"{former.DataPath}: this node lacks log entries or is not a member, so a new cluster could lack committed "
        + "writes. Use another member's data, or restore a backup.");
}
