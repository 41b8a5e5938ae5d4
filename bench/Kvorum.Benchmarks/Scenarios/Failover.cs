using System.Diagnostics;

namespace Kvorum.Benchmarks;

/// <summary>Measures for how many milliseconds a leader's failure holds up writes.</summary>
internal static class Failover
{
    private const int AttemptsMax = 2_000;
    private const int FailuresPerRound = 3;

    private static readonly TimeSpan AttemptInterval = TimeSpan.FromMilliseconds(10);
    private static readonly TimeSpan TimeBeforeFreeze = TimeSpan.FromMilliseconds(200);

    /// <summary>Each round has new nodes, and only one store runs at a time.</summary>
    public static async Task<string> CompareAsync(int rounds)
    {
        var table = new ComparisonTable();
        string[] programs = [Programs.Etcd, Programs.Published];
        foreach (var program in Enumerable.Range(0, rounds).SelectMany(round => Turns.Order(programs, round)))
        {
            using var workspace = new Workspace("failover");
            var nodes = workspace.StartCluster(program, 3);
            var store = program == Programs.Etcd ? program : "Kvorum";
            for (var i = 0; i < FailuresPerRound; i++)
            {
                table.Add("killed leader: until a new put succeeds, ms", "", store, await KillAsync(nodes));
                table.Add(
                    "frozen leader: until a new put succeeds, ms", "", store,
                    await FreezeAsync(nodes, TimeNewPutAsync));
                table.Add(
                    "frozen leader: wait of a put under way, ms", "", store,
                    await FreezeAsync(nodes, TimePutUnderWayAsync));
            }
        }

        return table.ToStringWithSpread();
    }

    /// <summary>Also waits for all peer connections, which a node that has returned needs for an election.</summary>
    public static StoreNode WaitForLeader(StoreNode[] nodes)
    {
        Array.ForEach(nodes, node => node.WaitUntilHealthy());
        Array.ForEach(nodes, node => WaitUntilConnected(node, peers: nodes.Length - 1));
        return nodes[Http.IndexOfLeader(nodes.Select(node => node.Url))];
    }

    /// <summary>
    /// Starts puts until one succeeds. They overlap, because a put that was forwarded to the failed leader can hang
    /// until its timeout, which would hide the time of the election.
    /// </summary>
    public static async Task WriteAsync(StoreCaller caller)
    {
        var written = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
        for (var attempt = 0; attempt < AttemptsMax; attempt++)
        {
            // Waiting first gives the signal time to take effect, so the failed leader cannot commit the put.
            await ((Task)written.Task).WaitAsync(AttemptInterval)
                .ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            if (written.Task.IsCompleted)
            {
                return;
            }

            _ = AttemptAsync();
        }

        throw new TimeoutException($"Expected a new leader, but none of {AttemptsMax} puts succeeded.");

        async Task AttemptAsync()
        {
            if (await TryPutAsync(caller))
            {
                written.TrySetResult();
            }
        }
    }

    /// <summary>Sends SIGKILL, which closes the leader's connections, and restarts the node afterwards.</summary>
    private static async Task<double> KillAsync(StoreNode[] nodes)
    {
        var leader = WaitForLeader(nodes);
        using var caller = new StoreCaller(nodes.First(node => node != leader).Url);
        var time = await TimeNewPutAsync(caller, leader.Process.Kill);
        await leader.Process.WaitForExitAsync();
        leader.Start(StoreNode.InitialCluster(nodes));
        return time;
    }

    /// <summary>Sends SIGSTOP, which leaves the leader's connections open, and resumes the node afterwards.</summary>
    private static async Task<double> FreezeAsync(StoreNode[] nodes, Func<StoreCaller, Action, Task<double>> measure)
    {
        var leader = WaitForLeader(nodes);
        using var caller = new StoreCaller(nodes.First(node => node != leader).Url);
        var time = await measure(caller, () => leader.Process.SetPaused(true));
        leader.Process.SetPaused(false);
        return time;
    }

    private static async Task<double> TimeNewPutAsync(StoreCaller caller, Action fail)
    {
        await caller.PutAsync("failover", "before");
        var clock = Stopwatch.StartNew();
        fail();
        await WriteAsync(caller);
        return clock.Elapsed.TotalMilliseconds;
    }

    /// <summary>Makes one put after another while the leader fails, and returns the longest wait.</summary>
    private static async Task<double> TimePutUnderWayAsync(StoreCaller caller, Action fail)
    {
        await caller.PutAsync("failover", "before");
        var failing = Task.Run(async () =>
        {
            await Task.Delay(TimeBeforeFreeze);
            fail();
            await Task.Delay(AttemptInterval); // The signal must take effect before the last put begins.
        });
        var longest = 0.0;
        for (var isLast = false; !isLast;)
        {
            isLast = failing.IsCompleted;
            longest = Math.Max(longest, await TimePutWithRetriesAsync(caller));
        }

        await failing;
        return longest;
    }

    private static async Task<double> TimePutWithRetriesAsync(StoreCaller caller)
    {
        for (var clock = Stopwatch.StartNew(); clock.Elapsed < StoreCaller.Limit;)
        {
            if (await TryPutAsync(caller))
            {
                return clock.Elapsed.TotalMilliseconds;
            }

            await Task.Delay(AttemptInterval);
        }

        throw new TimeoutException($"Expected a new leader, but no put succeeded within {StoreCaller.Limit}.");
    }

    private static async Task<bool> TryPutAsync(StoreCaller caller)
    {
        try
        {
            await caller.PutAsync("failover", "after");
            return true;
        }
        catch (Exception error) when (TenantCaller.IsFailure(error))
        {
            return false; // Puts can fail until the cluster has a new leader.
        }
    }

    private static void WaitUntilConnected(StoreNode node, int peers) => Http.Poll(() =>
    {
        var metrics = Http.Get($"{node.Url}/metrics").Split('\n');
        var ones = metrics.Where(line => line.EndsWith(" 1", StringComparison.Ordinal))
            .ToLookup(line => line.Split('{')[0]);

        // Kvorum exports both families, and its earlier releases only the first.
        var connected = Math.Max(ones["kvorum_peer_connected"].Count(), ones["etcd_network_active_peers"].Count());
        return connected == peers ? metrics : null;
    });
}
