using System.Text;

using Kvorum.Raft;

namespace Kvorum.Storage;

/// <summary>
/// Identifies the node that owns a data directory, and lists the peers that it knows. The identity is stored durably
/// and replaced atomically.
/// </summary>
/// <param name="Incarnation">
/// The directory's random id. If a node's incarnation changes, its peers know that it has lost data.
/// </param>
/// <param name="MayVote">
/// False once the node has learned that its directory was replaced or lost durable data. It then votes only when a
/// membership records <paramref name="Incarnation"/>.
/// </param>
/// <param name="Peers">The recorded incarnation of each peer, or 0 if it never connected. Sorted by id.</param>
public sealed record NodeIdentity(
    ulong ClusterId, NodeId Node, ulong Incarnation, bool MayVote, IReadOnlyList<PeerIdentity> Peers);

/// <summary>The recorded identity of a peer. Its incarnation is the random id of the peer's data directory.</summary>
/// <param name="IsReplaced">
/// Whether the peer has lost data or returned with a different incarnation, so that it no longer counts as a voter.
/// </param>
public readonly record struct PeerIdentity(NodeId Node, ulong Incarnation, bool IsReplaced);

/// <summary>Layout, identity and exclusive lock of a node's data directory.</summary>
public sealed class DataDirectory : IDisposable
{
    private const string LockName = "lock";
    private const string IdentityName = "identity";
    private const string TemporaryIdentityName = "identity.tmp";
    private const string LossName = "loss.txt";
    private const int OwnerNoteBytesMax = 256;
    private const int LossBytesMax = 4096;

    private const string Remedy = "Restore the file or, if other members have the data, move the directory away and "
        + "start the node with --join URL in place of --initial-cluster. Without them, try 'kvorum snapshot "
        + "salvage' before restoring a backup.";

    private readonly IDisk _disk;
    private readonly IDisposable _lock;
    private readonly Lock _saving = new();
    private WalStateFlags _walState;
    private volatile int _requiredVersion = 1;

    /// <summary>The identity, replaced only after the new one is durable. Readers never wait for that write.</summary>
    private volatile NodeIdentity _identity;

    private DataDirectory(IDisk disk, string path, IDisposable heldLock)
    {
        _disk = disk;
        _lock = heldLock;
        Path = path;
        _identity = null!; // Open sets it before returning the object.
    }

    public string Path { get; }

    public string WalPath => Combine("wal");

    /// <summary>The directory that keeps the most recent corrupt log for inspection.</summary>
    public string DamagedWalPath => Combine("wal.damaged");

    /// <summary>The directory in which a repaired log is built before it replaces the corrupt one.</summary>
    public string MendedWalPath => Combine("wal.mended");

    public string SnapshotPath => Combine("snap");

    /// <summary>Whether this start created the directory's identity.</summary>
    public bool IsNew { get; private set; }

    /// <summary>The durable identity. Any thread may read it, without waiting for the disk.</summary>
    public NodeIdentity Identity
    {
        get => _identity;
        private set => _identity = value;
    }

    /// <summary>
    /// Whether the directory once had a log but now has no segment, so that the node has lost its entries and vote.
    /// </summary>
    public bool HasLostLog =>
        _walState.HasLog && !_disk.List(WalPath).Any(name => WalSegment.TryParseName(name, out _));

    /// <summary>Whether the log is flagged as corrupt, and no repair of it has finished yet.</summary>
    public bool IsLogDamaged => _walState.IsDamaged;

    /// <summary>The cluster version that a build must support to open this directory. Any thread may read it.</summary>
    public int RequiredVersion => _requiredVersion;

    /// <exception cref="DataDirectoryException">The data at <paramref name="path"/> needs a newer build.</exception>
    public static void CheckVersion(string path, int required, int supported)
    {
        if (required > supported)
        {
            throw new DataDirectoryException(
                $"{path}: the data needs cluster version {required}, but this build supports up to version "
                + $"{supported}. Nothing was changed. Start the node with a newer build of Kvorum.")
            { NeedsNewerBuild = true };
        }
    }

    /// <summary>Reads a directory's identity without locking the directory.</summary>
    /// <exception cref="DataDirectoryException">The identity file is missing or corrupt.</exception>
    public static NodeIdentity ReadIdentity(IDisk disk, string path)
    {
        var file = System.IO.Path.Combine(path, IdentityName);
        return disk.Exists(file)
            ? ReadIdentity(disk, file, out _, out _)
            : throw new DataDirectoryException($"{path}: expected the data directory of a node, found none.");
    }

    /// <summary>Opens or creates the directory and takes its lock.</summary>
    /// <param name="newIncarnation">Used only when the directory is new; never 0.</param>
    /// <param name="ownerNote">What to write into the lock file for a second process to read, e.g. "pid 4711".</param>
    /// <exception cref="DataDirectoryException">
    /// The directory is in use (the message names the owner), belongs to another cluster or node, or is unreadable.
    /// </exception>
    public static DataDirectory Open(
        IDisk disk, string path, ulong clusterId, NodeId node, ulong newIncarnation, string ownerNote) =>
        Open(disk, path, clusterId, node, newIncarnation, ownerNote, held: null);

    /// <summary>
    /// Opens or creates the directory. If the caller has already locked it with <see cref="TakeLock"/>, it passes the
    /// lock as <paramref name="held"/>, and the directory takes ownership of it.
    /// </summary>
    public static DataDirectory Open(
        IDisk disk, string path, ulong clusterId, NodeId node, ulong newIncarnation, string ownerNote,
        IDisposable? held)
    {
        ArgumentOutOfRangeException.ThrowIfZero(newIncarnation);
        var directory = new DataDirectory(disk, path, held ?? TakeLock(disk, path));
        try
        {
            // Read the identity before writing anything, so that a directory that needs a newer build stays unchanged.
            var exists = disk.Exists(directory.Combine(IdentityName));
            if (exists)
            {
                directory.ReadIdentity(clusterId, node);
            }

            directory.WriteOwnerNote(ownerNote);
            if (!exists)
            {
                directory.CreateIdentity(clusterId, node, newIncarnation);
            }

            disk.CreateDirectory(directory.WalPath);
            disk.CreateDirectory(directory.SnapshotPath);
            disk.SyncDirectory(path);
            directory.FinishMending();
            return directory;
        }
        catch
        {
            directory.Dispose();
            throw;
        }
    }

    /// <summary>Replaces the identity durably (write, sync, rename, sync directory). Any thread may call it.</summary>
    public void Save(NodeIdentity identity)
    {
        lock (_saving)
        {
            WriteIdentity(identity, _walState);
            Identity = identity;
        }
    }

    /// <summary>
    /// Durably raises <see cref="RequiredVersion"/>. Returns false if it was already at least
    /// <paramref name="version"/>. Any thread may call it.
    /// </summary>
    public bool RequireVersion(int version)
    {
        ArgumentOutOfRangeException.ThrowIfGreaterThan(version, IdentityFile.VersionMax);
        if (version <= _requiredVersion)
        {
            return false; // Return without locking, since another thread may hold the lock during a disk write.
        }

        lock (_saving)
        {
            if (version <= _requiredVersion)
            {
                return false;
            }

            WriteIdentity(Identity, _walState, version);
            _requiredVersion = version;
            return true;
        }
    }

    /// <summary>
    /// Durably gives up the node's right to vote and changes its incarnation (the directory's random id). Call it when
    /// durable data may have been lost. Peers then treat the directory as replaced, so the leader demotes the node, and
    /// promotes it again once it has caught up. Both changes are saved in one write. Otherwise a membership that still
    /// lists the old incarnation could restore the right to vote.
    /// </summary>
    /// <param name="newIncarnation">Never 0 and never used before.</param>
    public void GiveUpVote(ulong newIncarnation)
    {
        ArgumentOutOfRangeException.ThrowIfZero(newIncarnation);
        lock (_saving)
        {
            // The incarnation must change, because it is how peers detect the loss.
            var other = newIncarnation == Identity.Incarnation ? unchecked(newIncarnation + 2) | 1 : newIncarnation;
            Save(Identity with { MayVote = false, Incarnation = other });
        }
    }

    /// <summary>
    /// Durably records that the log exists, so that a missing log is later detected as data loss. Call it after opening
    /// the log and before acknowledging anything.
    /// </summary>
    public void RememberLog()
    {
        if (!_walState.HasLog)
        {
            SaveWalState(_walState with { HasLog = true });
        }
    }

    /// <summary>
    /// Durably marks the log as corrupt, so that the next startup repairs it. Any thread may call it.
    /// </summary>
    public void RememberDamage() => SaveWalState(_walState with { IsDamaged = true, HasLog = true });

    /// <summary>
    /// Saves a human-readable reason for giving up the right to vote. Call it before <see cref="GiveUpVote"/>, so that
    /// the reason survives a crash between the two calls. The text is only informational.
    /// </summary>
    public void Explain(string reason)
    {
        lock (_saving)
        {
            using var file = _disk.Open(Combine(LossName), create: true);
            var bytes = Encoding.UTF8.GetBytes(reason);
            file.SetLength(0);
            file.Write(bytes.AsSpan(0, Math.Min(bytes.Length, LossBytesMax)), 0);
            file.Sync();
        }
    }

    /// <summary>Returns the text last saved by <see cref="Explain"/>; null if there is none.</summary>
    public string? ReadExplanation()
    {
        if (!_disk.Exists(Combine(LossName)))
        {
            return null;
        }

        using var file = _disk.Open(Combine(LossName), create: false);
        var bytes = new byte[Math.Min(file.Length, LossBytesMax)];
        var text = Encoding.UTF8.GetString(bytes, 0, file.Read(bytes, 0)).Trim('\0', ' ');
        return text.Length == 0 ? null : text;
    }

    /// <summary>Durably clears the flag that marks the log as corrupt.</summary>
    public void ForgetDamage() => SaveWalState(_walState with { IsDamaged = false });

    /// <summary>
    /// Replaces the corrupt log with the repaired log in <see cref="MendedWalPath"/>, which must be complete and
    /// durable. The corrupt log is kept in <see cref="DamagedWalPath"/>. Saving the <c>IsMended</c> flag is the commit
    /// point: if the process crashes after that, the next startup finishes moving the files
    /// (<see cref="FinishMending"/>).
    /// </summary>
    public void AdoptMendedLog()
    {
        _disk.CreateDirectory(DamagedWalPath);
        foreach (var name in _disk.List(DamagedWalPath))
        {
            _disk.Delete(System.IO.Path.Combine(DamagedWalPath, name));
        }

        _disk.SyncDirectory(Path);
        SaveWalState(_walState with { IsMended = true });
        FinishMending();
    }

    /// <summary>
    /// Moves the repaired log's files into place if <see cref="AdoptMendedLog"/> has saved the <c>IsMended</c> flag;
    /// otherwise does nothing. It also completes a move that a crash interrupted.
    /// </summary>
    public void FinishMending()
    {
        if (!_walState.IsMended)
        {
            return;
        }

        // Sync the directories first, because an earlier process may have been killed after it moved a log segment but
        // before it synced the move.
        _disk.SyncDirectory(DamagedWalPath);
        _disk.SyncDirectory(WalPath);
        _disk.SyncDirectory(MendedWalPath);

        // After an interrupted move, the log's directory may hold both old and repaired segments. Repaired segments are
        // moved in ascending order, and the old segment with the same number is moved away first. So a segment in the
        // log's directory is old if a repaired segment with its number has yet to be moved, or if its number is higher
        // than those of all repaired segments that have yet to be moved.
        var mended = _disk.List(MendedWalPath).Where(IsSegment).ToArray();
        foreach (var name in _disk.List(WalPath).Where(IsSegment))
        {
            if (mended.Length > 0 && string.CompareOrdinal(name, mended[^1]) > 0)
            {
                SetAside(name);
            }
        }

        foreach (var name in mended)
        {
            if (_disk.Exists(System.IO.Path.Combine(WalPath, name)))
            {
                SetAside(name);
            }

            _disk.Rename(System.IO.Path.Combine(MendedWalPath, name), System.IO.Path.Combine(WalPath, name));
            _disk.SyncDirectory(WalPath);
            _disk.SyncDirectory(MendedWalPath);
        }

        SaveWalState(_walState with { IsMended = false, IsDamaged = false, HasLog = true });
    }

    /// <summary>
    /// Marks the log as corrupt, then calls <see cref="GiveUpVote"/>. The mark survives restarts until
    /// <see cref="ForgetDamage"/> clears it.
    /// </summary>
    public void BeginRepair(ulong newIncarnation)
    {
        RememberDamage();
        GiveUpVote(newIncarnation);
    }

    public void Dispose() => _lock.Dispose();

    /// <exception cref="DataDirectoryException">The directory is in use; the message names the owner.</exception>
    public static IDisposable TakeLock(IDisk disk, string path)
    {
        disk.CreateDirectory(path);
        var lockPath = System.IO.Path.Combine(path, LockName);
        if (disk.TryLock(lockPath) is { } held)
        {
            return held;
        }

        using var file = disk.Open(lockPath, create: true);
        var note = new byte[OwnerNoteBytesMax];
        var owner = Encoding.UTF8.GetString(note, 0, file.Read(note, 0)).Trim();
        throw new DataDirectoryException(
            $"{path} is in use by another process ({(owner.Length > 0 ? owner : "unknown")}). "
            + "Stop it, or use another data directory.");
    }

    private void WriteOwnerNote(string ownerNote)
    {
        try
        {
            using var file = _disk.Open(Combine(LockName), create: true);
            var bytes = Encoding.UTF8.GetBytes(ownerNote.ReplaceLineEndings(" ") + "\n");
            file.SetLength(0);
            file.Write(bytes.AsSpan(0, Math.Min(bytes.Length, OwnerNoteBytesMax)), 0);
        }
        catch (IOException e) when (DiskErrors.IsFull(e))
        {
            // Ignore a full disk. The lock works even if the lock file does not name its owner, and the node can still
            // vote and serve reads.
        }
    }

    private void CreateIdentity(ulong clusterId, NodeId node, ulong newIncarnation)
    {
        var left = _disk.List(WalPath).Where(name => WalSegment.TryParseName(name, out _))
            .Concat(_disk.List(SnapshotPath).Where(name => name.EndsWith(".snap", StringComparison.Ordinal)))
            .FirstOrDefault();
        if (left is not null)
        {
            throw new DataDirectoryException(
                $"{Path}: the file '{IdentityName}' is missing beside {left}, so the data's owner is unknown. "
                + Remedy);
        }

        // Sync the directory first. A killed process may have left metadata files unsynced, and they must become
        // durable before the identity file does.
        _disk.SyncDirectory(Path);
        var identity = new NodeIdentity(clusterId, node, newIncarnation, MayVote: true, Peers: []);
        WriteIdentity(identity, default);
        Identity = identity;
        IsNew = true;
    }

    private static NodeIdentity ReadIdentity(IDisk disk, string path, out WalStateFlags state, out int version)
    {
        using var file = disk.Open(path, create: false);
        var length = file.Length;
        var bytes = new byte[Math.Min(length, IdentityFile.BytesMax + 1)];
        version = file.Read(bytes, 0) == length ? IdentityFile.VersionOf(bytes) : 0;
        CheckVersion(path, version, IdentityFile.VersionMax);
        return version > 0 && IdentityFile.TryRead(bytes, out var identity, out state)
            ? identity
            : throw new DataDirectoryException(
                $"{path}: the identity file is damaged ({length} bytes, checksum mismatch). {Remedy}");
    }

    private void ReadIdentity(ulong clusterId, NodeId node)
    {
        Identity = ReadIdentity(_disk, Combine(IdentityName), out _walState, out var version);
        _requiredVersion = version;
        if (Identity.ClusterId != clusterId || Identity.Node != node)
        {
            throw new DataDirectoryException(
                $"{Path}: expected cluster {clusterId:x}, node {node}; found cluster {Identity.ClusterId:x}, node "
                + $"{Identity.Node}. Each node needs its own data directory.");
        }
    }

    private static bool IsSegment(string name) => WalSegment.TryParseName(name, out _);

    private void SetAside(string name)
    {
        FileMoves.SetAside(_disk, System.IO.Path.Combine(WalPath, name), System.IO.Path.Combine(DamagedWalPath, name));
        _disk.SyncDirectory(DamagedWalPath);
        _disk.SyncDirectory(WalPath);
    }

    private void SaveWalState(WalStateFlags state)
    {
        lock (_saving)
        {
            if (state != _walState)
            {
                WriteIdentity(Identity, state);
                _walState = state;
            }
        }
    }

    private void WriteIdentity(NodeIdentity identity, WalStateFlags state, int? version = null)
    {
        using (var file = _disk.Open(Combine(TemporaryIdentityName), create: true))
        {
            var bytes = IdentityFile.Write(identity, state, version ?? _requiredVersion);
            file.SetLength(0);
            file.Write(bytes, 0);
            file.Sync();
        }

        _disk.Rename(Combine(TemporaryIdentityName), Combine(IdentityName));
        _disk.SyncDirectory(Path);
    }

    private string Combine(string name) => System.IO.Path.Combine(Path, name);
}
