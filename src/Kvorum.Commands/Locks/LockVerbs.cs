using System.CommandLine;
using System.CommandLine.Parsing;
using Kvorum.Server;

namespace Kvorum.Commands.Locks;

/// <summary>Tells 'kvorum lock list', which looks like a subcommand, from the use of a lock with that name.</summary>
internal static class LockVerbs
{
    private static readonly string[] Questions =
        ["list", "ls", "show", "status", "info", "who", "holder", "holders", "get", "describe", "inspect", "l", "all"];

    private static readonly string[] Orders = ["release", "unlock", "break", "delete", "del", "remove", "rm"];

    /// <summary>Only as options are 'l' and 'all' questions; as names they are ordinary.</summary>
    public static bool IsQuestion(string name) =>
        name is not ("l" or "all") && Questions.Contains(name.TrimStart('-'), StringComparer.OrdinalIgnoreCase);

    /// <returns>The prefix to list; null if the command line is meant to take a lock.</returns>
    /// <exception cref="UsageException">It was meant as another subcommand, which does not exist.</exception>
    public static string? PrefixOf(ParseResult parsed, string name, string[] command)
    {
        var isDeliberate = parsed.Tokens.Any(token => token.Type is TokenType.DoubleDash
                || token is { Type: TokenType.Option, Value: "--ttl" or "--wait" })
            || (command is [var first, ..] && IsProgram(first));
        var isOrder = name == "help" || (command is [_] && Orders.Contains(name, StringComparer.OrdinalIgnoreCase));
        if (isDeliberate || !(isOrder || IsQuestion(name)))
        {
            return null;
        }

        var hint = $"To take a lock of this name: kvorum lock -- {TypedText.ShellWord(name)}";
        if (isOrder || command is [_, _, ..] or [['-', ..]])
        {
            throw new UsageException(
                $"lock has no subcommand {TypedText.Quote(name)}. 'kvorum locks [PREFIX]' shows the holders, and "
                + $"'kvorum del NAME/ID' takes a lock from one. {hint}");
        }

        Console.Error.WriteLine($"Showing 'kvorum locks'; no lock was taken. {hint}");
        return command.FirstOrDefault() ?? "";
    }

    /// <summary>Looks where <see cref="System.Diagnostics.Process"/> does.</summary>
    private static bool IsProgram(string word)
    {
        var path = Environment.GetEnvironmentVariable("PATH") ?? "";
        string[] folders = ["", AppContext.BaseDirectory, .. path.Split(Path.PathSeparator)];
        return folders.Select(folder => Path.Combine(folder, word))
            .Any(file => File.Exists(file) || (OperatingSystem.IsWindows() && File.Exists($"{file}.exe")));
    }
}
