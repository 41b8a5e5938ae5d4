using Kvorum.Storage;

namespace Kvorum.Node;

/// <summary>Hooks that inject disk faults into a node, for demonstrations. A production node has none.</summary>
internal sealed class NodeLab
{
    /// <summary>
    /// Called on the syncing thread before each file sync, and may block to simulate a slow disk. It returns null to
    /// let the sync proceed, or a reason to fail it, which stops the node.
    /// </summary>
    public required Func<string?> BeforeSync { get; init; }

    /// <summary>While it returns true, writes to the log and to snapshots fail with ENOSPC.</summary>
    public Func<bool>? IsDiskFull { get; init; }
}

/// <summary>A disk wrapper that injects the faults of a <see cref="NodeLab"/>.</summary>
internal sealed class LabDisk(IDisk disk, NodeLab lab) : IDisk
{
    public IDiskFile Open(string path, bool create) => new LabFile(disk.Open(path, create), lab);

    public bool Exists(string path) => disk.Exists(path);

    public IReadOnlyList<string> List(string directory) => disk.List(directory);

    public void CreateDirectory(string path) => disk.CreateDirectory(path);

    public void Rename(string from, string to) => disk.Rename(from, to);

    public void Delete(string path) => disk.Delete(path);

    public void SyncDirectory(string path) => disk.SyncDirectory(path);

    public IDisposable? TryLock(string path) => disk.TryLock(path);

    private sealed class LabFile(IDiskFile file, NodeLab lab) : IDiskFile
    {
        public string Path => file.Path;

        public long Length => file.Length;

        public int Read(Span<byte> buffer, long offset) => file.Read(buffer, offset);

        public void Write(ReadOnlySpan<byte> bytes, long offset)
        {
            if (lab.IsDiskFull?.Invoke() is true)
            {
                throw new IOException($"Cannot write {file.Path}: the lab simulates a full disk.", DiskErrors.NoSpace);
            }

            file.Write(bytes, offset);
        }

        public void SetLength(long length) => file.SetLength(length);

        public void Sync()
        {
            if (lab.BeforeSync() is { } reason)
            {
                throw new SyncFailedException($"Cannot sync {file.Path}: {reason}");
            }

            file.Sync();
        }

        public void Dispose() => file.Dispose();
    }
}
