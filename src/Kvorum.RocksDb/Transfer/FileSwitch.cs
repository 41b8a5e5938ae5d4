using System.Text;
using Kvorum.Storage;

namespace Kvorum.RocksDb;

/// <summary>
/// Replaces the files of a closed database with those in a subdirectory, in steps that resume after a crash. The
/// directory itself stays, because it may be a mount point.
/// </summary>
/// <param name="path">The engine's directory.</param>
internal sealed class FileSwitch(IDisk disk, string path)
{
    /// <summary>
    /// The text of the marker file whose presence commits the replacement of the database files. The file has the same
    /// name as the <see cref="CorruptionMarker"/>, so that releases before 0.5 refuse to open a directory that may hold
    /// a mix of old and new files.
    /// </summary>
    private const string MarkerText =
        "its files were being replaced with the leader's. Start the node once with Kvorum 0.5 "
        + "or later, which finishes that.";

    public string Incoming { get; } = Path.Combine(path, "incoming");

    /// <summary>
    /// Whether the replacement of the database files has been committed but not finished. If so, the old database is no
    /// longer valid, and <see cref="Finish"/> must run before the directory is opened.
    /// </summary>
    public bool IsCommitted => disk.Exists(At(CorruptionMarker.Name)) && HasSwitchMarker();

    /// <summary>
    /// Writes the marker file into the incoming directory, so that <c>Commit</c> only has to rename it and needs no
    /// disk space. The received database must be closed.
    /// </summary>
    public void Prepare()
    {
        FileArchive.Save(disk, Path.Combine(Incoming, CorruptionMarker.Name), MarkerText);
        disk.SyncDirectory(Incoming);
    }

    public void Commit() => MoveUp([CorruptionMarker.Name]);

    /// <summary>
    /// Finishes replacing the database files if <c>Commit</c> has been called, possibly before a crash. Otherwise it
    /// does nothing.
    /// </summary>
    public void Finish()
    {
        if (!IsCommitted)
        {
            return;
        }

        // Create the incoming directory if it is missing: a tool that copied the data directory may have skipped it
        // because it was empty. Then sync it and its parent, because a killed process may not have synced its last
        // change.
        disk.CreateDirectory(Incoming);
        MoveUp([]);

        // Delete the old database's files first, because the new database uses the same file names. The new CURRENT
        // file is moved out of the incoming directory only afterwards, so if it is still there, the deletion may be
        // incomplete.
        if (disk.Exists(Path.Combine(Incoming, FileArchive.Current)))
        {
            foreach (var name in disk.List(path).Where(name => name != CorruptionMarker.Name))
            {
                disk.Delete(At(name));
            }

            disk.SyncDirectory(path);
            MoveUp([FileArchive.Current]);
        }

        MoveUp(disk.List(Incoming));
        disk.Delete(At(CorruptionMarker.Name));
        disk.SyncDirectory(path);
    }

    /// <summary>
    /// Returns the paths of the database's files. While a committed replacement is unfinished, it includes the files
    /// that are still in the incoming directory.
    /// </summary>
    public IEnumerable<string> Files() =>
        (IsCommitted ? disk.List(Incoming).Select(name => Path.Combine(Incoming, name)) : [])
        .Concat(disk.List(path).Select(At)).DistinctBy(Path.GetFileName);

    private string At(string name) => Path.Combine(path, name);

    private bool HasSwitchMarker()
    {
        using var file = disk.Open(At(CorruptionMarker.Name), create: false);
        var text = new byte[MarkerText.Length + 1];
        return Ascii.Equals(text.AsSpan(0, file.Read(text, 0)), MarkerText);
    }

    private void MoveUp(IReadOnlyList<string> names)
    {
        foreach (var name in names)
        {
            disk.Rename(Path.Combine(Incoming, name), At(name));
        }

        disk.SyncDirectory(path);
        disk.SyncDirectory(Incoming);
    }
}
