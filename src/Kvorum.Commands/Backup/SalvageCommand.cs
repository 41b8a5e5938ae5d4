using System.CommandLine;
using System.Text.Json.Nodes;
using Kvorum.Commands.Archive;
using Kvorum.Commands.Serve;
using Kvorum.Server.Backup.Archive;
using Kvorum.Server.Backup.Restore;
using Kvorum.Server.Health;
using Kvorum.Server.Input;
using Kvorum.Server.Settings;

namespace Kvorum.Commands.Backup;

/// <summary>'kvorum snapshot salvage': creates a backup from the files of a node that cannot start.</summary>
internal static class SalvageCommand
{
    public static Command Create()
    {
        var file = new Argument<string>("FILE") { Description = "A new file outside the node's directories." };
        var dataDir = new Option<string>("--data-dir")
        {
            Description = "The data directory of a stopped node. It is only read.",
            HelpName = "DIR",
            Required = true,
        };
        var walDir = new Option<string?>("--wal-dir")
        {
            Description = "The node's log, if it is no longer where the data directory expects it.",
            HelpName = "DIR",
        };
        var output = OutputFormat.Option();
        var command = new Command(
            "salvage", "Save the last consistent state of a damaged data directory, and say what is lost.")
        {
            file, dataDir, walDir, output,
        };
        command.SetAction((parsed, _) => Interruption.RunWithCleanupAsync(stop =>
        {
            var path = PathArgument.Read("FILE", parsed.GetRequiredValue(file));
            var result = Run(
                path, PathArgument.Read("--data-dir", parsed.GetRequiredValue(dataDir), Directory.Exists),
                PathArgument.Read("--wal-dir", parsed.GetValue(walDir), Directory.Exists), stop);
            Print(parsed.GetRequiredValue(output), path, result);
            return Task.FromResult(ExitCode.Done);
        }));
        return command;
    }

    /// <exception cref="CommandFailedException">Nothing was saved.</exception>
    public static SalvageResult Run(string file, string dataDir, string? walDir, CancellationToken stop)
    {
        var path = Path.GetFullPath(file);
        var dataPath = MemberFolder.NodePathIn(Path.GetFullPath(dataDir));
        var folder = Path.GetDirectoryName(path) ?? path;
        try
        {
            using var salvage = new Salvage(dataPath, walDir);
            var mistake = file == "-" || Path.Exists(path) ? "a new file"
                : !Directory.Exists(folder) ? "a file in an existing directory"
                : salvage.Holds(folder) ? "a file outside the node's directories"
                : null;
            if (mistake is not null)
            {
                throw new UsageException($"FILE: expected {mistake}, found {UserInputText.Quote(file)}.");
            }

            var enginePath = EngineChoice.PathIn(dataPath);
            using var scratch = new ReplayEngine(
                Path.Combine(folder, $".kvorum-salvage-{ArchiveFormat.HashOf(path):x16}"), isOnDisk: false);
            var engines = new SalvageEngines(enginePath, scratch.Folder, stop);
            EngineChoice.EnsureInstalled(engines.IsOnDisk ? EngineKind.RocksDb : null);
            using var progress = new ProgressLine(() => "salvaging");
            return salvage.Save(
                path, scratch.Folder, enginePath, engines.IsOnDisk ? engines.OpenCopy : null, engines.OpenEmpty, stop);
        }
        catch (OperationCanceledException)
        {
            throw BackupOutput.Failed("the command was interrupted.");
        }
        catch (OutOfMemoryException)
        {
            throw BackupOutput.Failed("the store does not fit into memory.");
        }
        catch (Exception e) when (e is IOException or InvalidDataException or UnauthorizedAccessException
            or Kv.EngineCorruptException or Protocol.Grpc.GrpcException)
        {
            throw BackupOutput.Failed(e.Message);
        }
    }

    public static string LossOf(SalvageResult result) => (result.LastSeen > result.Applied, result.IsEndKnown) switch
    {
        (true, var isEndKnown) =>
            $"Lost: log entries {result.Applied + 1} to {result.LastSeen}{(isEndKnown ? "" : " and perhaps more")}, "
            + $"which hold any write after revision {result.Revision} and any later change of users, leases or quotas.",
        (false, true) => "Lost: nothing that this node had stored.",
        (false, false) =>
            $"Lost: perhaps writes after revision {result.Revision}. No file shows one, but the end of the log is "
            + "damaged, or the node did not stop in order.",
    };

    private static void Print(string format, string path, SalvageResult result)
    {
        var bytes = new FileInfo(path).Length;
        var source = result.Source is null ? "" : $"{result.Source} and ";
        string[] lines =
        [
            .. result.Damage,
            $"{path}: revision {result.Revision}, keys: {result.KeyCount}, {SizeText.Of(bytes)}, from {source}the log "
            + $"up to entry {result.Applied}.",
            LossOf(result),
            .. result.Warnings.Select(warning => $"Warning: {warning}"),
            "Restore it into a new directory with 'kvorum snapshot restore'.",
        ];
        OutputFormat.PrintDone(format, string.Join(Environment.NewLine, lines), new JsonObject
        {
            ["file"] = path,
            ["revision"] = result.Revision,
            ["keys"] = result.KeyCount,
            ["bytes"] = bytes,
            ["applied"] = result.Applied,
            ["lost_entries"] = result.LastSeen - result.Applied,
            ["is_end_known"] = result.IsEndKnown,
            ["damage"] = result.Damage.ToJson(),
            ["warnings"] = result.Warnings.ToJson(),
        });
    }
}
