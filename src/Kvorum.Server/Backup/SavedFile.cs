using Kvorum.Storage;

namespace Kvorum.Server;

/// <summary>
/// A file that appears under its name when it is whole and on the disk, or not at all. Until then it is a locked
/// temporary file in the same folder, and an older file of that name stays as it is.
/// </summary>
internal sealed class SavedFile : IDisposable
{
    private const string TemporaryPrefix = ".kvorum-save-";

    private readonly IDisk _disk;
    private readonly string _path;
    private readonly string _directory;
    private readonly string _temporaryPath;

    /// <summary>For the sync alone, whose failure <see cref="FileStream"/> can hide.</summary>
    private readonly IDiskFile _file;

    /// <exception cref="IOException">The folder does not exist or cannot be written.</exception>
    public SavedFile(string path, IDisk disk)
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
            // It would inherit the folder's permissions.
            OwnerOnly.Open(_temporaryPath, FileMode.CreateNew, FileAccess.Write, FileShare.None).Dispose();
        }

        _file = _disk.Open(_temporaryPath, create: true);
        try
        {
            var share = OperatingSystem.IsWindows() ? FileShare.ReadWrite | FileShare.Delete : FileShare.None;
            Content = new FileStream(_temporaryPath, FileMode.Open, FileAccess.ReadWrite, share, bufferSize: 0);
            Content.SetLength(1); // Tells other saves that the lock was taken.
        }
        catch
        {
            Dispose();
            throw;
        }
    }

    public FileStream Content { get; }

    /// <summary>Makes the file durable and gives it its name.</summary>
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

    /// <summary>Removes the files of saves that were killed, whatever their targets: those often hold a date.</summary>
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
                // Its save still runs, or it is another user's.
            }
        }
    }
}
