using Kvorum.Server.Input;
using Microsoft.Extensions.Logging;

namespace Kvorum.Commands.Serve;

/// <summary>Writes a node's fatal error as a JSON log line, if its log format is JSON.</summary>
internal static class JsonFailure
{
    /// <summary>
    /// Whether the log format is JSON. It checks only flags and variables, so that it works when the settings are
    /// invalid.
    /// </summary>
    /// <param name="args">The command line after <see cref="EtcdCommandLine.Translate"/>.</param>
    public static bool IsWanted(string[] args, Func<string, string?> variable)
    {
        const string Flag = "--log-format=";
        string?[] formats =
        [
            args.LastOrDefault(word => word.StartsWith(Flag, StringComparison.Ordinal))?[Flag.Length..],
            variable("KVORUM_LOG_FORMAT"), variable("ETCD_LOG_FORMAT"),
            args.Contains($"--{EtcdCommandLine.AsEtcd}") ? "json" : null,
        ];
        return args is ["serve", ..] && "json".Equals(
            formats.Select(format => UserInputText.Clean(format ?? ""))
                .FirstOrDefault(format => format.Length > 0),
            StringComparison.OrdinalIgnoreCase);
    }

    /// <summary>Writes to stderr and to the log's other outputs, whatever the log level.</summary>
    public static void Write(string message, IEnumerable<string> outputs)
    {
        using var loggers = new ConsoleLoggerFactory(
            [.. outputs.Append(LogOutputs.StandardError).Distinct().Select(LogOutputs.WriterOf)], LogFormat.Json,
            LogLevel.Critical);
        loggers.CreateLogger("Kvorum.Cli").Failed(message);
    }
}
