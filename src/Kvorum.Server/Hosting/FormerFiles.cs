using System.Globalization;
using Kvorum.Storage;

namespace Kvorum.Server;

/// <summary>Moves a node's data out of a restore's way, into a subdirectory that the operator deletes.</summary>
internal sealed class FormerFiles(ServerOptions options)
{
    private const string Staging = "replaced.tmp";

    /// <summary>Certificates, audit logs and backups stay.</summary>
    private static readonly string[] Data =
    [
        MemberNote.FileName, "identity", "loss.txt", "flight.txt", "wal", "wal.mended", "wal.damaged", "snap", "engine",
        "new-cluster", "force-new-cluster.done", WalDirectory.NoteName, Mirror.MirrorClaim.FileName,
    ];

    private readonly FileDisk _disk = new();

    /// <summary>A move was interrupted, and must be finished before the directory is used.</summary>
    public bool IsBeingMoved => Directory.Exists(Path.Combine(options.DataPath, Staging));

    /// <returns>The subdirectory.</returns>
    /// <exception cref="IOException">The node runs, or a file cannot be renamed.</exception>
    public string MoveAside()
    {
        var path = options.DataPath;
        using var held = _disk.TryLock(Path.Combine(path, "lock"))
            ?? throw new IOException($"{TypedText.Quote(path)} is in use by another process.");
        var name = string.Create(CultureInfo.InvariantCulture, $"replaced-{DateTime.UtcNow:yyyyMMdd'T'HHmmss.fff}Z");
        Move(path, Staging, Data);
        if (options.WalPath is { } log && Directory.Exists(Path.Combine(log, "wal")))
        {
            Move(log, name, ["wal", WalDirectory.NoteName]);
        }

        Directory.Move(Path.Combine(path, Staging), Path.Combine(path, name));
        _disk.SyncDirectory(path);
        return Path.Combine(path, name);
    }

    private void Move(string directory, string subdirectory, string[] names)
    {
        var target = Path.Combine(directory, subdirectory);
        _disk.CreateDirectory(target);
        foreach (var entry in new DirectoryInfo(directory).GetFileSystemInfos().Where(one => names.Contains(one.Name)))
        {
            Directory.Move(entry.FullName, Path.Combine(target, entry.Name)); // Renames files and links, too.
        }

        _disk.SyncDirectory(target);
        _disk.SyncDirectory(directory);
    }
}
