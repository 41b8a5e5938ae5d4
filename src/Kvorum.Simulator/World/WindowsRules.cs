using Kvorum.Storage;

namespace Kvorum.Simulator;

/// <summary>
/// Wraps a disk to enforce the strictest Windows rules for open files, those of network shares and of NTFS before 2019.
/// An open file cannot be replaced. If an open file is deleted, its name remains until the file is closed, and cannot
/// be used meanwhile.
/// </summary>
/// <remarks>Each process has its own instance, because its files close when it ends.</remarks>
internal sealed class WindowsRules(IDisk disk) : IDisk
{
    private readonly List<OpenFile> _open = [];
    private readonly List<string> _deleted = [];

    public IDiskFile Open(string path, bool create)
    {
        Refuse(IsDeleted(path), "open", path);
        _open.Add(new OpenFile(this, disk.Open(path, create)));
        return _open[^1];
    }

    public bool Exists(string path) => disk.Exists(path);

    public IReadOnlyList<string> List(string directory) => disk.List(directory);

    public void CreateDirectory(string path) => disk.CreateDirectory(path);

    public void Rename(string from, string to)
    {
        Refuse(IsDeleted(from) || IsOpen(to), "rename", from);
        disk.Rename(from, to);
        _open.FindAll(file => file.Name == Plain(from)).ForEach(file => file.Name = Plain(to));
    }

    public void Delete(string path)
    {
        Refuse(IsDeleted(path), "delete", path);
        if (IsOpen(path))
        {
            _deleted.Add(Plain(path));
        }
        else
        {
            disk.Delete(path);
        }
    }

    public void SyncDirectory(string path) => disk.SyncDirectory(path);

    public IDisposable? TryLock(string path) => disk.TryLock(path);

    private static string Plain(string path) => path.Replace('\\', '/');

    private static void Refuse(bool isRefused, string call, string path)
    {
        if (isRefused)
        {
            throw new IOException($"{call} {path}: Access is denied (error 5).", Kernel32.AccessDenied);
        }
    }

    private bool IsOpen(string path) => _open.Exists(file => file.Name == Plain(path));

    private bool IsDeleted(string path) => _deleted.Contains(Plain(path));

    private void Close(OpenFile file)
    {
        try
        {
            var wasOpen = _open.Remove(file);
            if (!wasOpen || IsOpen(file.Name))
            {
                return;
            }

            if (_deleted.Remove(file.Name))
            {
                disk.Delete(file.Name);
            }
        }
        catch (IOException)
        {
            // Ignore the failed delete, because closing a file must not throw. The file remains on the disk.
        }
    }

    private sealed class OpenFile(WindowsRules rules, IDiskFile file) : IDiskFile
    {
        /// <summary>The file's current path, which changes when it is renamed.</summary>
        public string Name { get; set; } = Plain(file.Path);

        public string Path => file.Path;

        public long Length => file.Length;

        public int Read(Span<byte> buffer, long offset) => file.Read(buffer, offset);

        public void Write(ReadOnlySpan<byte> bytes, long offset) => file.Write(bytes, offset);

        public void SetLength(long length) => file.SetLength(length);

        public void Sync() => file.Sync();

        public void Dispose()
        {
            file.Dispose();
            rules.Close(this);
        }
    }
}
