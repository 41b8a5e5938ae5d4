using System.CommandLine;
using Kvorum.Commands.Client;
using Kvorum.Server.Documents;

namespace Kvorum.Commands.Members;

/// <summary>The options and output shared by the commands that change the membership.</summary>
internal sealed class MemberOptions
{
    private readonly Option<bool> _dryRun = new("--dry-run")
    {
        Description = "Only print the resulting quorum; exit with 1 if the change would be rejected.",
    };

    private readonly Option<bool> _wait = new("--wait")
    {
        Description = "Wait for completion; '--wait false' returns once the change is accepted.",
        DefaultValueFactory = _ => true,
    };

    private readonly Option<string?> _waitTimeout = new("--wait-timeout")
    {
        Description = "How long to wait, such as 30s or 5m. [default: 60s]",
        HelpName = "TIME",
    };

    /// <summary>Adds the options, and validates them before the change is sent.</summary>
    public Command Bind(Command command, Func<ParseResult, MemberCalls, CancellationToken, Task<int>> change)
    {
        command.Add(_dryRun);
        command.Add(_wait);
        command.Add(_waitTimeout);
        return command.WithClient((parsed, cluster, cancel) =>
        {
            WaitLimit(parsed);
            return change(parsed, new MemberCalls(cluster), cancel);
        });
    }

    public bool IsDryRun(ParseResult parsed) => parsed.GetValue(_dryRun);

    public MemberWait Wait(ParseResult parsed, MemberCalls calls) => new(calls, WaitLimit(parsed));

    private TimeSpan WaitLimit(ParseResult parsed) =>
        OptionText.Duration("--wait-timeout", parsed.GetValue(_waitTimeout) ?? "60s", 1, 86_400_000);

    /// <summary>Waits for the change unless --wait is false, and prints the result.</summary>
    /// <param name="wait">
    /// Waits for completion and returns the new membership; null if there is nothing to wait for.
    /// </param>
    public async Task<int> FinishAsync(
        ParseResult parsed, byte[] response, string accepted, Func<Task<byte[]>>? wait, string done)
    {
        if (IsDryRun(parsed))
        {
            return PrintDryRun(parsed, response);
        }

        var isWaiting = wait is not null && parsed.GetValue(_wait);
        if (isWaiting && parsed.Format() == OutputFormat.Table)
        {
            await Console.Error.WriteLineAsync(accepted).ConfigureAwait(false);
        }

        var after = isWaiting && wait is not null ? await wait().ConfigureAwait(false) : null;
        var format = parsed.Format();
        if (format != OutputFormat.Table)
        {
            OutputFormat.Print(format, ChangeText.Json(response, after));
            return ExitCode.Done;
        }

        Console.WriteLine(after is null ? accepted : done);
        Console.WriteLine($"Now: {ChangeText.Voters(MembershipParser.Parse(after ?? response))}.");
        return ExitCode.Done;
    }

    private static int PrintDryRun(ParseResult parsed, byte[] response)
    {
        var refusal = NodeResponse.Read<ChangeResult>(response).Refusal;
        var format = parsed.Format();
        if (format != OutputFormat.Table)
        {
            OutputFormat.Print(format, ChangeText.Json(response, membersAfter: null));
        }
        else
        {
            Console.WriteLine(refusal is null ? "The change would be "
                + "accepted." : $"The change would be rejected: {refusal}");
            Console.WriteLine($"Now: {ChangeText.Voters(MembershipParser.Parse(response))}.");
            if (ChangeText.Plan(response) is { } plan)
            {
                Console.WriteLine($"Then: {plan}.");
            }
        }

        return refusal is null ? ExitCode.Done : ExitCode.Failed;
    }
}
