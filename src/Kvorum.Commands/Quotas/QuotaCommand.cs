using System.CommandLine;
using System.Text.Json.Nodes;
using Kvorum.Client;
using Kvorum.Commands.Auth;
using Kvorum.Commands.Client;
using Kvorum.Commands.Keys;
using Kvorum.Protocol.Units;

namespace Kvorum.Commands.Quotas;

/// <summary>'kvorum quota': sets, lists and removes the quotas of prefixes and users.</summary>
internal static class QuotaCommand
{
    private const string Prefix = "prefix";
    private const string User = "user";
    private const string Default = "default";

    private static readonly (string Name, string Value, string Description)[] PrefixOptions =
    [
        ("--bytes", "SIZE", "For a prefix: the size of its keys and values, such as 512MiB."),
        ("--keys", "COUNT", "For a prefix: the number of its keys."),
    ];

    private static readonly (string Name, string Value, string Description)[] UserOptions =
    [
        ("--leases", "COUNT", "For a user: leases in the cluster."),
        ("--watchers", "COUNT", "For a user: watchers on each node."),
        ("--requests-per-second", "COUNT", "For a user: requests per second on each node."),
        ("--work", "COUNT", "For a user: the keys and KiB that one writing transaction may examine."),
    ];

    public static Command Create() => new("quota", "Limit what a prefix stores and what a user holds.")
    {
        Set(),
        new Command("list", "List the quotas with their use.").WithClient(ListAsync),
        WithSubject(new("remove", "Remove a quota with all its limits.")).WithClient(RemoveAsync),
    };

    private static Command Set()
    {
        var command = WithSubject(new("set", "Set limits of a quota and keep its others. 'none' clears a limit."));
        foreach (var (name, value, description) in PrefixOptions.Concat(UserOptions))
        {
            command.Add(new Option<string?>(name) { Description = description, HelpName = value });
        }

        return command.WithClient(SetAsync);
    }

    private static Command WithSubject(Command command)
    {
        var kind = new Argument<string>("KIND") { Description = "A prefix, a user, or the default for each user." };
        kind.AcceptOnlyFromAmong(Prefix, User, Default);
        command.Add(kind);
        command.Add(new Argument<string?>("NAME")
        {
            Description = "The prefix ('' for all keys) or the user's name.",
            Arity = ArgumentArity.ZeroOrOne,
        });
        return command;
    }

    private static (string Kind, string Name) SubjectOf(ParseResult parsed) =>
        (parsed.GetRequiredValue<string>("KIND"), parsed.GetValue<string?>("NAME")) switch
        {
            (Default, null) => (Default, ""),
            (Default, var name) => throw new UsageException($"NAME: expected none after 'default', found '{name}'."),
            (var kind, null) => throw new UsageException($"NAME: expected the {kind} after '{kind}', found none."),
            (User, { } name) => (User, KeyCalls.Required(name, "NAME")),
            (_, { } name) => (Prefix, name),
        };

    private static async Task<int> SetAsync(ParseResult parsed, KvorumClient cluster, CancellationToken cancel)
    {
        var (kind, name) = SubjectOf(parsed);
        var given = LimitsOf(parsed, kind);
        var quotas = await cluster.Quotas.ListAsync(cancel).ConfigureAwait(false);
        Task<IReadOnlyList<string>> setting;
        if (kind == Prefix)
        {
            var old = quotas.Prefixes.FirstOrDefault(one => one.Prefix == name)?.Limits;
            var limits = new PrefixLimits { Bytes = Limit("--bytes", old?.Bytes), Keys = Limit("--keys", old?.Keys) };
            setting = cluster.Quotas.SetPrefixAsync(name, limits, cancel);
        }
        else
        {
            var old = kind == User ? quotas.Users.FirstOrDefault(one => one.User == name)?.Limits : quotas.Default;
            var limits = new UserLimits
            {
                Leases = Limit("--leases", old?.Leases),
                Watchers = Limit("--watchers", old?.Watchers),
                RequestsPerSecond = Limit("--requests-per-second", old?.RequestsPerSecond),
                Work = Limit("--work", old?.Work),
            };
            setting = kind == User
                ? cluster.Quotas.SetUserAsync(name, limits, cancel)
                : cluster.Quotas.SetDefaultAsync(limits, cancel);
        }

        var warnings = await setting.ConfigureAwait(false);
        foreach (var warning in warnings)
        {
            Console.Error.WriteLine($"Warning: {ByteText.Shown(warning)}");
        }

        return AuthVerb.Print(parsed, ["OK"], new JsonObject { ["ok"] = true, ["warnings"] = warnings.ToJson() });

        long? Limit(string option, long? old) => given.GetValueOrDefault(option, old);
    }

    /// <summary>
    /// Returns the limits given on the command line, keyed by option name. The value is null for 'none'.
    /// </summary>
    private static Dictionary<string, long?> LimitsOf(ParseResult parsed, string kind)
    {
        var allowed = (kind == Prefix ? PrefixOptions : UserOptions).Select(option => option.Name).ToList();
        var expected = $"Expected at least one of {string.Join(", ", allowed)} for 'quota set {kind}'";
        var given = new Dictionary<string, long?>(StringComparer.Ordinal);
        foreach (var (name, _, _) in PrefixOptions.Concat(UserOptions))
        {
            if (parsed.GetValue<string?>(name) is { } text)
            {
                given[name] = allowed.Contains(name)
                    ? OptionText.Read(name, text, _ => LimitOf(text, isSize: name == "--bytes"))
                    : throw new UsageException($"{expected}, found {name}.");
            }
        }

        return given.Count > 0 ? given : throw new UsageException($"{expected}.");
    }

    private static long? LimitOf(string text, bool isSize) =>
        text.Trim().Equals("none", StringComparison.OrdinalIgnoreCase) ? null
        : (isSize ? Quantity.Bytes(text) : Quantity.Count(text)) is >= 0 and <= long.MaxValue and var limit
            ? (long?)limit
            : throw new FormatException(
                $"{(isSize ? "a size of 0 or more, such as 512MiB" : "a whole number of 0 or more")}, or none");

    private static async Task<int> RemoveAsync(ParseResult parsed, KvorumClient cluster, CancellationToken cancel)
    {
        var removal = SubjectOf(parsed) switch
        {
            (Prefix, var name) => cluster.Quotas.RemovePrefixAsync(name, cancel),
            (User, var name) => cluster.Quotas.RemoveUserAsync(name, cancel),
            _ => cluster.Quotas.RemoveDefaultAsync(cancel),
        };
        return await removal.ConfigureAwait(false)
            ? AuthVerb.Done(parsed)
            : throw new CommandFailedException(
                ExitCode.NotFound, "There is no such quota. 'kvorum quota list' shows those that exist.");
    }

    private static async Task<int> ListAsync(ParseResult parsed, KvorumClient cluster, CancellationToken cancel)
    {
        var quotas = await cluster.Quotas.ListAsync(cancel).ConfigureAwait(false);
        if (parsed.Format() == OutputFormat.Json)
        {
            return AuthVerb.Print(parsed, [], new JsonObject
            {
                ["prefixes"] = quotas.Prefixes.Select(UsageText.ToJson).ToJson(),
                ["users"] = quotas.Users.Select(one => new JsonObject
                {
                    ["user"] = one.User,
                    ["leases"] = one.Leases,
                    ["limits"] = QuotaJson.Of(one.Limits),
                }).ToJson(),
                ["default"] = QuotaJson.Of(quotas.Default),
            });
        }

        var text = new UsageText(parsed.Format());
        string[][] rows =
        [
            .. quotas.Prefixes.SelectMany(one => Rows(
                Prefix, text.Name(one.Prefix), QuotaJson.Of(one.Limits),
                name => name == "keys" ? one.Keys : one.Bytes)),
            .. Rows(Default, "", QuotaJson.Of(quotas.Default), _ => null),
            .. quotas.Users.SelectMany(one => Rows(
                User, text.Name(one.User), QuotaJson.Of(one.Limits), name => name == "leases" ? one.Leases : null)),
        ];
        text.Print(["KIND", "NAME", "RESOURCE", "USED", "LIMIT"], rows, whenEmpty: "No quotas.");
        return ExitCode.Done;

        IEnumerable<string[]> Rows(string kind, string name, JsonObject limits, Func<string, long?> used) =>
            limits.Select(limit => (string[])
            [
                kind, name, limit.Key.Replace('_', '-'),
                .. new[] { used(limit.Key), (long?)limit.Value }
                    .Select(number => limit.Key == "bytes" ? text.Size(number) : text.Count(number)),
            ]);
    }
}
