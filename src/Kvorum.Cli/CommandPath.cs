using System.CommandLine;
using Kvorum.Commands;
using Kvorum.Commands.Client;
using Kvorum.Commands.Parsing;
using Kvorum.Commands.Serve;
using Kvorum.Server.Input;

namespace Kvorum.Cli;

/// <summary>Finds the words that name the command, among the options that may precede them.</summary>
internal static class CommandPath
{
    private static readonly Option[] Shared = SharedOptions();

    public static Command? Child(this Command parent, string word) =>
        parent.Subcommands.FirstOrDefault(child => child.Name == word || child.Aliases.Contains(word));

    /// <summary>
    /// Whether the arguments start with flags, followed by a command name. True for '--debug status', which must run
    /// that command rather than start a node. False for '--name status', where "status" is the flag's value.
    /// </summary>
    public static bool FollowsFlags(Command root, string[] args) => args is [['-', ..], ..]
        && args.Zip(args.Skip(1)).Any(pair => root.Child(pair.Second) is not null
            && (!pair.First.StartsWith('-') || pair.First.Contains('=', StringComparison.Ordinal)
                || EtcdFlagTable.IsSwitch(pair.First.TrimStart('-'))
                || Shared.Any(option => option is Option<bool> && option.Name == pair.First)));

    /// <summary>Turns '--endpoints X member list' into 'member list --endpoints X'.</summary>
    /// <exception cref="UsageException">The command is missing or unknown, or another option precedes it.</exception>
    public static string[] MoveToFront(Command root, string[] args)
    {
        List<string> path = [], options = [], help = [];

        // Skip a leading program name, as System.CommandLine does, so that 'docker run IMAGE kvorum status' works.
        var command = root;
        var at = args is [var first, ..] && Path.GetFileName(first) == root.Name ? 1 : 0;
        for (; at < args.Length && command.Subcommands.Count > 0; at++)
        {
            var word = args[at] is "-o" or ['-', 'o', '=', ..] ? $"--output{args[at][2..]}" : args[at];
            var name = OptionTypos.NameOf(word);
            if (command.Child(word) is { } child)
            {
                path.Add(word);
                command = child;
            }
            else if (word is "--help" or "-h" || (word == "--version" && command == root))
            {
                help.Add(word);
            }
            else if (Shared.Concat(command.Options).FirstOrDefault(one => one.Name == name) is { } option)
            {
                options.Add(word);
                if (name == word && option is not Option<bool> && at + 1 < args.Length)
                {
                    options.Add(args[++at]);
                }
            }
            else
            {
                throw UsageErrors.Refusal(command, word.StartsWith('-')
                    ? EarlyOption(root, command, args[at..])
                    : CommandSuggestion.Unknown(command, args[at..]));
            }
        }

        if (!Help.IsRunnable(command) && help.Count == 0)
        {
            throw UsageErrors.Refusal(command, CommandSuggestion.Missing(command));
        }

        // Drop the leading options for help, version and completion, so that these also work through a shell alias that
        // includes connection options.
        return help.Count > 0 || path is ["help" or "version" or "completion"]
            ? [.. path, .. help, .. args[at..]]
            : [.. path, .. options, .. args[at..]];
    }

    private static string EarlyOption(Command root, Command group, string[] words)
    {
        var command = words.Aggregate(group, (parent, word) => parent.Child(word) ?? parent);
        var options = (command == root ? root.Child("serve") ?? root : command).Options;
        string[] own = [.. options.Concat(group.Options).Where(one => !one.Hidden).Select(one => one.Name)];
        var name = OptionTypos.NameOf(words[0]);
        return own.Contains(name) || name == "--"
            ? $"Expected a command before {UserInputText.Quote(name)}: only connection options and --output may "
                + "precede it."
            : new OptionTypos(root, [.. Shared.Select(one => one.Name), .. own, "--help"]).Explain(name);
    }

    private static Option[] SharedOptions()
    {
        var client = new Command("client") { OutputFormat.Option() };
        new ClientOptions().AddTo(client);
        return [.. client.Options];
    }
}
