using System.CommandLine;
using Kvorum.Commands.Client;
using Kvorum.Commands.Serve;
using Kvorum.Server.Input;
using Kvorum.Server.Settings;

namespace Kvorum.Commands.Up;

/// <summary>'kvorum up': runs a cluster on this machine, with one process per node.</summary>
internal static class UpCommand
{
    public static Command Create()
    {
        var nodes = Numbers.Option("--nodes", 1, ClusterFile.NodesMax);
        nodes.Description = $"Number of nodes, 1 to {ClusterFile.NodesMax}. [default: unchanged, or 3]";
        nodes.HelpName = "N";
        var dataDir = new Option<string>("--data-dir")
        {
            Description = "Directory for data and logs; an existing cluster resumes.",
            HelpName = "DIR",
            DefaultValueFactory = _ => RunningCluster.DataDirDefault,
        };
        var port = Numbers.Option("--port", 1, ClusterFile.PortMax);
        port.Description =
            "First client port. Nodes are 10 apart; peer ports are 1 higher. [default: unchanged, or 2379]";
        port.HelpName = "PORT";
        var lab = new Option<bool>("--lab")
        {
            Description = "Enable fault injection through 'kvorum lab' and the dashboard.",
        };
        var secure = new Option<bool>("--secure")
        {
            Description = "Create the cluster with TLS, authentication and a root user. [default: unchanged]",
        };
        var mirrors = new Option<bool?>("--mirror-each")
        {
            Description = "Start a redis-server as each node's mirror. [default: unchanged]",
        };
        var engine = new Option<string>("--engine")
        {
            Description = "Storage engine of new nodes: memory or rocksdb. [default: unchanged, or memory]",
            HelpName = "ENGINE",
        };
        engine.AcceptOnlyFromAmong(StorageEngine.Memory, EngineChoice.RocksDbName);
        var history = new Option<string>("--history-bytes")
        {
            Description = "Limit on history for this run; at least 4MiB. [default: 0, no limit]",
            HelpName = "BYTES",
        };
        var verbose = new Option<bool>("--verbose")
        {
            Description = "Also print the logs, more examples, and the commands that restart and add nodes.",
        };
        var output = OutputFormat.Option();
        var command = new Command(
            "up", "Run a cluster on this machine until Ctrl-C, one 'serve' process per node.")
        {
            nodes, dataDir, port, lab, secure, engine, history, mirrors, verbose, output,
        };
        command.SetAction((parsed, _) =>
        {
            EngineKind? kind = parsed.GetValue(engine) is { } name ? SettingText.OneOf<EngineKind>(name) : null;
            EngineChoice.EnsureInstalled(kind);
            return UpRun.RunAsync(new UpSettings(
                DataDirectoryOf(parsed.GetRequiredValue(dataDir)),
                (int?)parsed.GetValue(nodes),
                (int?)parsed.GetValue(port),
                parsed.GetValue(lab),
                parsed.GetRequiredValue(output))
            {
                Engine = kind,
                HistoryBytesMax = parsed.GetValue(history) is { } limit ? HistoryLimitOf(limit) : null,
                IsVerbose = parsed.GetValue(verbose),
                IsSecure = parsed.GetValue(secure),
                HasMirrors = parsed.GetValue(mirrors),
            });
        });
        return command;
    }

    private static long HistoryLimitOf(string text)
    {
        try
        {
            return Amount.HistoryLimit(UserInputText.Clean(text));
        }
        catch (FormatException e)
        {
            throw new UsageException($"--history-bytes: expected {e.Message}, found {UserInputText.Quote(text)}");
        }
    }

    private static string DataDirectoryOf(string text)
    {
        var path = PathArgument.Read("--data-dir", text, HoldsCluster);
        var shown = UserInputText.Quote(Path.GetFullPath(path));
        if (!HoldsCluster(path) && DataPathCheck.EtcdDatabaseIn(path) is not null)
        {
            throw new CommandFailedException(
                ExitCode.Failed,
                $"kvorum up: {shown} is a data directory of etcd. Use another --data-dir; or, to serve its data, run "
                + $"kvorum import {UserInputText.ShellWord(path)} && kvorum serve");
        }

        if (UserInputPath.MistakeIn(path) is { } mistake)
        {
            Console.Error.WriteLine($"kvorum up: warning: the data directory {shown} has {mistake} in its path.");
        }

        return path;

        static bool HoldsCluster(string directory) => File.Exists(Path.Combine(directory, ClusterFile.Name));
    }
}
