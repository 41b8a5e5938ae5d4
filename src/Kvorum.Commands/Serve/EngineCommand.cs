using System.CommandLine;
using System.Globalization;
using System.Text.Json.Nodes;
using Kvorum.Kv;
using Kvorum.Node;
using Kvorum.RocksDb;
using Kvorum.Server.Settings;
using Kvorum.Storage;
using Command = System.CommandLine.Command;

namespace Kvorum.Commands.Serve;

/// <summary>'kvorum engine convert': converts a stopped node's data to the other storage engine.</summary>
internal static class EngineCommand
{
    private const string Name = "kvorum engine convert";

    public static Command Create()
    {
        var dataDir = new Option<string>("--data-dir")
        {
            Description = "The data directory of a stopped node.",
            HelpName = "DIR",
            Required = true,
        };
        var to = new Option<string>("--to")
        {
            Description = "The target engine: memory or rocksdb.",
            HelpName = "ENGINE",
            Required = true,
        };
        to.AcceptOnlyFromAmong(StorageEngine.Memory, EngineChoice.RocksDbName);
        var output = OutputFormat.Option();
        var convert = new Command("convert", "Convert a stopped node's data to the other engine and verify it.")
        {
            dataDir, to, output,
        };
        convert.SetAction(parsed =>
        {
            var result = Convert(
                MemberFolder.NodePathIn(Path.GetFullPath(
                    PathArgument.Read("--data-dir", parsed.GetRequiredValue(dataDir), DataPathCheck.HoldsNode))),
                SettingText.OneOf<EngineKind>(parsed.GetRequiredValue(to)));
            OutputFormat.PrintDone(
                parsed.GetRequiredValue(output),
                result.Applied == 0
                    ? "OK: nothing to convert. The node rebuilds its state from the log at startup."
                    : string.Create(
                        CultureInfo.InvariantCulture,
                        $"OK: {result.KeyCount} keys at revision {result.Revision}, state hash {result.StateHash:x16}, "
                        + $"up to entry {result.Applied}. Later entries are replayed from the log."),
                new JsonObject
                {
                    ["keys"] = result.KeyCount,
                    ["revision"] = result.Revision,
                    ["applied"] = result.Applied,
                    ["state_hash"] = result.StateHash.ToString("x16", CultureInfo.InvariantCulture),
                });
            return ExitCode.Done;
        });
        return new Command("engine", "Manage a node's storage engine.") { convert };
    }

    private static ConversionResult Convert(string dataDir, EngineKind to)
    {
        EngineChoice.EnsureInstalled(EngineKind.RocksDb);
        if (!File.Exists(Path.Combine(dataDir, DataPathCheck.MemberFileName)))
        {
            throw new UsageException($"--data-dir: expected the directory of a node, found '{dataDir}'.");
        }

        var path = EngineChoice.PathIn(dataDir);
        if (Directory.Exists(path) != to is EngineKind.Memory)
        {
            throw new UsageException(
                $"--to: the node in '{dataDir}' already uses '{EngineChoice.NameOf(to)}'.");
        }

        try
        {
            using var conversion = EngineConversion.Open(dataDir, $"pid {Environment.ProcessId}, {Name}");
            return to is EngineKind.Memory ? ToMemory(conversion, path) : ToDisk(conversion, path);
        }
        catch (Exception e) when (e is IOException or EngineCorruptException or UnauthorizedAccessException)
        {
            throw new CommandFailedException(ExitCode.Failed, $"{Name}: {e.Message}");
        }
    }

    private static ConversionResult ToMemory(EngineConversion conversion, string path)
    {
        ConversionResult result;
        using (var engine = Open(conversion, path))
        {
            result = WithProgress("writing a snapshot", progress => conversion.ToMemory(engine, progress));
        }

        // Rename before deleting, so that a crash cannot leave a partly deleted engine in use.
        var converted = $"{path}.converted";
        DeleteLeftOver(converted);
        Move(path, converted);
        Directory.Delete(converted, recursive: true);
        return result;
    }

    /// <summary>Builds the RocksDB directory under a temporary name, and renames it when it is complete.</summary>
    private static ConversionResult ToDisk(EngineConversion conversion, string path)
    {
        var making = $"{path}.tmp";
        DeleteLeftOver(making);

        ConversionResult result;
        using (var engine = Open(conversion, making))
        {
            result = WithProgress("loading the snapshot", progress => conversion.ToDisk(engine, progress));
        }

        Move(making, path);
        return result;
    }

    private static void Move(string from, string to)
    {
        Directory.Move(from, to);
        new FileDisk().SyncDirectory(Path.GetDirectoryName(to) ?? to);
    }

    /// <summary>Deletes a directory left by a conversion that was killed.</summary>
    private static void DeleteLeftOver(string path)
    {
        if (Directory.Exists(path))
        {
            Directory.Delete(path, recursive: true);
        }
    }

    private static IEngine Open(EngineConversion conversion, string path) =>
        RocksEngine.Open(path, new RocksOptions(), new EngineIdentity(conversion.ClusterId, conversion.Node));

    private static ConversionResult WithProgress(string what, Func<Action<long>, ConversionResult> run)
    {
        var bytes = 0L;
        using var line = new ProgressLine(() => string.Create(
            CultureInfo.InvariantCulture, $"{what}: {Volatile.Read(ref bytes) >> 20} MiB"));
        return run(more => Interlocked.Add(ref bytes, more));
    }
}
