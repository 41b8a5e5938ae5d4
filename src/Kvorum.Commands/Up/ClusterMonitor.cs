using System.Diagnostics;

namespace Kvorum.Commands.Up;

/// <summary>
/// Monitors the nodes of 'kvorum up'. When one exits, it reports that and the current leader, and restarts the node if
/// the user presses Enter.
/// </summary>
internal sealed class ClusterMonitor(NodeStatus status, UpOutput output, Task stop)
{
    private static readonly TimeSpan PollInterval = TimeSpan.FromMilliseconds(100);

    private static readonly TimeSpan ElectionMax = TimeSpan.FromSeconds(10);

    /// <summary>Monitors the nodes until a stop is requested or all processes have exited.</summary>
    /// <param name="onRemoved">Called when a node has exited because it was removed from the cluster.</param>
    public async Task<int> RunAsync(IReadOnlyList<LocalNode> nodes, Action onRemoved)
    {
        var running = nodes.Where(node => !node.IsForeign).ToList();
        var down = new List<LocalNode>();
        while (true)
        {
            Task[] polling = down.Count > 0 ? [Task.Delay(PollInterval)] : [];
            await Task.WhenAny([stop, .. running.Select(node => node.Exited), .. polling]).ConfigureAwait(false);
            if (stop.IsCompleted)
            {
                return ExitCode.Done;
            }

            if (running.FindAll(node => !node.IsRunning) is [_, ..] ended)
            {
                running.RemoveAll(ended.Contains);
                down.AddRange(ended.Where(node => !node.WasRemoved));
                if (ended.Exists(node => node.WasRemoved))
                {
                    onRemoved();
                }

                if (!await ReportAsync(nodes, ended, down, running.Count).ConfigureAwait(false))
                {
                    return ExitCode.Failed;
                }
            }

            foreach (var node in down.FindAll(node => node.DetectForeign()))
            {
                down.Remove(node);
                UpOutput.StartedByHand(node);
            }

            if (down.Count > 0 && StandardStreams.WasEnterPressed())
            {
                down.ForEach(node => node.Start());
                down.ForEach(UpOutput.Restarted);
                running.AddRange(down);
                down.Clear();
            }
        }
    }

    /// <summary>Prints the leader, after waiting for the election that may follow a node's exit.</summary>
    public async Task ReportLeaderAsync(IReadOnlyList<LocalNode> nodes)
    {
        var members = nodes.Where(node => !node.WasRemoved).ToArray();
        for (var clock = Stopwatch.StartNew(); !stop.IsCompleted;)
        {
            var alive = Array.FindAll(
                members, node => node.IsForeign ? node.IsServed : node.IsRunning && !node.IsPaused);
            var reports = await status.AskAsync(alive).ConfigureAwait(false);
            var leader = Array.FindIndex(reports, report => report.IsLeader);
            var hasMajority = 2 * alive.Length > members.Length;
            if (!hasMajority || leader >= 0 || clock.Elapsed > ElectionMax)
            {
                UpOutput.Leader(hasMajority && leader >= 0 ? alive[leader] : null, alive.Length, members.Length);
                return;
            }

            await stop.WaitAsync(PollInterval).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        }
    }

    /// <returns>Whether any node is still running.</returns>
    private async Task<bool> ReportAsync(
        IReadOnlyList<LocalNode> nodes, List<LocalNode> ended, List<LocalNode> down, int runningCount)
    {
        var offersKey = runningCount > 0 && StandardStreams.OwnsTerminal;
        _ = StandardStreams.WasEnterPressed(); // Discard earlier input, so that it does not trigger a restart.
        ended.ForEach(node => output.NodeEnded(node, offersKey));
        if (runningCount == 0)
        {
            Console.Error.WriteLine("All nodes have exited.");
            return false;
        }

        await ReportLeaderAsync(nodes).ConfigureAwait(false);
        if (offersKey && down.Count > 0)
        {
            Console.Error.WriteLine($"Press Enter to restart {string.Join(", ", down.Select(node => node.Name))}.");
        }

        return true;
    }
}
