using Kvorum.Client;
using Kvorum.Server.Input;

namespace Kvorum.Commands.Client;

/// <summary>Validation and errors shared by the commands for keys, leases and locks.</summary>
internal static class KeyCalls
{
    private const int NotFoundStatus = 404;

    /// <param name="argument">The argument's name in the help.</param>
    public static string Required(string text, string argument = "KEY") =>
        text.Length > 0 ? text : throw new UsageException($"{argument}: expected at least one character, found ''.");

    /// <summary>The range of one key or of a prefix. An empty prefix selects all keys.</summary>
    public static KeyRange RangeOf(string key, bool isPrefix) =>
        isPrefix ? KeyRange.Prefix(key) : KeyRange.Of(Required(key));

    public static CommandFailedException NotFound(string? hint = null) =>
        new(ExitCode.NotFound, $"The key does not exist. {hint}".TrimEnd());

    /// <summary>
    /// Suggests --prefix for a missing key that looks like a directory or a pattern; otherwise returns null.
    /// </summary>
    public static string? PrefixHint(string command, string key) =>
        key is [.., '/' or ':' or '*'] && key.TrimEnd('*') is [_, ..] prefix
            ? $"For all keys with this prefix: {command} {UserInputText.ShellWord(prefix)} --prefix"
            : null;

    /// <summary>Throws if the request failed.</summary>
    public static void EnsureSuccess(RestResponse response)
    {
        if (response.Status == NotFoundStatus)
        {
            throw NotFound();
        }

        if (!response.IsSuccess)
        {
            throw new CommandFailedException(ExitCode.Failed, response.Error, response.Causes);
        }
    }
}
