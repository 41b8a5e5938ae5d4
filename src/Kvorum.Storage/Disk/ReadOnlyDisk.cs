namespace Kvorum.Storage;

/// <summary>The real file system, for a directory that must not change. It needs no permission to write.</summary>
public sealed class ReadOnlyDisk : IDisk
{
    private readonly SystemDisk _disk = new();

    public IDiskFile Open(string path, bool create) => create ? throw Misuse(path) : SystemDisk.OpenToRead(path);

    public bool Exists(string path) => _disk.Exists(path);

    public IReadOnlyList<string> List(string directory) => _disk.List(directory);

    public void CreateDirectory(string path) => throw Misuse(path);

    public void Rename(string from, string to) => throw Misuse(from);

    public void Delete(string path) => throw Misuse(path);

    public void SyncDirectory(string path) => throw Misuse(path);

    /// <summary>
    /// Takes a shared lock on an existing file. It excludes <see cref="FileDisk.TryLock"/>, but not other readers.
    /// </summary>
    public IDisposable? TryLock(string path) => SystemDisk.TryLockShared(path);

    private static InvalidOperationException Misuse(string path) => new($"{path}: this disk is read-only.");
}
