using System.CommandLine;
using System.Text.Json.Nodes;
using Kvorum.Commands.Archive;
using Kvorum.Commands.Members;
using Kvorum.Commands.Serve;
using Kvorum.Server.Backup.Archive;
using Kvorum.Server.Backup.Replay;
using Kvorum.Server.Backup.Restore;

namespace Kvorum.Commands.Backup;

/// <summary>
/// 'kvorum snapshot restore' and 'kvorum import': create the data directory of a new cluster's node from a snapshot.
/// </summary>
internal sealed class RestoreRun
{
    /// <summary>
    /// The settings shown in the help, which identify the node and its cluster. The other settings of 'serve' are
    /// accepted but hidden.
    /// </summary>
    private static readonly string[] Shown =
    [
        "name", "data-dir", "listen-peer-urls", "initial-advertise-peer-urls", "initial-cluster",
        "initial-cluster-token",
    ];

    private readonly Argument<string> _file = SnapshotArgument.Create();

    private readonly Option<bool> _mayLackHash = SnapshotArgument.SkipHashCheck();

    private readonly Option<long?> _bump = Numbers.Option(
        "--bump-revision", 0, EtcdImportOptions.RevisionIncreaseMax);

    private readonly Option<bool> _markCompacted = new("--mark-compacted")
    {
        Description = "Discard history; watches from older revisions fail as compacted.",
    };

    private readonly Option<string?> _at = new("--at")
    {
        Description = $"The moment to restore from an archive: {PointInTime.Forms}. [default: latest]",
        HelpName = "TIME|REVISION",
    };

    private readonly Option<string?> _timeline = ArchiveOptions.TimelineOption();
    private readonly Option<string> _output = OutputFormat.Option();
    private readonly SettingOptions _settings;
    private readonly string _name;

    /// <summary>Whether this is 'snapshot restore', which reads archives and raises the revision by default.</summary>
    private readonly bool _isRestore;

    private RestoreRun(Command command, string name)
    {
        _name = name;
        _isRestore = command.Name == "restore";
        _bump.Description = "Add exactly N to the revision and discard history; 0 keeps revisions and history. "
            + $"[default: {(_isRestore ? "continue above every earlier revision, by the clock" : "0")}]";
        _bump.HelpName = "N";
        command.Add(_file);
        command.Add(_mayLackHash);
        command.Add(_bump);
        command.Add(_markCompacted);
        if (_isRestore)
        {
            _file.Description = $"{_file.Description?.TrimEnd('.')}; or an archive.";
            command.Add(_at);
            command.Add(_timeline);
        }

        command.Add(_output);
        _settings = new SettingOptions(
            command, setting => Shown.Contains(setting.Name) || (_isRestore && setting.Name == "archive-key-file"));
        command.SetAction((parsed, _) => Interruption.RunWithCleanupAsync(stop => Task.FromResult(Run(parsed, stop))));
    }

    /// <summary>
    /// Creates 'snapshot restore', which by default raises the revision, so that clients never see it go back.
    /// </summary>
    public static Command Restore() => Create("snapshot restore");

    /// <summary>Creates 'import', which by default keeps the snapshot's revisions and history.</summary>
    public static Command Import() => Create("import");

    /// <param name="name">The command's full name, such as "snapshot restore".</param>
    private static Command Create(string name)
    {
        var command = new Command(
            name.Split(' ')[^1],
            "Create a data directory from a Kvorum or etcd snapshot. Run it for each new node, with its 'serve' "
            + "settings, before starting any.");
        _ = new RestoreRun(command, $"kvorum {name}");
        return command;
    }

    private int Run(ParseResult parsed, CancellationToken stop)
    {
        var warnings = new List<string>();
        var settings = _settings.Read(parsed, warnings);
        warnings.ForEach(Console.Error.WriteLine);
        if (settings.Server.JoinUrls.Count > 0 || settings.Server.IsExistingCluster)
        {
            throw new UsageException(
                $"{_name}: expected a new cluster, found --join or --initial-cluster-state existing. A snapshot cannot "
                + "be restored into a running cluster.");
        }

        var bump = parsed.GetValue(_bump) ?? (_isRestore ? null : 0);
        var progress = new BackupProgress();
        using var export = Export(parsed, settings, stop);
        var import = new EtcdImportOptions
        {
            MayLackHash = parsed.GetValue(_mayLackHash),
            RevisionIncrease = bump ?? 0,
            IsCompacted = bump is not 0 || parsed.GetValue(_markCompacted),
            JumpsAtStart = bump is null,
            UsedRevision = bump is null ? export?.HighestRevision ?? 0 : 0,
            Progress = progress,
            Cancel = stop,
        };
        var file = export?.FilePath ?? SnapshotArgument.Read(parsed, _file);
        var (result, isOwned) = Import(settings, file, import, export, progress);

        // DataDir is never null after the settings have been read.
        Print(parsed.GetRequiredValue(_output), settings.DataDir!, result, export);
        if (!isOwned)
        {
            Console.Error.WriteLine(
                $"Warning: some files in {settings.DataDir} may belong to root. Give them to the node's user.");
        }

        if (import.MayLackHash || Directory.Exists(file))
        {
            Console.Error.WriteLine(
                "A database from etcd's data directory may lack the last writes unless etcd stopped cleanly, and "
                + "lacks all that a Kvorum node has taken there. Give every node the same copy: each member's file "
                + "differs.");
        }

        Console.Error.WriteLine(RevisionAdvice(result, bump, export));
        return ExitCode.Done;
    }

    private static string RevisionAdvice(EtcdImportResult result, long? bump, ArchiveExport? export) =>
        bump is null
            ? "When the cluster starts, it raises the revision above all earlier ones, by its leader's clock."
        : result.Revision < export?.HighestRevision
            ? $"Warning: revisions continue from {Text(result.Revision)}, but the archive shows them used up to "
                + $"{Text(export.HighestRevision)}. Unless clients never saw those, or other nodes of this restore "
                + "wrote them, restore again without --bump-revision."
        : $"Revisions continue from {Text(result.Revision)}. If clients may have seen later ones, use 'kvorum snapshot "
            + "restore' without --bump-revision.";

    /// <returns>Null unless the source is an archive.</returns>
    private ArchiveExport? Export(ParseResult parsed, ServeSettings settings, CancellationToken stop)
    {
        var source = parsed.GetRequiredValue(_file);
        var at = parsed.GetValue(_at);
        if (!_isRestore || (at is null && parsed.GetValue(_timeline) is null && !ArchiveSource.IsArchive(source)))
        {
            return null;
        }

        if (File.Exists(source) || source == "-")
        {
            throw new UsageException(
                $"{_name}: --at and --timeline need an archive, but a snapshot file holds only one moment.");
        }

        var moment = at is null ? new PointInTime() : PointInTime.Parse("--at", at, TimeProvider.System);
        using var archive = ArchiveSource.Open(
            source, ArchivingOptions.Of(settings.Server).KeyPath, parsed.GetValue(_timeline));
        var export = ArchiveSource.Attempt(
            () => ArchiveExport.Create(archive, moment, settings.ToServerOptions(), stop));
        var again = moment.Revision is null ? PointInTime.Text(export.Time) : $"{export.Revision}";
        var timeline = archive.TimelineName is null ? "" : $" --timeline {export.Timeline}";
        Console.Error.WriteLine(
            $"Restoring {PointInTime.Text(export.Revision, export.Time)} (time zone {TimeZoneInfo.Local.Id}) from "
            + "timeline "
            + $"{export.Timeline}{(export.HasOthers ? ", one of several" : "")}. Restore every other node with "
            + $"--at {again}{timeline}.");
        return export;
    }

    private (EtcdImportResult Result, bool IsOwned) Import(
        ServeSettings settings, string file, EtcdImportOptions import, ArchiveExport? export, BackupProgress progress)
    {
        try
        {
            using (progress.Show("restoring"))
            {
                // Clear the archive key. The user may have passed it without --archive, only to decrypt the archive
                // that is being restored.
                var options = settings.ToServerOptions().With<ArchivingOptions>(given => given with { KeyPath = null });
                var result = EtcdImport.Run(options, file, import, export?.Target);
                var isOwned = DirectoryOwner.TakeOverContents(options.DataPath);
                export?.DeleteFiles();
                return (result, isOwned);
            }
        }
        catch (OperationCanceledException)
        {
            throw new CommandFailedException(ExitCode.Failed, "Interrupted: nothing was restored.");
        }
        catch (OutOfMemoryException)
        {
            throw new CommandFailedException(
                ExitCode.Failed, $"{_name}: the snapshot does not fit into memory; nothing was restored.");
        }
        catch (ArgumentException e)
        {
            throw new UsageException($"{_name}: {e.Message}");
        }
        catch (Exception e) when (e is IOException or InvalidDataException or UnauthorizedAccessException)
        {
            throw new CommandFailedException(ExitCode.Failed, $"{_name}: {e.Message}");
        }
    }

    private static void Print(string format, string dataDir, EtcdImportResult result, ArchiveExport? export)
    {
        if (format == OutputFormat.Table)
        {
            Console.WriteLine(
                $"{dataDir}: revision {Text(result.Revision)}, keys: {Text(result.KeyCount)}, leases: "
                + $"{Text(result.LeaseCount)}. Start the node with 'kvorum serve' and the same settings.");
        }
        else
        {
            OutputFormat.Print(format, OutputFormat.Document(new JsonObject
            {
                ["data_dir"] = dataDir,
                ["revision"] = result.Revision,
                ["keys"] = result.KeyCount,
                ["leases"] = result.LeaseCount,
                ["detached_keys"] = result.DetachedKeys,
                ["users_left_out"] = 0,
                ["users"] = result.UserCount,
                ["roles"] = result.RoleCount,
                ["auth_enabled"] = result.IsAuthEnabled,
            }.WithOptional("archive", export is null ? null : new JsonObject
            {
                ["timeline"] = export.Timeline,
                ["revision"] = export.Revision,
                ["time"] = PointInTime.Text(export.Time),
            })));
        }

        if (result.DetachedKeys > 0)
        {
            Console.Error.WriteLine(
                $"Keys detached from missing leases: {Text(result.DetachedKeys)}.");
        }

        Console.Error.WriteLine(
            $"Users: {Text(result.UserCount)}, roles: {Text(result.RoleCount)}. As in the snapshot, authentication "
            + (result.IsAuthEnabled ? "is on; clients must log in again." : "is off; clients have full access."));
    }

    private static string Text(long count) => ChangeText.Number((ulong)count);
}
