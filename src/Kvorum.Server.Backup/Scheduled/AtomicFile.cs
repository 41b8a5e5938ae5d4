using Kvorum.Storage;

namespace Kvorum.Server.Backup.Scheduled;

/// <summary>
/// Writes a file atomically. The content goes to a locked temporary file in the same directory, which replaces the
/// target only once it is complete and synced.
/// </summary>
internal sealed class AtomicFile : IDisposable
{
    private const string TemporaryPrefix = ".kvorum-save-";

    private readonly IDisk _disk;
    private readonly string _path;
    private readonly string _directory;
    private readonly string _temporaryPath;

    /// <summary>A second handle, used only to sync, because <see cref="FileStream"/> can hide a failed sync.</summary>
    private readonly IDiskFile _file;

    /// <exception cref="IOException">The folder does not exist or cannot be written.</exception>
    public AtomicFile(string path, IDisk disk)
    {
        _disk = disk;
        _path = Path.GetFullPath(path);
        _directory = Path.GetDirectoryName(_path) ?? "/";
        if (Directory.Exists(_path) || !Directory.Exists(_directory))
        {
            throw new IOException(Directory.Exists(_path)
                ? $"{_path} is a directory; name a file in it."
                : $"the directory {_directory} does not exist.");
        }

        RemoveAbandoned(_directory);
        _temporaryPath = Path.Combine(_directory, $"{TemporaryPrefix}{Guid.NewGuid():N}.tmp");
        if (OperatingSystem.IsWindows())
        {
            // Create the file as owner-only, or it would inherit the directory's permissions.
            OwnerOnly.Open(_temporaryPath, FileMode.CreateNew, FileAccess.Write, FileShare.None).Dispose();
        }

        _file = _disk.Open(_temporaryPath, create: true);
        try
        {
            var share = OperatingSystem.IsWindows() ? FileShare.ReadWrite | FileShare.Delete : FileShare.None;
            Content = new FileStream(_temporaryPath, FileMode.Open, FileAccess.ReadWrite, share, bufferSize: 0);
            Content.SetLength(1); // RemoveAbandoned takes a non-zero length to mean that the file has been locked.
        }
        catch
        {
            Dispose();
            throw;
        }
    }

    public FileStream Content { get; }

    /// <summary>Syncs the temporary file and renames it to the target path, durably.</summary>
    /// <param name="verify">Runs after the sync; it throws to reject the file.</param>
    public void Publish(Action? verify = null)
    {
        _file.Sync();
        verify?.Invoke();
        _disk.Rename(_temporaryPath, _path);
        _disk.SyncDirectory(_directory);
    }

    public void Dispose()
    {
        Content?.Dispose(); // Null if the constructor failed.
        _file.Dispose();
        File.Delete(_temporaryPath);
    }

    /// <summary>
    /// Deletes the temporary files left in a directory by processes that were killed while saving. It deletes those of
    /// every target file, not only the current one, because a target's name often contains a date and is never saved to
    /// again.
    /// </summary>
    private static void RemoveAbandoned(string directory)
    {
        var options = new EnumerationOptions { AttributesToSkip = FileAttributes.ReparsePoint };
        foreach (var file in new DirectoryInfo(directory).EnumerateFiles($"{TemporaryPrefix}*.tmp", options))
        {
            try
            {
                if (file.Length > 0)
                {
                    file.Open(FileMode.Open, FileAccess.Write, FileShare.None).Dispose();
                    file.Delete();
                }
            }
            catch (Exception e) when (e is IOException or UnauthorizedAccessException)
            {
                // Skip the file: it is still being written, or belongs to another user.
            }
        }
    }
}
