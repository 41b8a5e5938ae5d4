using System.CommandLine;
using System.Globalization;
using System.Text.Json.Nodes;
using Kvorum.Client;
using Kvorum.Commands.Client;
using Kvorum.Server.Backup.Scheduled;
using Kvorum.Server.Backup.Snapshots;
using Kvorum.Server.Health;
using Kvorum.Server.Input;
using Kvorum.Storage;
using Spectre.Console;

namespace Kvorum.Commands.Backup;

/// <summary>'kvorum snapshot': saves, inspects, restores and salvages single-file backups of a cluster.</summary>
internal static class SnapshotCommand
{
    public static Command Create() => new(
        "snapshot", "Save, inspect, restore and salvage backups.")
    {
        Save(),
        Inspect(),
        RestoreRun.Restore(),
        SalvageCommand.Create(),
    };

    private static Command Save()
    {
        var file = new Argument<string>("FILE")
        {
            Description = "The output file, created atomically; '-' for stdout.",
        };
        var local = new Option<bool>("--local")
        {
            Description = "Rescue one node's own data without a quorum; it may lack writes.",
        };
        var output = OutputFormat.Option();
        var client = new ClientOptions();
        var command = new Command(
            "save", "Save a consistent copy of a running cluster's keys, leases and history.")
        {
            file, local, output,
        };
        client.AddTo(command);
        command.SetAction((parsed, _) => Interruption.RunWithCleanupAsync(async stop =>
        {
            var path = PathArgument.Read("FILE", parsed.GetRequiredValue(file));
            using var cluster = client.Open(parsed);
            var source = new Source(cluster, parsed.GetValue(local));
            try
            {
                var saving = path is "-" or "/dev/stdout"
                    ? SaveToStandardOutputAsync(source, stop)
                    : SaveToPathAsync(source, path, parsed.GetRequiredValue(output), stop);
                await saving.ConfigureAwait(false);
                return ExitCode.Done;
            }
            catch (OperationCanceledException) when (stop.IsCancellationRequested)
            {
                throw new CommandFailedException(ExitCode.Failed, "Interrupted: nothing was saved.");
            }
            catch (InvalidDataException e)
            {
                throw new CommandFailedException(ExitCode.Failed, e.Message);
            }
        }));
        return command;
    }

    private static async Task SaveToStandardOutputAsync(Source source, CancellationToken stop)
    {
        if (!Console.IsOutputRedirected)
        {
            throw new UsageException("FILE: expected stdout to be a file or a pipe for '-', found a terminal.");
        }

        ProtectStandardOutput();
        await SaveAsync(source, Console.OpenStandardOutput(), stop).ConfigureAwait(false);
        if (StandardStreams.IsOutputClosed)
        {
            throw BackupOutput.Failed("the reader of stdout closed the pipe before the end.");
        }

        try
        {
            using var output = OperatingSystem.IsLinux()
                ? new FileStream(Console.OpenStandardOutputHandle(), FileAccess.Write, bufferSize: 0)
                : null;
            if (output is { CanSeek: true }) // The shell has opened a file.
            {
                FileDisk.Sync(output.SafeFileHandle, "stdout");
            }
        }
        catch (IOException e)
        {
            throw BackupOutput.Failed(e.Message);
        }
    }

    /// <summary>A file that the shell has opened gets the mode of a saved one. Devices and pipes keep theirs.</summary>
    private static void ProtectStandardOutput()
    {
        const UnixFileMode Owner = UnixFileMode.UserRead | UnixFileMode.UserWrite;
        if (OperatingSystem.IsWindows())
        {
            return;
        }

        try
        {
            using var output = Console.OpenStandardOutputHandle();
            if (output.Type is FileHandleType.RegularFile && (File.GetUnixFileMode(output) & ~Owner) != 0)
            {
                File.SetUnixFileMode(output, Owner);
            }
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            Console.Error.WriteLine($"Warning: other users may be able to read the snapshot: {e.Message}");
        }
    }

    private static async Task SaveToPathAsync(Source source, string path, string format, CancellationToken stop)
    {
        using var pipe = await Task.Run(() => BackupOutput.OpenPipe(path), stop).WaitAsync(stop).ConfigureAwait(false);
        if (pipe is not null)
        {
            await SaveAsync(source, pipe, stop).ConfigureAwait(false);
            return;
        }

        var fullPath = Path.GetFullPath(path);
        if (fullPath.Split('/') is ["", "proc", ..] or ["", "dev", not "shm", ..])
        {
            throw new UsageException($"FILE: expected a regular file path, found {fullPath}; '-' writes to stdout.");
        }

        long? revision;
        long bytes;
        var link = new FileInfo(path).LinkTarget;
        try
        {
            using var saved = new AtomicFile(path, new FileDisk());
            revision = await SaveAsync(source, saved.Content, stop).ConfigureAwait(false);
            bytes = saved.Content.Length;
            saved.Publish();
            revision = revision > 0 ? revision : RevisionIn(saved.Content, path, stop);
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            throw BackupOutput.Failed(e.Message);
        }

        Print(format, path, revision, bytes);
        if (link is not null)
        {
            Console.Error.WriteLine(
                $"The snapshot replaced a symbolic link; its target {UserInputText.Quote(link)} is unchanged.");
        }
    }

    private static async Task<long> SaveAsync(Source source, Stream target, CancellationToken stop)
    {
        using var output = new BackupOutput(target);
        var progress = new BackupProgress();
        long revision;
        using (progress.Show("saving"))
        {
            revision = await source.Cluster.DownloadSnapshotAsync(output, source.IsLocal, progress, stop)
                .ConfigureAwait(false);
        }

        if (progress.OmitsHistory)
        {
            Console.Error.WriteLine(
                $"Warning: the snapshot has all keys and leases, but no history before revision {revision}: old "
                + "versions of lists would make it too large. Set or shorten --auto-compaction-retention on the "
                + "nodes.");
        }

        return revision;
    }

    /// <summary>Reads the revision from a saved snapshot, because etcd does not send it.</summary>
    /// <returns>Null if the revision cannot be read. The save still counts as successful.</returns>
    private static long? RevisionIn(FileStream file, string path, CancellationToken stop)
    {
        try
        {
            return SnapshotContent.Open(file, path, _ => stop.ThrowIfCancellationRequested()).FindRevision();
        }
        catch (Exception e) when (e is InvalidDataException or IOException or OperationCanceledException)
        {
            Console.Error.WriteLine($"The snapshot was saved, but its revision was not read: {e.Message}");
            return null;
        }
    }

    private static void Print(string format, string path, long? revision, long bytes)
    {
        if (format == OutputFormat.Table)
        {
            var number = revision?.ToString("N0", CultureInfo.InvariantCulture) ?? "unknown";
            Console.WriteLine($"{path}: revision {number}, {SizeText.Of(bytes)}.");
            return;
        }

        OutputFormat.Print(format, OutputFormat.Document(new JsonObject
        {
            ["file"] = path,
            ["revision"] = revision,
            ["bytes"] = bytes,
        }));
    }

    private static Command Inspect()
    {
        var file = SnapshotArgument.Create();
        var mayLackHash = SnapshotArgument.SkipHashCheck();
        var output = OutputFormat.Option();
        var command = new Command(
            "inspect", "Verify a snapshot offline and summarize it.")
        {
            file, mayLackHash, output,
        };
        command.SetAction(parsed =>
        {
            var path = SnapshotArgument.Read(parsed, file);
            var progress = new BackupProgress();
            EtcdSnapshot snapshot;
            try
            {
                using (progress.Show("checking"))
                {
                    snapshot = EtcdSnapshot.Inspect(
                        path, parsed.GetValue(mayLackHash), progress);
                }
            }
            catch (Exception e) when (e is IOException or InvalidDataException or UnauthorizedAccessException)
            {
                throw new CommandFailedException(ExitCode.Failed, e.Message);
            }

            Print(parsed.GetRequiredValue(output), path, snapshot);
            return ExitCode.Done;
        });
        return command;
    }

    private static void Print(string format, string path, EtcdSnapshot snapshot)
    {
        if (format != OutputFormat.Table)
        {
            OutputFormat.Print(format, Json(snapshot));
            return;
        }

        var table = Terminal.Table("FILE", path);
        Add("revision", snapshot.Revision.ToString(CultureInfo.InvariantCulture));
        Add("oldest revision", snapshot.CompactedRevision == 0
            ? "all history"
            : snapshot.CompactedRevision.ToString(CultureInfo.InvariantCulture));
        Add("keys", snapshot.KeyCount.ToString("N0", CultureInfo.InvariantCulture));
        Add("leases", snapshot.LeaseCount.ToString("N0", CultureInfo.InvariantCulture));
        if (snapshot.UserCount > 0)
        {
            Add("users", $"{snapshot.UserCount}, authentication {(snapshot.IsAuthEnabled ? "on" : "off")}");
        }

        Add("size", SizeText.Of(snapshot.FileBytes));
        Add("SHA-256", snapshot.HasHash ? snapshot.Hash : $"{snapshot.Hash} (not in the file)");
        foreach (var member in snapshot.Members)
        {
            Add(member.IsLearner ? "learner" : "voter", member.Name.Length > 0
                ? $"{member.Name} {string.Join(',', member.PeerUrls)}"
                : Id(member));
        }

        Terminal.Output().Write(table);

        void Add(string name, string value) => table.AddRow(new Text(name), new Text(value));
    }

    private static string Json(EtcdSnapshot snapshot) => OutputFormat.Document(new JsonObject
    {
        ["revision"] = snapshot.Revision,
        ["compacted_revision"] = snapshot.CompactedRevision,
        ["keys"] = snapshot.KeyCount,
        ["leases"] = snapshot.LeaseCount,
        ["users"] = snapshot.UserCount,
        ["roles"] = snapshot.RoleCount,
        ["auth_enabled"] = snapshot.IsAuthEnabled,
        ["bytes"] = snapshot.FileBytes,
        ["sha256"] = snapshot.Hash,
        ["has_hash"] = snapshot.HasHash,
        ["members"] = snapshot.Members.Select(member => new JsonObject
        {
            ["id"] = Id(member),
            ["name"] = member.Name,
            ["kind"] = member.IsLearner ? "learner" : "voter",
            ["peer_urls"] = member.PeerUrls.ToJson(),
        }).ToJson(),
    });

    private static string Id(EtcdSnapshotMember member) => member.Id.ToString("x16", CultureInfo.InvariantCulture);

    private sealed record Source(KvorumClient Cluster, bool IsLocal);
}
