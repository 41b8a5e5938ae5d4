namespace Kvorum.Storage;

/// <summary>The real file system.</summary>
public sealed class FileDisk : IDisk
{
    private readonly IDisk _disk = OperatingSystem.IsWindows() ? new WindowsNames(new SystemDisk()) : new SystemDisk();

    public IDiskFile Open(string path, bool create) => _disk.Open(path, create);

    public bool Exists(string path) => _disk.Exists(path);

    public IReadOnlyList<string> List(string directory) => _disk.List(directory);

    public void CreateDirectory(string path) => _disk.CreateDirectory(path);

    public void Rename(string from, string to) => _disk.Rename(from, to);

    public void Delete(string path) => _disk.Delete(path);

    public void SyncDirectory(string path) => _disk.SyncDirectory(path);

    public IDisposable? TryLock(string path) => _disk.TryLock(path);
}
