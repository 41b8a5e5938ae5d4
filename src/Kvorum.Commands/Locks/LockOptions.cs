using System.CommandLine;
using System.Globalization;
using System.Text.Json.Nodes;
using Kvorum.Client;
using Kvorum.Commands.Client;
using Kvorum.Commands.Keys;

namespace Kvorum.Commands.Locks;

/// <summary>What locks and elections have in common on the command line.</summary>
internal sealed class LockOptions
{
    private const int TtlMinMilliseconds = 1_000;
    private const int TtlMaxMilliseconds = 3_600_000;

    private readonly Option<string> _ttl = new("--ttl")
    {
        Description = "How long a failed holder blocks others, such as 10s.",
        HelpName = "TIME",
        DefaultValueFactory = _ => "10s",
    };

    private readonly Option<string> _output = OutputFormat.Option();

    public void AddTo(Command command)
    {
        command.Add(_ttl);
        command.Add(_output);
    }

    public string Output(ParseResult parsed) => parsed.GetRequiredValue(_output);

    public TimeSpan Ttl(ParseResult parsed) =>
        OptionText.Duration("--ttl", parsed.GetRequiredValue(_ttl), TtlMinMilliseconds, TtlMaxMilliseconds);

    /// <summary>One line about who holds or leads.</summary>
    /// <param name="value">What a leader proclaimed; null for a lock.</param>
    public static string Line(string format, Bytes key, long token, string? value) => format switch
    {
        OutputFormat.Json => OutputFormat.Line(
            new JsonObject { ["key"] = key.ToString(), ["token"] = token }.WithOptional("value", value)),
        OutputFormat.Simple => string.Create(
            CultureInfo.InvariantCulture, $"{ByteText.Shown(key)}, {token}{(value is null ? "" : ", ")}{Shown(value)}"),
        _ => string.Create(
            CultureInfo.InvariantCulture,
            $"{ByteText.Shown(key)} (token {token}){(value is null ? "" : ": ")}{Shown(value)}"),
    };

    public static void ReportWaiting(KeyValue ahead) =>
        Console.Error.WriteLine($"Waiting for {ByteText.Shown(ahead.Key)} to be released; press Ctrl-C to stop.");

    /// <summary>Others have written it: it must stay on its line, and say nothing to the terminal.</summary>
    private static string Shown(string? value) => value is null ? "" : ByteText.Shown(value);

    /// <summary>Holds on until somebody asks for the end.</summary>
    /// <exception cref="CommandFailedException">It was lost before.</exception>
    public static async Task<int> HoldAsync(HeldLock held, CancellationToken asked)
    {
        using var either = CancellationTokenSource.CreateLinkedTokenSource(asked, held.Lost);
        await Task.Delay(Timeout.Infinite, either.Token).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        return asked.IsCancellationRequested ? ExitCode.Done : throw Lost(held);
    }

    public static CommandFailedException Lost(HeldLock held) => new(
        ExitCode.Failed,
        $"Lost {held}: its lease was not renewed in time, or its key was deleted, or the cluster was restored. "
        + "Another client may hold it.");
}
