using Kvorum.Server.Input;
using Kvorum.Storage;

namespace Kvorum.Commands.Serve;

/// <summary>The destinations that --log-outputs names.</summary>
internal static class LogOutputs
{
    public const string StandardError = "stderr";

    private const string StandardOutput = "stdout";

    /// <summary>Parses --log-outputs. "systemd/journal" maps to stderr, which systemd sends to the journal.</summary>
    public static IReadOnlyList<string> Parse(string text) =>
    [
        .. SettingText.Words(text).Select(output => output switch
        {
            "default" or "systemd/journal" or "/dev/stderr" or StandardError => StandardError,
            "/dev/stdout" or StandardOutput => StandardOutput,
            _ when output.StartsWith("file:///", StringComparison.Ordinal) =>
                SettingText.File(Uri.UnescapeDataString(output["file://".Length..])),
            _ => SettingText.File(output),
        }).Distinct(),
    ];

    /// <exception cref="UsageException">A file cannot be written.</exception>
    public static Action<byte[]> Open(string output)
    {
        try
        {
            var file = output is StandardError or StandardOutput ? null : OpenFile(output);
            if (file is { CanSeek: false })
            {
                // Keep a named pipe open, because its reader exits when the last writer closes it.
                return bytes => file.Write(bytes);
            }

            file?.Dispose();
            return WriterOf(output);
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            throw new UsageException($"--log-outputs: cannot write {UserInputText.Quote(output)}: {e.Message}");
        }
    }

    public static Action<byte[]> WriterOf(string output) => output is StandardError or StandardOutput
        ? bytes => StandardStreams.Write(isError: output is StandardError, bytes)
        : bytes => Append(output, bytes);

    /// <summary>
    /// Appends to a log file. It reopens the file for each line, so that a tool such as logrotate can rename or
    /// truncate the file at any time.
    /// </summary>
    private static void Append(string path, byte[] bytes)
    {
        using var file = OpenFile(path);
        file.Write(bytes);
    }

    /// <summary>A new file is private, because lines can name keys and users. An existing one keeps its mode.</summary>
    private static FileStream OpenFile(string path) =>
        OwnerOnly.Open(path, FileMode.Append, FileAccess.Write, FileShare.ReadWrite | FileShare.Delete);
}
