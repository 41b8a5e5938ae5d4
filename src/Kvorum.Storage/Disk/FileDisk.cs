using Microsoft.Win32.SafeHandles;

namespace Kvorum.Storage;

/// <summary>The real file system.</summary>
public sealed class FileDisk : IDisk
{
    private readonly IDisk _disk = OperatingSystem.IsWindows() ? new WindowsNames(new SystemDisk()) : new SystemDisk();

    /// <summary>
    /// Makes an open file's content and attributes durable, unless it supports no sync, as a pipe does not. Unlike
    /// <c>FileStream.Flush(true)</c>, it reports a failure. Flush a buffered stream first.
    /// </summary>
    /// <param name="path">Names the file in an error.</param>
    /// <exception cref="IOException">The sync failed, and must not be retried.</exception>
    public static void Sync(SafeFileHandle file, string path) => SystemDisk.Sync(file, path);

    /// <summary>
    /// Makes the creation, renaming or deletion of a path durable, unless its directory denies or supports no sync.
    /// </summary>
    /// <exception cref="IOException">The sync failed, and must not be retried.</exception>
    public static void SyncName(string path) =>
        SystemDisk.SyncName(Path.TrimEndingDirectorySeparator(Path.GetFullPath(path)));

    public IDiskFile Open(string path, bool create) => _disk.Open(path, create);

    public bool Exists(string path) => _disk.Exists(path);

    public IReadOnlyList<string> List(string directory) => _disk.List(directory);

    public void CreateDirectory(string path) => _disk.CreateDirectory(path);

    public void Rename(string from, string to) => _disk.Rename(from, to);

    public void Delete(string path) => _disk.Delete(path);

    public void SyncDirectory(string path) => _disk.SyncDirectory(path);

    public IDisposable? TryLock(string path) => _disk.TryLock(path);
}
