using System.CommandLine;
using System.Text.RegularExpressions;
using Kvorum.Server.Input;

namespace Kvorum.Commands.Parsing;

/// <summary>
/// The kind of positional argument that a command-line word is parsed as. This determines whether a word that begins
/// with a dash is accepted, or rejected as a mistyped option.
/// </summary>
internal enum ArgumentRole
{
    /// <summary>
    /// A name, path or number, or an extra argument that the command does not expect. Here, any word that looks like an
    /// option is rejected.
    /// </summary>
    Name = 0,

    /// <summary>A key. It may begin with one dash, as generated keys such as base64url text do.</summary>
    Key = 1,

    /// <summary>A value. It may be any text, including another program's options.</summary>
    Value = 2,

    /// <summary>
    /// A key prefix. It may begin with a dash only if it looks machine-generated, as base64url text does. The check is
    /// stricter than for a key, because otherwise a mistake such as 'ls -la' would succeed and list nothing.
    /// </summary>
    Prefix = 3,
}

/// <summary>Distinguishes a mistyped option from an argument that begins with a dash (docs/cli.md).</summary>
/// <param name="own">The options of the command that was typed.</param>
/// <param name="command">
/// The typed command. In the shell, this is the equivalent 'kvorum' command, or null if there is none.
/// </param>
internal sealed partial class OptionTypos(Command root, IReadOnlyList<string> own, Command? command = null)
{
    private IReadOnlyList<string> Foreign => ForeignOptions.EtcdctlFor(command?.Name);

    /// <summary>
    /// The options against which a value is checked for being a mistyped option: this command's and etcdctl's. Other
    /// commands' options are excluded, so that adding an option to another command never invalidates a value in an
    /// existing script.
    /// </summary>
    private IEnumerable<string> Related => command is null ? Foreign : OptionsOf(command).Concat(Foreign);

    private IEnumerable<string> Known => OptionsUnder(root).Concat(ForeignOptions.Etcdctl);

    /// <summary>
    /// Returns an option's name without any value attached by '=' or ':', because the value may be a password.
    /// </summary>
    public static string NameOf(string word) => word.Split('=', ':')[0];

    /// <summary>
    /// Whether an accepted argument needs a warning, because it begins with exactly two dashes. Three or more are
    /// normal, as in PEM and YAML text.
    /// </summary>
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
            _ when word == "-o" => false, // Released versions accept "-o" as a key or value.
            ArgumentRole.Key when isLong || name.Length == 2 => true,
            _ when word.TrimEnd().Any(char.IsWhiteSpace) => false,
            _ => isLong ? IsNearOption(name) : IsOptionWithOneDash(name),
        };
    }

    /// <summary>Builds the error message for an unknown option, with a suggestion if there is one.</summary>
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

        // If the unknown name is a valid option of another command or of etcdctl, it is seldom a typo, so suggest only
        // a close match. Never suggest --key (the TLS key) then, because that is not what --keys or --keys-only means.
        bool IsClose(string option) => option != "--key"
            && (Suggestion.IsWithin(1, name, option) || option.StartsWith(name, StringComparison.Ordinal));
    }

    /// <summary>
    /// Whether a name is within a few edits of a known option. Short names allow fewer edits, because most short words
    /// are one edit away from some option.
    /// </summary>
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

    /// <summary>
    /// Whether a word that starts with one dash is a known short option, or a long option that is missing its second
    /// dash. One of etcdctl's long options matches only if its name contains a hyphen, because words such as -name and
    /// -debug are ordinary values.
    /// </summary>
    private bool IsOptionWithOneDash(string name) =>
        name is "-o" or "-ojson" || Foreign.Contains(name is "-wjson" ? "-w" : name)
        || own.Concat(Related.Where(option => option.LastIndexOf('-') > 1))
            .Any(option => Suggestion.IsWithin(0, name[1..], option));

    private static IEnumerable<string> OptionsOf(Command command) =>
        command.Options.Where(option => !option.Hidden).Select(option => option.Name);

    private static IEnumerable<string> OptionsUnder(Command command) =>
        OptionsOf(command).Concat(command.Subcommands.SelectMany(OptionsUnder));

    /// <summary>
    /// Matches text that looks like a generated key: one dash and at least five characters. It excludes bundled flags
    /// (-lR) and a plain word with an optional number (-ttl60).
    /// </summary>
    [GeneratedRegex(@"\A-(?![A-Za-z][a-z-]*\d*\z)\w[\w.-]{4,}\z")]
    private static partial Regex GeneratedShape();

    /// <summary>
    /// Matches a word that looks like an option. It also accepts the longer dashes that word processors substitute for
    /// hyphens.
    /// </summary>
    [GeneratedRegex(@"\A[-\u2013\u2014\u2212]{1,3}(?:[A-Za-z][\w.-]*|\?)\s*\z")]
    private static partial Regex OptionShape();
}
