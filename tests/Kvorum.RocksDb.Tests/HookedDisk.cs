using Kvorum.Storage;

namespace Kvorum.RocksDb.Tests;

/// <summary>The real disk, which first tells a hook of each step that changes it. The hook may throw.</summary>
internal sealed class HookedDisk(Action<string> before) : IDisk
{
    private readonly FileDisk _disk = new();

    public static void FailIf(bool isFull)
    {
        if (isFull)
        {
            throw new IOException("No space left on device.", DiskErrors.NoSpace);
        }
    }

    public IDiskFile Open(string path, bool create) => new HookedFile(_disk.Open(path, create), before);

    public bool Exists(string path) => _disk.Exists(path);

    public IReadOnlyList<string> List(string directory) => _disk.List(directory);

    public void CreateDirectory(string path) => Before($"create {path}").CreateDirectory(path);

    public void Rename(string from, string to) => Before($"rename {from}").Rename(from, to);

    public void Delete(string path) => Before($"delete {path}").Delete(path);

    public void SyncDirectory(string path) => Before($"sync {path}").SyncDirectory(path);

    public IDisposable? TryLock(string path) => _disk.TryLock(path);

    private FileDisk Before(string step)
    {
        before(step);
        return _disk;
    }

    private sealed class HookedFile(IDiskFile file, Action<string> before) : IDiskFile
    {
        public string Path => file.Path;

        public long Length => file.Length;

        public int Read(Span<byte> buffer, long offset) => file.Read(buffer, offset);

        public void Write(ReadOnlySpan<byte> bytes, long offset)
        {
            before($"write {Path}");
            file.Write(bytes, offset);
        }

        public void SetLength(long length) => file.SetLength(length);

        public void Sync() => file.Sync();

        public void Dispose() => file.Dispose();
    }
}
