using System.CommandLine;
using System.Globalization;
using System.Security.Cryptography;
using Kvorum.Commands;
using Kvorum.Commands.Serve;

namespace Kvorum.Harness.Sim;

/// <summary>The options that 'kvorum sim' and 'kvorum verify' share.</summary>
internal sealed class SimOptions
{
    private const long SeedsMax = 1_000_000_000;
    private const int MinutesMax = 100_000;
    private const int WorkersMax = 64;

    private readonly Option<string?> _seed = Optional(
        "--seed", "N", "First seed, decimal or 0x…; on its own, runs only that seed. Default: random, and printed.");

    private readonly Option<string?> _seeds = Optional(
        "--seeds", "N", "Number of consecutive seeds to run.");

    private readonly Option<string?> _minutes = Optional("--minutes", "N",
        "Stop after this duration, even if seeds remain.");

    private readonly Option<string?> _workers = Optional("--workers", "N", "Threads. Default: one per processor.");

    private readonly Option<string> _output = OutputFormat.Option();

    private readonly Option<string> _directory = new("--out")
    {
        Description = "Directory for the scenario and history page of a failing seed.",
        HelpName = "DIR",
        DefaultValueFactory = _ => ".",
    };

    /// <summary>
    /// Adds all options to a command, including --out, the directory for the files of a failing seed.
    /// </summary>
    public void AddTo(Command command) => Add(command, [_seed, _seeds, _minutes, _workers, _output, _directory]);

    /// <summary>
    /// Adds all options except --out. Used by the command that searches for deliberately injected bugs.
    /// </summary>
    public void AddHuntTo(Command command) => Add(command, [_seed, _seeds, _minutes, _workers, _output]);

    /// <summary>Adds all options except --minutes and --out. Used by 'kvorum verify determinism'.</summary>
    public void AddSeedsTo(Command command) => Add(command, [_seed, _seeds, _workers, _output]);

    /// <summary>Adds only --seed and --output.</summary>
    public void AddSeedTo(Command command) => Add(command, [_seed, _output]);

    /// <summary>Adds only --seed and --workers.</summary>
    public void AddSearchTo(Command command) => Add(command, [_seed, _workers]);

    public bool HasSeed(ParseResult parsed) => parsed.GetValue(_seed) is not null;

    public string Format(ParseResult parsed) => parsed.GetRequiredValue(_output);

    public string Directory(ParseResult parsed) =>
        Path.GetFullPath(PathArgument.Read("--out", parsed.GetRequiredValue(_directory)));

    /// <summary>Returns the value of --seed, or a new random seed if the option is absent.</summary>
    public ulong Seed(ParseResult parsed)
    {
        if (parsed.GetValue(_seed) is not { } text)
        {
            // A run uses consecutive seeds, starting at this one. Pick a random multiple of 1,000, so that they are
            // unlikely to overlap with the seeds of an earlier run, and keep it short enough to read aloud.
            return (ulong)RandomNumberGenerator.GetInt32(int.MaxValue) * 1_000;
        }

        var isHex = text.StartsWith("0x", StringComparison.OrdinalIgnoreCase);
        var style = isHex ? NumberStyles.AllowHexSpecifier : NumberStyles.None;
        return ulong.TryParse(isHex ? text[2..] : text, style, null, out var seed)
            ? seed
            : throw new UsageException($"--seed: expected a 64-bit number, decimal or 0x…, found '{text}'");
    }

    /// <summary>The value of --seeds; null if the option is absent.</summary>
    public long? Seeds(ParseResult parsed) => Number(parsed, _seeds, SeedsMax);

    public TimeSpan? Time(ParseResult parsed) =>
        Number(parsed, _minutes, MinutesMax, Amount.Minutes) is { } minutes ? TimeSpan.FromMinutes(minutes) : null;

    public int Workers(ParseResult parsed) =>
        (int)(Number(parsed, _workers, WorkersMax) ?? Math.Min(WorkersMax, Environment.ProcessorCount));

    public static long? Number(
        ParseResult parsed, Option<string?> option, long max, Func<string, long, long, long>? read = null)
    {
        if (parsed.GetValue(option) is not { } text)
        {
            return null;
        }

        try
        {
            return (read ?? Amount.Count)(text, 1, max);
        }
        catch (FormatException e)
        {
            throw new UsageException($"{option.Name}: expected {e.Message}, found '{text}'");
        }
    }

    public static Option<string?> Optional(string name, string helpName, string description) =>
        new(name) { Description = description, HelpName = helpName };

    private static void Add(Command command, Option[] options)
    {
        foreach (var option in options)
        {
            command.Add(option);
        }
    }
}
