using Kvorum.Server.Input;

namespace Kvorum.Commands;

/// <summary>A file or pipe that holds a password on one line. Errors never quote its content.</summary>
internal static class PasswordFile
{
    private const int BytesMax = 4096;

    /// <param name="source">The flag or variable that names the file.</param>
    /// <param name="path">'-' means stdin.</param>
    /// <exception cref="UsageException">
    /// The file is unreadable, does not have exactly one non-blank line, or that line has surrounding white space or a
    /// control character.
    /// </exception>
    public static string Read(string source, string path)
    {
        path = path == "-" ? "/dev/stdin" : PathArgument.Read(source, path);
        try
        {
            var lines = SavedText.Decode(SavedText.ReadBytes(path, BytesMax)).Split('\r', '\n');
            return lines.Where(line => !line.All(UserInputText.IsBlank)).ToArray() switch
            {
                [var line] when UserInputText.IsBlank(line[0]) || UserInputText.IsBlank(line[^1])
                    || line.Any(char.IsControl) =>
                    throw new FormatException(
                        "the password has surrounding white space or a control character. Remove it or, if it is "
                        + "intended, pass the password in the environment"),
                [var line] => line,
                var other => throw new FormatException($"expected one line with the password, found {other.Length}"),
            };
        }
        catch (Exception e) when (e is FormatException or IOException or UnauthorizedAccessException)
        {
            throw new UsageException($"{source}: cannot read {UserInputText.Quote(path)}: {e.Message.TrimEnd('.')}.");
        }
    }
}
