using Kvorum.Raft;

namespace Kvorum.Storage;

/// <summary>
/// Gives read-only access to a snapshot file that may be corrupt. Unlike <see cref="SnapshotStore"/>, it changes
/// nothing on disk.
/// </summary>
/// <param name="LastIncluded">The snapshot's last entry, according to the file name.</param>
public sealed record StoredSnapshot(string Path, GroupId Group, EntryId LastIncluded)
{
    /// <summary>
    /// Lists the snapshot files, including one that was set aside as corrupt, since its read error may have been
    /// transient.
    /// </summary>
    public static IReadOnlyList<StoredSnapshot> List(IDisk disk, string directory, GroupId group)
    {
        var found = new List<StoredSnapshot>();
        foreach (var name in disk.List(directory))
        {
            var original = name.Replace(SnapshotStore.CorruptSuffix, "", StringComparison.Ordinal);
            if (SnapshotFormat.TryParseName(original, group, out var id))
            {
                found.Add(new StoredSnapshot(System.IO.Path.Combine(directory, name), group, id));
            }
        }

        return found;
    }

    /// <summary>Verifies the whole file, and opens its body.</summary>
    /// <exception cref="SnapshotCorruptException">The file is corrupt.</exception>
    public SnapshotReader OpenBody(IDisk disk, out Membership membership)
    {
        using var check = new SnapshotReader(disk.Open(Path, create: false), Group, expected: null);
        check.ReadToEnd();
        membership = check.Found is { } found && found.LastIncluded == LastIncluded
            ? found.Membership
            : throw new SnapshotCorruptException(Path, 0, "the name and the content are of different snapshots");
        return new SnapshotReader(disk.Open(Path, create: false), Group, check.Found);
    }
}
