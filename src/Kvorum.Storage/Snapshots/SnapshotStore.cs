using System.Globalization;

using Kvorum.Raft;

namespace Kvorum.Storage;

/// <summary>
/// Stores one Raft group's snapshots on disk. Each is written to a temporary file, synced and renamed, and then the
/// directory is synced.
/// </summary>
/// <remarks>
/// One thread may create snapshots, one may receive them, and any thread may read. A failed sync
/// (<see cref="SyncFailedException"/>) must stop the node. Any other failed write leaves the older snapshot valid.
/// </remarks>
public sealed class SnapshotStore
{
    internal const string CorruptSuffix = ".corrupt";

    private readonly Lock _gate = new();
    private readonly string _directory;
    private readonly string _writingPath;
    private readonly SnapshotReception _reception;
    private readonly List<string> _damaged = [];
    // The snapshots that this process has verified or written, oldest first.
    private SnapshotDescriptor[] _published = [];
    private bool _isWriting;

    /// <summary>
    /// The current snapshot that consists of the storage engine's files, if there is one. <c>Sent</c> is the descriptor
    /// sent to peers. <c>Stored</c> describes the empty placeholder snapshot that is kept on disk. <c>File</c> is the
    /// open, unlinked file that holds the data.
    /// </summary>
    private (SnapshotDescriptor Sent, SnapshotDescriptor Stored, IDiskFile File)? _files;

    /// <summary>Opens the directory and verifies the snapshots, newest first, until it finds an intact one.</summary>
    /// <exception cref="IOException">
    /// The disk failed. A corrupt snapshot does not throw, but is reported in <see cref="Damaged"/>.
    /// </exception>
    public SnapshotStore(IDisk disk, string directory, GroupId group)
    {
        Disk = disk;
        Group = group;
        _directory = directory;
        var prefix = group.Value.ToString("x8", CultureInfo.InvariantCulture);
        _writingPath = PathOf(prefix + ".writing.tmp");
        disk.CreateDirectory(directory);
        disk.Delete(_writingPath);
        disk.SyncDirectory(directory); // A process may have been killed between a rename and its sync.

        FindNewest();
        _reception = new SnapshotReception(disk, PathOf(prefix + ".received"), group);
    }

    /// <summary>The newest intact snapshot; null if there is none.</summary>
    public SnapshotDescriptor? Newest
    {
        get
        {
            lock (_gate)
            {
                var newest = _published.Length > 0 ? _published[^1] : null;
                return _files is { } files && files.Stored == newest ? files.Sent : newest;
            }
        }
    }

    /// <summary>
    /// One error message for each corrupt snapshot file found at startup. Only the last corrupt file found is kept,
    /// renamed with the suffix ".corrupt".
    /// </summary>
    public IReadOnlyList<string> Damaged => _damaged;

    internal IDisk Disk { get; }

    internal GroupId Group { get; }

    /// <summary>
    /// Begins a snapshot of this replica's own state, and returns the writer for its body. Only one snapshot can be
    /// written at a time.
    /// </summary>
    /// <param name="isCompressed">
    /// Whether to compress the body. Only builds that support cluster version 5 can read such a file.
    /// </param>
    public SnapshotWriter Create(EntryId lastIncluded, Membership membership, bool isCompressed = false) =>
        Begin(lastIncluded, membership, isCompressed ? BodyFormat.Compressed : BodyFormat.Plain);

    /// <summary>
    /// Begins a snapshot that holds the files of a storage engine, which must be durable up to
    /// <paramref name="lastIncluded"/>. It can be sent to peers until a newer snapshot replaces it or
    /// <see cref="DropFiles"/> is called. After a restart, only a placeholder snapshot without a body remains.
    /// </summary>
    public SnapshotWriter CreateForFiles(EntryId lastIncluded, Membership membership) =>
        Begin(lastIncluded, membership, BodyFormat.Files);

    /// <summary>Whether the snapshot came from <see cref="CreateForFiles"/>, and can still be sent.</summary>
    public bool HoldsFiles(SnapshotDescriptor? snapshot) => FileOf(snapshot) is not null;

    /// <summary>
    /// Discards the snapshot that consists of the storage engine's files, which frees its disk space. Call it on the
    /// thread that creates snapshots, which is the only thread that reads that snapshot.
    /// </summary>
    public void DropFiles()
    {
        lock (_gate)
        {
            _files?.File.Dispose();
            _files = null;
        }
    }

    /// <summary>Opens a stored snapshot's body; every chunk's checksum is verified as it is read.</summary>
    /// <exception cref="SnapshotCorruptException">A checksum does not match.</exception>
    public SnapshotReader OpenBody(SnapshotDescriptor snapshot) =>
        new(Disk.Open(PathOf(snapshot), create: false), Group, snapshot);

    /// <summary>
    /// Reads raw bytes of a snapshot file for a transfer, and verifies their checksums. Returns an empty array if the
    /// snapshot was deleted. Any thread may call it.
    /// </summary>
    /// <exception cref="SnapshotCorruptException">
    /// The snapshot is corrupt. The caller should pass it to <see cref="SetAside(SnapshotDescriptor)"/>, or to
    /// <see cref="Withdraw"/> if it is only unreadable.
    /// </exception>
    public byte[] ReadRaw(SnapshotDescriptor snapshot, ulong offset, int bytesMax)
    {
        var unnamed = FileOf(snapshot);
        if ((unnamed is null && !IsPublished(snapshot)) || offset >= snapshot.Length)
        {
            return [];
        }

        var count = (int)Math.Min((ulong)bytesMax, snapshot.Length - offset);
        if (unnamed is not null)
        {
            return SnapshotRange.Read(unnamed, Group, snapshot, (long)offset, count);
        }

        try
        {
            using var file = Disk.Open(PathOf(snapshot), create: false);
            return SnapshotRange.Read(file, Group, snapshot, (long)offset, count);
        }
        catch (IOException) when (!IsPublished(snapshot))
        {
            return []; // The snapshot was deleted concurrently.
        }
    }

    /// <summary>
    /// Returns the number of bytes already stored for this snapshot, which is the offset at which its transfer resumes.
    /// </summary>
    public ulong ReceivedLength(SnapshotDescriptor snapshot) =>
        IsPublished(snapshot) ? snapshot.Length : _reception.LengthOf(snapshot);

    /// <summary>
    /// Stores raw bytes of an incoming snapshot at <paramref name="offset"/>. If the descriptor differs from that of
    /// the previous call, the earlier transfer is discarded.
    /// </summary>
    /// <returns>The offset of the first byte that is not stored yet.</returns>
    public ulong Receive(SnapshotDescriptor snapshot, ulong offset, ReadOnlySpan<byte> data) =>
        IsPublished(snapshot) ? snapshot.Length : _reception.Add(snapshot, offset, data);

    /// <summary>
    /// Verifies a fully received snapshot, and durably adds it to the store. If the snapshot is corrupt, deletes it and
    /// returns false; the transfer must then start again.
    /// </summary>
    /// <exception cref="SyncFailedException">The data may not be on disk, so the node must stop.</exception>
    public bool TryPublishReceived(SnapshotDescriptor snapshot)
    {
        if (IsPublished(snapshot))
        {
            return true; // An earlier call already stored this snapshot, but its reply was lost.
        }

        if (!_reception.TryComplete(snapshot))
        {
            return false;
        }

        Publish(_reception.BytesPath, snapshot);
        _reception.Drop();
        return true;
    }

    /// <summary>
    /// Whether the incoming snapshot is known to contain the storage engine's database files instead of rows. Such a
    /// snapshot is never added to this store's available snapshots.
    /// </summary>
    public bool IsReceivingFiles(SnapshotDescriptor snapshot) => _reception.HoldsFiles(snapshot);

    /// <summary>Opens the body of a completely received snapshot; it is verified as it is read.</summary>
    /// <exception cref="SnapshotCorruptException">A checksum does not match.</exception>
    public SnapshotReader OpenReceived(SnapshotDescriptor snapshot) =>
        new(Disk.Open(_reception.BytesPath, create: false), Group, snapshot);

    /// <summary>
    /// Writes an empty placeholder snapshot, as a durable record that the storage engine has installed the files
    /// received from a peer. It may be called from any thread, after <see cref="DropReceived"/> and before the next
    /// transfer starts.
    /// </summary>
    public void PublishWithoutBody(EntryId lastIncluded, Membership membership) =>
        PublishWithoutBody(_reception.BytesPath, lastIncluded, membership);

    /// <summary>
    /// Removes a corrupt snapshot from the available snapshots, and renames its file so that it can be inspected later.
    /// </summary>
    public void SetAside(SnapshotDescriptor snapshot)
    {
        var hasName = !HoldsFiles(snapshot);
        Withdraw(snapshot);
        if (hasName)
        {
            SetAside(SnapshotFormat.NameOf(Group, snapshot.LastIncluded));
        }
    }

    /// <summary>
    /// Removes a snapshot from the available snapshots, but leaves its file until another snapshot replaces it. A
    /// restart before then verifies the file, and uses it if it is intact.
    /// </summary>
    public void Withdraw(SnapshotDescriptor snapshot)
    {
        if (HoldsFiles(snapshot))
        {
            DropFiles();
            return;
        }

        lock (_gate)
        {
            _published = [.. _published.Where(other => other != snapshot)];
        }
    }

    /// <summary>Deletes the partly or fully received snapshot.</summary>
    public void DropReceived() => _reception.Drop();

    /// <summary>Deletes all snapshots older than the newest, and the leftovers of writes and transfers.</summary>
    /// <param name="inUse">A snapshot that is being sent, and is therefore kept too.</param>
    public void DeleteOld(SnapshotDescriptor? inUse = null)
    {
        SnapshotDescriptor newest;
        EntryId? kept = null;
        lock (_gate)
        {
            if (_published.Length == 0)
            {
                return;
            }

            newest = _published[^1];
            if (_files is { } files && files.Sent == inUse)
            {
                inUse = files.Stored;
            }
            else if (_files?.Stored != newest)
            {
                DropFiles();
            }

            _published = [.. _published.Where(other => other == newest || other == inUse)];
            kept = _published.Length > 1 ? inUse?.LastIncluded : null;
            if (!_isWriting)
            {
                Disk.Delete(_writingPath);
            }
        }

        _reception.DropIfCovered(newest.LastIncluded.Index);
        foreach (var name in Disk.List(_directory))
        {
            if (SnapshotFormat.TryParseName(name, Group, out var id) && id != kept
                && id.Index < newest.LastIncluded.Index)
            {
                Disk.Delete(PathOf(name));
            }
        }

        Disk.SyncDirectory(_directory);
    }

    /// <summary>Publishes a synced file as a snapshot by renaming it durably.</summary>
    internal void Publish(string from, SnapshotDescriptor snapshot)
    {
        Disk.Rename(from, PathOf(snapshot));
        Disk.SyncDirectory(_directory);

        lock (_gate)
        {
            if (_files?.Sent.LastIncluded == snapshot.LastIncluded)
            {
                DropFiles();
            }

            // Replace any snapshot in the list that has the same last log entry. It had the same file name, so its file
            // was just overwritten, possibly with different bytes.
            _published =
            [
                .. _published.Where(other => other.LastIncluded != snapshot.LastIncluded)
                    .Append(snapshot).OrderBy(other => other.LastIncluded.Index),
            ];
        }
    }

    /// <summary>
    /// Makes a snapshot of the storage engine's files available for sending. The snapshot's file is unlinked and kept
    /// open, so that it is never found on disk by crash recovery or by an earlier release.
    /// </summary>
    internal void PublishFiles(string from, SnapshotDescriptor snapshot)
    {
        var file = Disk.Open(from, create: false);
        try
        {
            Disk.Delete(from);
            var stored = PublishWithoutBody(from, snapshot.LastIncluded, snapshot.Membership);
            lock (_gate)
            {
                DropFiles();
                _files = (snapshot, stored, file);
            }
        }
        catch
        {
            file.Dispose();
            throw;
        }
    }

    /// <summary>Records that the current writer has finished or failed, so that another may start.</summary>
    internal void Finished()
    {
        lock (_gate)
        {
            _isWriting = false;
        }
    }

    private SnapshotWriter Begin(EntryId lastIncluded, Membership membership, BodyFormat format)
    {
        lock (_gate)
        {
            if (_isWriting)
            {
                throw new InvalidOperationException($"Group {Group}: a snapshot is already being written.");
            }

            _isWriting = true;
        }

        try
        {
            return new SnapshotWriter(this, _writingPath, lastIncluded, membership, format);
        }
        catch
        {
            Finished();
            throw;
        }
    }

    private SnapshotDescriptor PublishWithoutBody(string temporary, EntryId lastIncluded, Membership membership)
    {
        var bytes = SnapshotFormat.WriteWithoutBody(Group, lastIncluded, membership);
        using (var file = Disk.Open(temporary, create: true))
        {
            file.Write(bytes, 0);
            file.Sync();
        }

        var snapshot = new SnapshotDescriptor(lastIncluded, membership, (ulong)bytes.Length, Crc32C.Of(bytes));
        Publish(temporary, snapshot);
        return snapshot;
    }

    private IDiskFile? FileOf(SnapshotDescriptor? snapshot)
    {
        lock (_gate)
        {
            return _files is { } files && files.Sent == snapshot ? files.File : null;
        }
    }

    private void FindNewest()
    {
        var candidates = Disk.List(_directory)
            .Where(name => SnapshotFormat.TryParseName(name, Group, out _))
            .OrderDescending(StringComparer.Ordinal); // Newest first, since names sort by log index.
        foreach (var name in candidates)
        {
            try
            {
                if (Verify(PathOf(name)) is { } snapshot && PathOf(snapshot) == PathOf(name))
                {
                    _published = [snapshot];
                    return;
                }

                _damaged.Add($"{PathOf(name)}: the name and the content are of different snapshots.");
            }
            catch (SnapshotCorruptException e)
            {
                _damaged.Add(e.Message);
            }

            SetAside(name);
        }
    }

    /// <summary>
    /// Renames a corrupt snapshot file so that it can be inspected later. Deletes any corrupt file that was kept
    /// earlier.
    /// </summary>
    private void SetAside(string name)
    {
        var prefix = name[..9];
        foreach (var other in Disk.List(_directory))
        {
            if (other.StartsWith(prefix, StringComparison.Ordinal)
                && other.EndsWith(CorruptSuffix, StringComparison.Ordinal))
            {
                Disk.Delete(PathOf(other));
            }
        }

        Disk.Rename(PathOf(name), PathOf(name + CorruptSuffix));
        Disk.SyncDirectory(_directory);
    }

    private SnapshotDescriptor? Verify(string path)
    {
        using var reader = new SnapshotReader(Disk.Open(path, create: false), Group, expected: null);
        reader.ReadToEnd();
        return reader.Found;
    }

    private bool IsPublished(SnapshotDescriptor snapshot)
    {
        lock (_gate)
        {
            return _published.Contains(snapshot);
        }
    }

    private string PathOf(SnapshotDescriptor snapshot) => PathOf(SnapshotFormat.NameOf(Group, snapshot.LastIncluded));

    private string PathOf(string name) => Path.Combine(_directory, name);
}

/// <summary>A snapshot whose bytes do not match their checksums.</summary>
public sealed class SnapshotCorruptException(string file, long offset, string what)
    : IOException($"{file}: corrupt at byte {offset}: {what}.")
{
    /// <summary>Whether the device failed to read the bytes, in which case the file may still be intact.</summary>
    public bool IsUnreadable { get; internal init; }
}
