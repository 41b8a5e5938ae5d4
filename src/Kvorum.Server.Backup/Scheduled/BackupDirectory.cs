using System.Globalization;
using Kvorum.Server.Backup.Snapshots;
using Kvorum.Server.Requests;
using Kvorum.Server.Settings;
using Kvorum.Storage;

namespace Kvorum.Server.Backup.Scheduled;

/// <param name="Time">The backup holds every write that was acknowledged before this time.</param>
internal sealed record BackupFile(string Name, DateTimeOffset Time, long Revision, long? SizeBytes = null);

/// <summary>
/// Manages one node's backup files, in a directory that other nodes may share. A file is renamed to its final name only
/// after it has been verified. The file names therefore show which backups succeeded, and the backup schedule needs no
/// other state. Every method blocks on disk I/O.
/// </summary>
internal sealed class BackupDirectory(ServerContext context, BackupSettings settings, IDisk disk)
{
    private const string TimeFormat = "yyyyMMdd'T'HHmmss'Z'";
    private const long SpaceCheckBytes = 1 << 20;

    private readonly string _prefix = $"{context.Options.Name}-{context.Status.ClusterId:x16}-";

    private BackupOwners Owners => new(settings.Directory, _prefix);

    private IEnumerable<string> Incarnations
    {
        get
        {
            var status = context.Status;
            return (status.Incarnations ?? []).Select(member => member.Incarnation).Prepend(status.Incarnation)
                .Where(incarnation => incarnation != 0).Distinct().Select(incarnation => $"{incarnation:x16}");
        }
    }

    /// <summary>
    /// Lists this node's backups, newest first. They are ordered by revision, because the clock may have been wrong.
    /// </summary>
    public IEnumerable<BackupFile> List() => !Directory.Exists(settings.Directory)
        ? []
        : Directory.EnumerateFiles(settings.Directory, $"{_prefix}*.db").Select(Parse).OfType<BackupFile>()
            .Where(file => IsOwn(file.Name)).OrderByDescending(file => (file.Revision, file.Time));

    /// <param name="onProgress">Called often; it throws to abandon the backup.</param>
    public BackupFile Save(SnapshotFile snapshot, DateTimeOffset time, Action onProgress)
    {
        if (!Directory.Exists(settings.Directory))
        {
            // Only if missing, so that an existing directory keeps its permissions.
            disk.CreateDirectory(settings.Directory);
        }

        // If another cluster's backup already has this file name, use an earlier time in the name. The name stays
        // accurate: it only promises that the backup holds all writes before that time.
        var backup = FileOf(time, snapshot.Revision);
        while (!IsOwn(backup.Name))
        {
            backup = FileOf(backup.Time.AddSeconds(-1), snapshot.Revision);
        }

        Owners.Save(backup.Name, Incarnations);
        var members = context.Members.Listed();
        foreach (var marker in ServerIdentity.SettingsMarkers(context.Options, context.Status.ClusterId, members))
        {
            Owners.Mark(marker);
        }

        using var file = new AtomicFile(Path.Combine(settings.Directory, backup.Name), disk);
        var nextCheck = 0L;
        snapshot.WriteTo(file.Content, () =>
        {
            onProgress();
            if (file.Content.Position >= nextCheck)
            {
                ProtectDataDisk(snapshot.Bytes - file.Content.Position);
                nextCheck = file.Content.Position + SpaceCheckBytes;
            }
        });
        backup = backup with { SizeBytes = file.Content.Position };
        file.Publish(verify: () => SnapshotContent.Verify(file.Content, backup.Name, onProgress));
        return backup;
    }

    /// <summary>
    /// Deletes old backups beyond the configured number. Backups with a higher revision than the one just taken
    /// (<c>newest</c>) are never deleted. They hold data that this node has lost, for example because its disk was
    /// wiped.
    /// </summary>
    public void Prune(BackupFile newest, Action onProgress, Action<string> onDeleted)
    {
        var older = List().Where(file => file.Name != newest.Name && file.Revision <= newest.Revision);
        foreach (var file in older.Skip(settings.Kept - 1))
        {
            onProgress();
            disk.Delete(Path.Combine(settings.Directory, file.Name));
            onDeleted(file.Name);
        }

        BackupOwners.RenameOldRecords(settings.Directory);
        var unused = Owners.Backups()
            .Where(name => !File.Exists(Path.Combine(settings.Directory, name)) && IsOwn(name));
        foreach (var name in unused)
        {
            onProgress();
            Owners.Delete(name);
        }
    }

    private static long? SizeOf(string path) => new FileInfo(path) is { Exists: true } file ? file.Length : null;

    /// <summary>
    /// Whether this cluster wrote the backup. A backup without an owner record (from release 0.3 or earlier) is assumed
    /// to be this cluster's.
    /// </summary>
    private bool IsOwn(string name) => Owners.Of(name) is not { } owners || owners.Intersect(Incarnations).Any();

    /// <summary>
    /// Throws if the backup would use space that the data disk needs for the log and the next Raft snapshot or engine
    /// compaction.
    /// </summary>
    private void ProtectDataDisk(long remainingBytes)
    {
        var options = context.Options;
        var data = DiskSpace.Of(options.DataPath);
        var backups = DiskSpace.Of(settings.Directory);
        var free = backups.FreeBytes;

        // Guess from the sizes whether both directories share a disk. Volumes of one storage pool have different device
        // ids, but report the same size or the same free space.
        var isShared = free == data.FreeBytes || backups.TotalBytes == data.TotalBytes;
        var reserved =
            (Int128)options.Node.SnapshotLogBytes + (2 * (options.Node.WalSegmentBytes + context.Status.EngineBytes));
        if (isShared && free - remainingBytes < reserved)
        {
            throw new IOException(
                $"{settings.Directory} appears to share the data disk: expected {remainingBytes} free bytes for the "
                + $"backup and {reserved} for the node, found {free}.");
        }
    }

    private BackupFile FileOf(DateTimeOffset time, long revision) =>
        new($"{_prefix}{time.ToString(TimeFormat, CultureInfo.InvariantCulture)}-r{revision}.db", time, revision);

    private BackupFile? Parse(string path) =>
        Path.GetFileNameWithoutExtension(path)[_prefix.Length..].Split("-r") is [var timeText, var revisionText]
        && DateTimeOffset.TryParseExact(
            timeText, TimeFormat, CultureInfo.InvariantCulture, DateTimeStyles.AssumeUniversal, out var time)
        && long.TryParse(revisionText, NumberStyles.None, CultureInfo.InvariantCulture, out var revision)
            ? new BackupFile(Path.GetFileName(path), time, revision, SizeOf(path))
            : null;
}
