using System.CommandLine;
using System.Globalization;
using System.Text.Json.Nodes;
using Kvorum.Client;
using Kvorum.Commands.Client;
using Kvorum.Commands.Keys;

namespace Kvorum.Commands.Locks;

/// <summary>Options and output shared by 'lock' and 'elect'.</summary>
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

    /// <summary>Formats the line that announces a lock's holder or an election's leader.</summary>
    /// <param name="value">The value that an election's leader proclaimed; null for a lock.</param>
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

    /// <summary>
    /// Escapes a value that another client wrote, so that it cannot add lines or terminal control sequences.
    /// </summary>
    private static string Shown(string? value) => value is null ? "" : ByteText.Shown(value);

    /// <summary>Waits, holding the lock, until the command is interrupted.</summary>
    /// <exception cref="CommandFailedException">The lock was lost first.</exception>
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
