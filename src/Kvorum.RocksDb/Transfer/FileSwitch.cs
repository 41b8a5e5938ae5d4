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
    /// <summary>As a <see cref="DamageNote"/>, it keeps earlier releases from opening a mix of both states.</summary>
    private const string Note = "its files were being replaced with the leader's. Start the node once with Kvorum 0.5 "
        + "or later, which finishes that.";

    public string Incoming { get; } = Path.Combine(path, "incoming");

    /// <summary>The old state is given up, and the directory cannot be opened before <see cref="Finish"/>.</summary>
    public bool IsCommitted => disk.Exists(At(DamageNote.Name)) && HasNote();

    /// <summary>Writes all that the switch needs room for, once the new database is closed.</summary>
    public void Prepare()
    {
        FileArchive.Save(disk, Path.Combine(Incoming, DamageNote.Name), Note);
        disk.SyncDirectory(Incoming);
    }

    public void Commit() => MoveUp([DamageNote.Name]);

    /// <summary>Does nothing unless a switch is committed.</summary>
    public void Finish()
    {
        if (!IsCommitted)
        {
            return;
        }

        // A killed process may have left its last step unsynced, and a copy of its files may lack an empty directory.
        disk.CreateDirectory(Incoming);
        MoveUp([]);

        // Both databases use the same names. The old files go first, and the place of CURRENT tells whether they have.
        if (disk.Exists(Path.Combine(Incoming, FileArchive.Current)))
        {
            foreach (var name in disk.List(path).Where(name => name != DamageNote.Name))
            {
                disk.Delete(At(name));
            }

            disk.SyncDirectory(path);
            MoveUp([FileArchive.Current]);
        }

        MoveUp(disk.List(Incoming));
        disk.Delete(At(DamageNote.Name));
        disk.SyncDirectory(path);
    }

    /// <summary>The paths of the files that hold the state, also in the middle of a switch.</summary>
    public IEnumerable<string> Files() =>
        (IsCommitted ? disk.List(Incoming).Select(name => Path.Combine(Incoming, name)) : [])
        .Concat(disk.List(path).Select(At)).DistinctBy(Path.GetFileName);

    private string At(string name) => Path.Combine(path, name);

    private bool HasNote()
    {
        using var file = disk.Open(At(DamageNote.Name), create: false);
        var text = new byte[Note.Length + 1];
        return Ascii.Equals(text.AsSpan(0, file.Read(text, 0)), Note);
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
