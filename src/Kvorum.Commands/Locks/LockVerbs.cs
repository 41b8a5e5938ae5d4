using System.CommandLine;
using System.CommandLine.Parsing;

namespace Kvorum.Commands.Locks;

/// <summary>Distinguishes 'kvorum lock list', meant as a subcommand, from taking a lock named "list".</summary>
internal static class LockVerbs
{
    private static readonly string[] Questions =
        ["list", "ls", "show", "status", "info", "who", "holder", "holders", "get", "describe", "inspect", "help"];

    public static bool IsList(string name) => name is "list" or "ls";

    /// <summary>
    /// Whether to list the locks instead of taking one. Prints a hint if the name looks like a subcommand.
    /// </summary>
    public static bool Lists(ParseResult parsed, string name, string[] command, TextWriter hints)
    {
        var isDeliberate = command.Length > 0 || parsed.Tokens.Any(token => token.Type is TokenType.DoubleDash
            || token is { Type: TokenType.Option, Value: "--ttl" or "--wait" });
        if (isDeliberate || !Questions.Contains(name, StringComparer.OrdinalIgnoreCase))
        {
            return false;
        }

        hints.WriteLine(IsList(name)
            ? $"Showing 'kvorum locks'; no lock was taken. To take a lock of this name: kvorum lock -- {name}"
            : $"Taking the lock named '{name}'. To see who holds locks: kvorum locks");
        return IsList(name);
    }
}
