using Kvorum.Client;
using Kvorum.Server;

namespace Kvorum.Commands.Client;

/// <summary>What commands about keys, leases and locks share.</summary>
internal static class KeyCalls
{
    private const int NotFoundStatus = 404;

    /// <param name="argument">As the help calls it.</param>
    public static string Required(string text, string argument = "KEY") =>
        text.Length > 0 ? text : throw new UsageException($"{argument}: expected at least one character, found ''.");

    /// <summary>One key, or all that begin so; nothing at all is how every key begins.</summary>
    public static KeyRange RangeOf(string key, bool isPrefix) =>
        isPrefix ? KeyRange.Prefix(key) : KeyRange.Of(Required(key));

    public static CommandFailedException NotFound(string? hint = null) =>
        new(ExitCode.NotFound, $"The key does not exist. {hint}".TrimEnd());

    /// <summary>For a missing key that is written like a directory or a pattern; null for any other.</summary>
    public static string? PrefixHint(string command, string key) =>
        key is [.., '/' or ':' or '*'] && key.TrimEnd('*') is [_, ..] prefix
            ? $"For all keys with this prefix: {command} {TypedText.ShellWord(prefix)} --prefix"
            : null;

    /// <summary>Ends the command unless the node did as asked.</summary>
    public static void Demand(RestResponse answer)
    {
        if (answer.Status == NotFoundStatus)
        {
            throw NotFound();
        }

        if (!answer.IsSuccess)
        {
            throw new CommandFailedException(ExitCode.Failed, answer.Error, answer.Causes);
        }
    }
}
