using System.CommandLine;
using Kvorum.Client;
using Kvorum.Commands.Client;

namespace Kvorum.Commands.Load;

/// <summary>'kvorum load FILE': writes the keys of a JSON export to a running cluster.</summary>
internal sealed class LoadCommand
{
    private readonly Argument<string> _file = new("FILE")
    {
        Description = "The output of 'kvorum get --prefix --output json', 'etcdctl get -w json' or "
            + "'consul kv export'; '-' reads stdin.",
    };

    private readonly Option<string?> _stripPrefix = new("--strip-prefix")
    {
        Description = "Remove this from the start of each key; every key must have it.",
        HelpName = "PREFIX",
    };

    private readonly Option<string?> _addPrefix = new("--add-prefix")
    {
        Description = "Put this before each key. No slash is added.",
        HelpName = "PREFIX",
    };

    private readonly Option<string?> _leased = new("--leased")
    {
        Description = "For keys that had a lease: skip, or permanent to load them without one. "
            + "[default: refuse the file]",
        HelpName = "CHOICE",
    };

    private readonly Option<bool> _allowEmpty = new("--allow-empty")
    {
        Description = "Accept a file of etcdctl in which all values are empty, as they are with --keys-only.",
    };

    private readonly Option<bool> _dryRun = new("--dry-run")
    {
        Description = "Only check the file and count its keys.",
    };

    public static Command Create()
    {
        var load = new LoadCommand();
        load._leased.AcceptOnlyFromAmong(LoadOptions.Skip, LoadOptions.Permanent);
        var command = new Command(
            "load",
            "Write the keys of a JSON export, overwriting those that exist. The whole file is checked first. "
            + "Loading is not atomic, and is safe to repeat.")
        {
            load._file, load._stripPrefix, load._addPrefix, load._leased, load._allowEmpty, load._dryRun,
        };
        return command.WithClient((parsed, cluster, _) => load.RunAsync(parsed, cluster));
    }

    private async Task<int> RunAsync(ParseResult parsed, KvorumClient cluster)
    {
        var argument = parsed.GetRequiredValue(_file);
        var path = argument is "-" ? null : PathArgument.Read("FILE", argument);
        if (path is not null && !File.Exists(path))
        {
            var found = Directory.Exists(path) ? "a directory" : "nothing";
            throw new UsageException($"FILE: expected a file, found {found} at {path}.");
        }

        var options = new LoadOptions
        {
            StripPrefix = parsed.GetValue(_stripPrefix) ?? "",
            AddPrefix = parsed.GetValue(_addPrefix) ?? "",
            Leased = parsed.GetValue(_leased),
            AllowsEmpty = parsed.GetValue(_allowEmpty),
        };
        using var file = SeekableInput.Open(path);
        var run = new LoadRun(cluster, file, path ?? "stdin", options);
        return await Interruption.RunAsync(cancel => run.RunAsync(parsed.GetValue(_dryRun), parsed.Format(), cancel))
            .ConfigureAwait(false);
    }
}
