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
    /// The text of the marker file that commits a switch. The file has the name of the <see cref="CorruptionMarker"/>,
    /// so that earlier releases refuse to open a mix of old and new files.
    /// </summary>
    private const string MarkerText =
        "its files were being replaced with the leader's. Start the node once with Kvorum 0.5 "
        + "or later, which finishes that.";

    public string Incoming { get; } = Path.Combine(path, "incoming");

    /// <summary>
    /// Whether the old state has been abandoned, so that <see cref="Finish"/> must run before the directory is opened.
    /// </summary>
    public bool IsCommitted => disk.Exists(At(CorruptionMarker.Name)) && HasSwitchMarker();

    /// <summary>
    /// Writes the marker file into the incoming directory, so that committing the switch is only a rename and needs no
    /// disk space. The received database must be closed.
    /// </summary>
    public void Prepare()
    {
        FileArchive.Save(disk, Path.Combine(Incoming, CorruptionMarker.Name), MarkerText);
        disk.SyncDirectory(Incoming);
    }

    public void Commit() => MoveUp([CorruptionMarker.Name]);

    /// <summary>Completes a committed switch, and otherwise does nothing.</summary>
    public void Finish()
    {
        if (!IsCommitted)
        {
            return;
        }

        // Recreate the incoming directory, which a copied data directory may lack if it was empty. Then sync both
        // directories, since a killed process may have left its last step unsynced.
        disk.CreateDirectory(Incoming);
        MoveUp([]);

        // Both databases use the same file names, so delete the old files first. CURRENT moves only after that, so its
        // location shows whether this step is done.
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

    /// <summary>The paths of the files that hold the state, even in the middle of a switch.</summary>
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
