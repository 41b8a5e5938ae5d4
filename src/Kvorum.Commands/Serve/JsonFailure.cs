using Microsoft.Extensions.Logging;

namespace Kvorum.Commands.Serve;

/// <summary>The error that ends a node whose log is JSON, as one more line of that log.</summary>
internal static class JsonFailure
{
    /// <summary>For errors in the settings themselves, so it looks only at flags and variables.</summary>
    /// <param name="args">As <see cref="EtcdCommandLine.Translate"/> returns them.</param>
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
            formats.Select(format => Server.TypedText.Clean(format ?? "")).FirstOrDefault(format => format.Length > 0),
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
