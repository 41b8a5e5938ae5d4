using System.Globalization;
using Kvorum.Node;
using Kvorum.Server.Backup.Restore;
using Kvorum.Server.Cluster;
using Kvorum.Server.Documents;
using Kvorum.Server.Health;
using Kvorum.Server.Input;
using Kvorum.Server.Opening;
using Kvorum.Server.Peers;
using Kvorum.Server.Settings;
using Kvorum.Storage;

namespace Kvorum.Server.Hosting.Startup;

/// <summary>Moves aside or deletes a node's old data, in steps that can resume after a crash.</summary>
internal sealed class FormerFiles(ServerOptions options)
{
    private const string Staging = "replaced.tmp";
    private const string Obsolete = "obsolete.tmp";

    /// <summary>
    /// The names of the files and subdirectories that make up a node's data. Certificates, audit logs and backups are
    /// not included.
    /// </summary>
    private static readonly string[] Data =
    [
        MemberMetadata.FileName, "identity", "loss.txt", "flight.txt", "wal", "wal.mended", "wal.damaged", "snap",
        "engine", "new-cluster",
        ForcedCluster.DoneName, WalDirectory.IdFileName, DataPathCheck.MirrorFileName, AppliedFile.Name,
        IdentityMonitor.ReplacedFileName, SplitRecord.FileName, LostData.MarkerName, Divergence.FileName,
    ];

    private readonly FileDisk _disk = new();

    /// <summary>
    /// Whether <c>MoveAside</c> was interrupted. If so, it must be completed before the data directory is used.
    /// </summary>
    public bool IsBeingMoved => Directory.Exists(Path.Combine(options.DataPath, Staging));

    /// <summary>A deletion was interrupted, and must be finished before the directory is used.</summary>
    public bool IsBeingDeleted => Directory.Exists(Path.Combine(options.DataPath, Obsolete));

    /// <summary>Deletes only the files directly in a directory, which may be a mount point or a link.</summary>
    public static void Empty(string directory)
    {
        if (Directory.Exists(directory))
        {
            Array.ForEach(Directory.GetFiles(directory), File.Delete);
            new FileDisk().SyncDirectory(directory);
        }
    }

    /// <summary>
    /// Deletes the node's data once no cluster needs it. The write-ahead log must be inside the data directory.
    /// </summary>
    /// <exception cref="IOException">The node is running, or a file cannot be renamed or deleted.</exception>
    public void Delete()
    {
        using var held = Lock();
        var mountable = RestoreTarget.Subdirectories;
        Move(options.DataPath, Obsolete, [.. Data.Except(mountable), "member", DataPathCheck.EtcdRestoreFileName]);
        Array.ForEach(mountable, name => Empty(Path.Combine(options.DataPath, name)));
        Directory.Delete(Path.Combine(options.DataPath, Obsolete), recursive: true);
        _disk.SyncDirectory(options.DataPath);
    }

    /// <summary>Moves the data into a subdirectory before a restore. The operator deletes it later.</summary>
    /// <returns>The subdirectory.</returns>
    /// <exception cref="IOException">The node runs, or a file cannot be renamed.</exception>
    public string MoveAside()
    {
        var path = options.DataPath;
        using var held = Lock();
        var name = string.Create(CultureInfo.InvariantCulture, $"replaced-{DateTime.UtcNow:yyyyMMdd'T'HHmmss.fff}Z");
        Move(path, Staging, Data);
        if (options.WalPath is { } log && Directory.Exists(Path.Combine(log, "wal")))
        {
            Move(log, name, ["wal", WalDirectory.IdFileName]);
        }

        Directory.Move(Path.Combine(path, Staging), Path.Combine(path, name));
        _disk.SyncDirectory(path);
        return Path.Combine(path, name);
    }

    private IDisposable Lock() => _disk.TryLock(Path.Combine(options.DataPath, "lock"))
        ?? throw new IOException($"{UserInputText.Quote(options.DataPath)} is in use by another process.");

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
