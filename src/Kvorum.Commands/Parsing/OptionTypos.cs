using System.CommandLine;
using System.Text.RegularExpressions;
using Kvorum.Server;

namespace Kvorum.Commands.Parsing;

/// <summary>What a word would be read as, if it is not an option.</summary>
internal enum ArgumentRole
{
    /// <summary>A name, path or number, or a word that the command has no use for.</summary>
    Name = 0,

    /// <summary>Generated keys, such as base64url text, may begin with one dash.</summary>
    Key = 1,

    /// <summary>Any text, including another program's options.</summary>
    Value = 2,

    /// <summary>Part of a key, so it may be generated too. Stricter, because any prefix succeeds: 'ls -la'.</summary>
    Prefix = 3,
}

/// <summary>Tells a mistyped option from an argument that begins with a dash (docs/cli.md).</summary>
/// <param name="own">The options of the command that was typed.</param>
/// <param name="command">That command; for a verb of the shell, the command that does the same, if any.</param>
internal sealed partial class OptionTypos(Command root, IReadOnlyList<string> own, Command? command = null)
{
    private IReadOnlyList<string> Foreign => ForeignOptions.EtcdctlFor(command?.Name);

    /// <summary>Other commands' options are excluded, so that a new one never makes a script's value invalid.</summary>
    private IEnumerable<string> Related => command is null ? Foreign : OptionsOf(command).Concat(Foreign);

    private IEnumerable<string> Known => OptionsUnder(root).Concat(ForeignOptions.Etcdctl);

    /// <summary>Returns an option's name without its joined value, which may be a password.</summary>
    public static string NameOf(string word) => word.Split('=', ':')[0];

    /// <summary>Whether an accepted word deserves a warning. PEM and YAML text begin with more dashes.</summary>
    public static bool IsDoubtful(string word) => word is ['-', '-', not '-', ..];

    /// <param name="argument">The argument's name in the command's help.</param>
    public static ArgumentRole RoleOf(string command, string? argument) => argument switch
    {
        "VALUE" or "ITEM" => ArgumentRole.Value,
        "KEY" => ArgumentRole.Key,
        "PREFIX" or "END" => ArgumentRole.Prefix,
        "NAME" when command is "lock" or "unlock" or "elect" => ArgumentRole.Prefix,
        _ => ArgumentRole.Name,
    };

    public bool Refuses(string word, ArgumentRole role)
    {
        var name = NameOf(word);
        if (!OptionShape().IsMatch(name))
        {
            return false;
        }

        var isLong = name[1] == '-';
        return role switch
        {
            ArgumentRole.Name => true,
            ArgumentRole.Prefix when !GeneratedShape().IsMatch(name) => true,
            _ when word == "-o" => false, // Released as a valid key and value.
            ArgumentRole.Key when isLong || name.Length == 2 => true,
            _ when word.TrimEnd().Any(char.IsWhiteSpace) => false,
            _ => isLong ? IsNearOption(name) : IsOptionWithOneDash(name),
        };
    }

    /// <summary>Names the unknown option, and what was probably meant.</summary>
    public string Explain(string word)
    {
        var name = NameOf(word);
        var meant = ForeignOptions.Equivalent(name, own)
            ?? Suggestion.Nearest(name, Known.Contains(name) ? own.Where(IsClose) : own);
        var advice = meant is not null ? $" Did you mean '{meant}'?"
            : OptionsUnder(root).Contains(name) ? " It belongs to another command."
            : ForeignOptions.Etcdctl.Contains(name) ? " It belongs to etcdctl, which also works with Kvorum."
            : "";
        return $"Unknown option {UserInputText.Quote(name)}.{advice}";

        // A real option is seldom a typo: neither --keys nor --keys-only means the private key.
        bool IsClose(string option) => option != "--key"
            && (Suggestion.IsWithin(1, name, option) || option.StartsWith(name, StringComparison.Ordinal));
    }

    /// <summary>Short names allow fewer edits, because most short words are one edit from some option.</summary>
    private bool IsNearOption(string name)
    {
        var (ownEdits, otherEdits) = name.Count(char.IsLetterOrDigit) switch
        {
            < 3 => (0, 0),
            < 5 => (1, 0),
            < 9 => (1, 1),
            _ => (2, 2),
        };
        return own.Any(option => Suggestion.IsWithin(ownEdits, name, option)
                || (ownEdits > 0 && option.StartsWith(name, StringComparison.Ordinal)))
            || Related.Any(option => Suggestion.IsWithin(otherEdits, name, option));
    }

    /// <summary>etcdctl's options of one word do not count: -name and -debug are ordinary values.</summary>
    private bool IsOptionWithOneDash(string name) =>
        name is "-o" or "-ojson" || Foreign.Contains(name is "-wjson" ? "-w" : name)
        || own.Concat(Related.Where(option => option.LastIndexOf('-') > 1))
            .Any(option => Suggestion.IsWithin(0, name[1..], option));

    private static IEnumerable<string> OptionsOf(Command command) =>
        command.Options.Where(option => !option.Hidden).Select(option => option.Name);

    private static IEnumerable<string> OptionsUnder(Command command) =>
        OptionsOf(command).Concat(command.Subcommands.SelectMany(OptionsUnder));

    /// <summary>One dash, then neither a few flags (-lR) nor a word with an optional number (-ttl60).</summary>
    [GeneratedRegex(@"\A-(?![A-Za-z][a-z-]*\d*\z)\w[\w.-]{4,}\z")]
    private static partial Regex GeneratedShape();

    /// <summary>Word processors replace hyphens with longer dashes.</summary>
    [GeneratedRegex(@"\A[-\u2013\u2014\u2212]{1,3}(?:[A-Za-z][\w.-]*|\?)\s*\z")]
    private static partial Regex OptionShape();
}
