using System.CommandLine;
using System.Runtime.InteropServices;
using Kvorum.Client;

namespace Kvorum.Commands.Shell;

/// <summary>The shell's main loop, which reads lines from a terminal, a pipe or a file.</summary>
internal sealed class ShellRun(ShellCluster cluster, ShellLocks locks, Command root)
{
    private const int CandidatesMax = 100;

    private static readonly TimeSpan CompletionMax = TimeSpan.FromSeconds(1);

    private readonly ShellSession _session = new(cluster, locks, root);

    /// <summary>Whether input and output are a terminal with cursor movement, which the line editor needs.</summary>
    public static bool HasTerminal =>
        !Console.IsInputRedirected && !Console.IsOutputRedirected
        && Environment.GetEnvironmentVariable("TERM") is not "dumb";

    /// <summary>Prompts for lines until the user quits. An error is printed and does not end the loop.</summary>
    public async Task<int> RunInteractiveAsync(History history, CancellationToken cancel)
    {
        await GreetAsync(cancel).ConfigureAwait(false);
        var input = new TerminalInput(history, Names);
        while (!_session.IsOver && input.Read(Prompt) is { } line)
        {
            var hadNoProblem = history.Problem is null;
            history.Add(line);
            if (hadNoProblem && history.Problem is { } problem)
            {
                Console.Error.WriteLine(problem);
            }

            await RunAsync(line, cancel).ConfigureAwait(false);
            if (CommandWords.Read(line).Problem is not null)
            {
                Console.WriteLine("Press Up to edit the line.");
            }
        }

        return ExitCode.Done;
    }

    /// <summary>Runs all lines, without a prompt.</summary>
    /// <returns>The exit code of the first line that failed, or 0.</returns>
    public async Task<int> RunAllAsync(ScriptReader script, CancellationToken cancel)
    {
        var code = ExitCode.Done;
        await cluster.FindAsync(cancel).ConfigureAwait(false); // Discover all nodes, for failover.
        while (!_session.IsOver && script.ReadLine() is { } line)
        {
            var result = await _session.RunAsync(line, cancel).ConfigureAwait(false);
            code = code == ExitCode.Done ? result : code;
        }

        return code;
    }

    private string Prompt => cluster.Used is { } node ? $"[{node}] >> " : "[? or 'help'] >> ";

    /// <summary>Runs one line. Ctrl-C cancels that line without ending the shell.</summary>
    private async Task RunAsync(string line, CancellationToken cancel)
    {
        using var end = CancellationTokenSource.CreateLinkedTokenSource(cancel);
        using var interrupt = PosixSignalRegistration.Create(PosixSignal.SIGINT, context =>
        {
            context.Cancel = true;
            end.Cancel();
        });
        await _session.RunAsync(line, end.Token).ConfigureAwait(false);
    }

    private async Task GreetAsync(CancellationToken cancel)
    {
        var view = await cluster.StatusAsync(cancel).ConfigureAwait(false);
        var answered = view.Answered.Count();
        var leader = view.Answered.FirstOrDefault(node => node.IsLeader)?.Name;
        var via = view.Nodes.Select(node => node.Via?.Member).OfType<string>().FirstOrDefault();
        Console.WriteLine(answered == 0
            ? $"No node responded: {string.Join("; ", view.Nodes.Select(node => $"{node.Title}: {node.Problem}"))}. "
                + "Each command retries."
            : $"{answered} of {view.Nodes.Count} nodes reachable{(via is null ? "" : $" through {via}")}; "
                + $"{(leader is null ? "no leader" : $"{leader} is the leader")}. 'help' lists the commands, Tab "
                + "completes, 'quit' exits.");
        ErrorText.SuggestIfAllRefused(view.Nodes.Select(node => node.Causes));
    }

    /// <summary>
    /// Returns the candidates for Tab completion. There are none if the cluster does not respond in time.
    /// </summary>
    private IEnumerable<string> NamesOf(ShellCompletion completion) => completion.Kind switch
    {
        WordKind.Command => ShellVerb.All.Select(verb => verb.Name),
        WordKind.Node => [.. cluster.View.Answered.Select(node => node.Name), "all"],
        WordKind.Key => KeysAsync(completion.Prefix).GetAwaiter().GetResult(),
        _ => [],
    };

    private IReadOnlyList<string> Names(ShellCompletion completion) => [.. NamesOf(completion)];

    /// <summary>
    /// Lists the first keys with a prefix, for Tab completion. If more keys match, it also includes the last matching
    /// key, so that the listed keys have the same longest common prefix as all matching keys.
    /// </summary>
    private async Task<IReadOnlyList<string>> KeysAsync(string prefix)
    {
        var options = new ListOptions
        {
            Limit = CandidatesMax,
            IsKeysOnly = true,
            Consistency = ReadConsistency.Local,
            Timeout = CompletionMax,
        };
        try
        {
            var keys = cluster.All();
            var first = await keys.ListAsync(KeyRange.Prefix(prefix), options).ConfigureAwait(false);
            var last = first.HasMore
                ? await keys.ListAsync(KeyRange.Prefix(prefix), options with { Limit = 1, IsDescending = true })
                    .ConfigureAwait(false)
                : null;
            return [.. first.Items.Concat(last?.Items ?? []).Select(item => item.Key.ToString())];
        }
        catch (KvorumClientException)
        {
            return [];
        }
    }
}
