using Kvorum.Storage;

namespace Kvorum.Server.Backup.Archive;

/// <summary>An archive in a directory, usually a network mount that all nodes share.</summary>
internal sealed class DirectoryStore(string root) : IArchiveStore
{
    private const string UnfinishedSuffix = ".unfinished";
    private const UnixFileMode SharedFolder = (UnixFileMode)0b111_111_000;

    private readonly FileDisk _disk = new();

    public IReadOnlyList<string> ListFolders(string folder, CancellationToken cancel) =>
        [.. Entries(folder).OfType<DirectoryInfo>().Select(entry => entry.Name)];

    public IReadOnlyList<(string Name, long Bytes)> ListFiles(string folder, CancellationToken cancel) =>
        [.. Entries(folder).OfType<FileInfo>().Where(file => file.Exists).Select(file => (file.Name, file.Length))];

    public bool Exists(string name, CancellationToken cancel) => File.Exists(At(name));

    /// <summary>
    /// Opens a file for reading. For an empty file, returns an empty stream without opening the file. This is because
    /// release 0.3 requests a backup by creating an empty file, which may be readable only by root.
    /// </summary>
    public Stream Open(string name, CancellationToken cancel) => Attempt<Stream>(() =>
        !Exists(name, cancel) ? throw new FileNotFoundException($"{name} is missing.")
        : new FileInfo(At(name)).Length == 0 ? new MemoryStream()
        : new FileStream(At(name), FileMode.Open, FileAccess.Read, FileShare.ReadWrite | FileShare.Delete));

    public void Put(string name, Stream content, CancellationToken cancel) => Attempt(() =>
    {
        var path = At(name);
        var folder = Path.GetDirectoryName(At(name)) ?? root;
        if (!Directory.Exists(folder))
        {
            RefuseFile();
            CreateFolder(folder);
        }

        var unfinished = $"{path}.{Guid.NewGuid():N}{UnfinishedSuffix}";
        try
        {
            Copy(content, unfinished, cancel);

            // Backup requests are world-readable, because the node may run as a different user than the requester.
            var forAll = name == BackupRequest.FileName ? UnixFileMode.GroupRead | UnixFileMode.OtherRead : 0;
            Grant(unfinished, forAll | (IsShared(folder) ? UnixFileMode.GroupRead | UnixFileMode.GroupWrite : 0));
            _disk.Rename(unfinished, path);
        }
        catch
        {
            File.Delete(unfinished);
            throw;
        }

        _disk.SyncDirectory(folder);
        return true;
    });

    public void Delete(string name, CancellationToken cancel) => Attempt(() =>
    {
        try
        {
            if (Exists(name, cancel))
            {
                File.Delete(At(name));
            }
        }
        catch (UnauthorizedAccessException e)
        {
            throw new DeleteRefusedException(e.Message);
        }

        // Delete parent folders that have become empty. As in an S3 bucket, a folder exists only while it holds a file.
        for (var end = name.LastIndexOf('/'); end > 0; end = name.LastIndexOf('/', end - 1))
        {
            if (!Directory.Exists(At(name[..end])) || Directory.EnumerateFileSystemEntries(At(name[..end])).Any())
            {
                break;
            }

            Directory.Delete(At(name[..end]));
        }

        return true;
    });

    public void RemoveUnfinished(string folder, DateTimeOffset before, CancellationToken cancel)
    {
        var files = Entries(folder).Where(file => file.Name.EndsWith(UnfinishedSuffix, StringComparison.Ordinal));
        foreach (var file in files.Where(file => file.LastWriteTimeUtc < before))
        {
            Delete($"{folder}/{file.Name}", cancel);
        }
    }

    public void Dispose()
    {
    }

    private static T Attempt<T>(Func<T> operation)
    {
        try
        {
            return operation();
        }
        catch (UnauthorizedAccessException e)
        {
            throw new IOException(e.Message, e);
        }
    }

    /// <summary>
    /// Whether a directory is deliberately shared with its group: it is group-writable, and either setgid or closed to
    /// others. Group write permission alone could be an accident of the umask.
    /// </summary>
    private static bool IsShared(string directory)
    {
        if (OperatingSystem.IsWindows())
        {
            return false;
        }

        var mode = File.GetUnixFileMode(directory);
        return mode.HasFlag(UnixFileMode.GroupWrite)
            && (mode.HasFlag(UnixFileMode.SetGroup) || !mode.HasFlag(UnixFileMode.OtherExecute));
    }

    /// <summary>
    /// Adds permission bits that the umask removed. Errors are ignored, because some file systems do not support file
    /// modes. If a needed permission is missing as a result, the followers' checks of the archive report it.
    /// </summary>
    private static void Grant(string path, UnixFileMode rights)
    {
        try
        {
            if (OperatingSystem.IsWindows() || rights == 0)
            {
                return;
            }

            var mode = File.GetUnixFileMode(path);
            if (!mode.HasFlag(rights))
            {
                File.SetUnixFileMode(path, mode | rights);
            }
        }
        catch (Exception e) when (e is UnauthorizedAccessException or IOException)
        {
        }
    }

    /// <summary>
    /// Creates a folder and its missing parents. They are private to the owner, unless the nearest existing parent is
    /// shared with a group.
    /// </summary>
    private void CreateFolder(string folder)
    {
        var missing = new Stack<string>();
        var parent = Path.TrimEndingDirectorySeparator(folder);
        for (; !Directory.Exists(parent) && Path.GetDirectoryName(parent) is { } above; parent = above)
        {
            missing.Push(parent);
        }

        if (OperatingSystem.IsWindows() || !IsShared(parent))
        {
            _disk.CreateDirectory(folder);
            return;
        }

        for (; missing.TryPop(out var next); parent = next)
        {
            Directory.CreateDirectory(next, SharedFolder);
            Grant(next, SharedFolder);
            _disk.SyncDirectory(parent);
        }
    }

    private void Copy(Stream content, string path, CancellationToken cancel)
    {
        using var file = _disk.Open(path, create: true);
        var buffer = new byte[Math.Clamp(content.Length, 1, 64 << 10)];
        content.Position = 0;
        for (var offset = 0L; content.Read(buffer) is > 0 and var count; offset += count)
        {
            cancel.ThrowIfCancellationRequested();
            file.Write(buffer.AsSpan(0, count), offset);
        }

        file.Sync();
    }

    private string At(string name) => Path.Combine(root, name.Replace('/', Path.DirectorySeparatorChar));

    private FileSystemInfo[] Entries(string folder) => Attempt<FileSystemInfo[]>(() =>
    {
        RefuseFile();
        try
        {
            return [.. new DirectoryInfo(At(folder)).GetFileSystemInfos().OrderBy(e => e.Name, StringComparer.Ordinal)];
        }
        catch (DirectoryNotFoundException)
        {
            return [];
        }
    });

    private void RefuseFile()
    {
        for (var path = root; path is not null && !Directory.Exists(path); path = Path.GetDirectoryName(path))
        {
            if (File.Exists(path))
            {
                throw new IOException($"{path} {ArchiveFindings.IsFile}.");
            }
        }
    }
}
