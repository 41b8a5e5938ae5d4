using Kvorum.Node;
using Kvorum.Server.Documents;
using Kvorum.Server.Input;
using Kvorum.Server.Settings;
using Kvorum.Storage;

namespace Kvorum.Server.Backup.Restore;

/// <summary>
/// The data directory that a restore writes to. Disposing this object before <see cref="Complete"/> removes what the
/// restore created. The files are written directly into the directory, not into a temporary one that is then renamed,
/// because the directory may be a mount point and its parent may be read-only.
/// </summary>
/// <remarks>
/// The restore first creates and locks a marker file, and writes member.json last. If the marker exists but member.json
/// does not, a restore is running or was killed. A node refuses to start in such a directory, and the next restore
/// removes the leftover files.
/// </remarks>
internal sealed class RestoreTarget : IDisposable
{
    public const string MarkerName = "restore.incomplete";

    /// <summary>A node's subdirectories. Each may already exist as a mount point or a symbolic link.</summary>
    public static readonly string[] Subdirectories = ["wal", "snap", "engine"];

    private static readonly string[] OwnFiles = ["lock", "identity", "identity.tmp", MemberMetadata.FileName + ".tmp"];

    private readonly string _path;
    private readonly string _source;

    /// <summary>The directories that did not exist before the restore, innermost first.</summary>
    private readonly List<string> _created = [];
    private readonly FileStream? _marker;

    /// <summary>Whether an earlier restore was killed here. Its marker then stays until a restore succeeds.</summary>
    private readonly bool _wasInterrupted;
    private bool _isComplete;

    /// <param name="path">A full path.</param>
    /// <param name="source">The snapshot, which may be in the directory.</param>
    /// <param name="mayHoldOtherFiles">Whether to allow files that do not belong to a node.</param>
    /// <exception cref="IOException">The directory holds other files, is in use, or cannot be written.</exception>
    public RestoreTarget(string path, string source, bool mayHoldOtherFiles = false)
    {
        _path = Path.TrimEndingDirectorySeparator(path);
        _source = Path.GetFullPath(source);
        RequireVacant(mayHoldOtherFiles);
        _wasInterrupted = IsIncomplete(_path);
        _created.AddRange(Subdirectories.Select(At).Where(directory => !Path.Exists(directory)));
        for (var missing = _path; missing is not null && !Path.Exists(missing);)
        {
            _created.Add(missing);
            missing = Path.GetDirectoryName(missing);
        }

        try
        {
            if (!Directory.Exists(_path))
            {
                InitialDirectory.CreateDurably(_path);
            }

            _marker = new FileStream(At(MarkerName), FileMode.OpenOrCreate, FileAccess.Write, FileShare.None);
            if (!IsIncomplete(_path))
            {
                throw new IOException($"{_path} is in use by another process. Use another --data-dir.");
            }

            FileDisk.Sync(_marker.SafeFileHandle, _marker.Name);
            FileDisk.SyncName(_marker.Name);
            RemoveOwnFiles();
        }
        catch
        {
            Dispose();
            throw;
        }
    }

    /// <exception cref="IOException">A restore into the directory is still running, or was killed.</exception>
    public static void RefuseIncomplete(string path)
    {
        if (IsIncomplete(path))
        {
            throw new IOException(
                $"{UserInputText.Quote(path)} holds an incomplete restore or import. Wait for it to finish; if it was "
                + "killed, run it again, which removes its files first. To give it up, move them away.");
        }

        var marker = Path.Combine(path, MarkerName);
        if (File.Exists(marker))
        {
            File.Delete(marker); // The restore had finished, but was killed before removing the marker.
        }
    }

    /// <summary>
    /// Completes the restore by writing member.json. Call it with the directory locked and all other files durable.
    /// </summary>
    public void Complete(MemberMetadata metadata)
    {
        try
        {
            metadata.Save(_path);
            _isComplete = true;
        }
        catch (IOException)
        {
            File.Delete(At(MemberMetadata.FileName));
            throw;
        }
    }

    public void Dispose()
    {
        using var marker = _marker;
        try
        {
            // Remove the files only if member.json does not exist. If it exists, they belong to a node, which may have
            // started during this restore.
            var isOurs = marker is not null && IsIncomplete(_path);
            if (isOurs)
            {
                RemoveOwnFiles();
            }

            if (marker is not null && !(isOurs && _wasInterrupted))
            {
                ReleaseMarker(marker);
            }

            var unused = _created.Where(directory => isOurs || Path.GetDirectoryName(directory) != _path);
            foreach (var directory in _isComplete ? [] : unused.Where(Directory.Exists))
            {
                Directory.Delete(directory);
            }
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            // Ignore a failed clean-up, so that the caller reports the restore's original error. If a file could not be
            // removed, the marker file also remains.
        }
    }

    private static bool IsIncomplete(string path) =>
        File.Exists(Path.Combine(path, MarkerName)) && !File.Exists(Path.Combine(path, MemberMetadata.FileName));

    /// <summary>
    /// Lists a directory, ignoring entries that a new volume may have, such as lost+found and .snapshot.
    /// </summary>
    private static IEnumerable<string> EntriesOf(string directory) => Directory.Exists(directory)
        ? Directory.EnumerateFileSystemEntries(directory)
            .Where(entry => Path.GetFileName(entry) is not ("lost+found" or ['.', ..]))
        : [];

    private static bool IsSnapshotName(string name) =>
        name.EndsWith(".tmp", StringComparison.Ordinal) || name.StartsWith("0000", StringComparison.Ordinal);

    private string At(string name) => Path.Combine(_path, name);

    private string[] OwnPaths() =>
    [
        .. OwnFiles.Select(At),
        .. EntriesOf(At("snap")).Where(file => file != _source && IsSnapshotName(Path.GetFileName(file))),
    ];

    private void RequireVacant(bool mayHoldOtherFiles)
    {
        if (Path.GetDirectoryName(_source) == At("snap") && Path.GetExtension(_source) == ".snap")
        {
            throw new IOException(
                $"{_source}: a node would mistake this file for one of its own snapshots. Nothing was changed: move "
                + "the backup out of that directory.");
        }

        string[] directories = [.. Subdirectories.Select(At).Where(Directory.Exists)];
        string[] allowed = [_source, At(MarkerName), .. directories, .. IsIncomplete(_path) ? OwnPaths() : []];
        var top = EntriesOf(_path).Where(entry => !mayHoldOtherFiles || entry == At("identity"));
        if (top.Concat(directories.SelectMany(EntriesOf)).Except(allowed).FirstOrDefault() is { } entry)
        {
            var found = DataPathCheck.HoldsNode(_path) ? "the data of a node"
                : DataPathCheck.EtcdDatabaseIn(_path) is not null ? "the data of etcd"
                : UserInputText.Quote(Path.GetRelativePath(_path, entry));
            throw new IOException(
                $"{_path}: expected a new or empty directory, found {found} in it. Nothing was changed: use another "
                + "--data-dir, or move the files away.");
        }
    }

    private void RemoveOwnFiles() => Array.ForEach(OwnPaths(), File.Delete);

    /// <summary>Deletes the marker before unlocking it, except on Windows, which cannot delete an open file.</summary>
    private static void ReleaseMarker(FileStream marker)
    {
        if (OperatingSystem.IsWindows())
        {
            marker.Dispose();
        }

        File.Delete(marker.Name);
        marker.Dispose();
    }
}
