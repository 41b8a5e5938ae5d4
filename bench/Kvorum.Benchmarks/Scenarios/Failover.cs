using System.Diagnostics;

namespace Kvorum.Benchmarks;

/// <summary>Measures the milliseconds from a leader's failure to the next acknowledged write.</summary>
internal static class Failover
{
    private const int AttemptsMax = 2_000;

    private static readonly TimeSpan AttemptInterval = TimeSpan.FromMilliseconds(10);

    /// <summary>Sends SIGKILL, which closes the leader's connections, and restarts the node afterwards.</summary>
    public static Task<double> KillLeaderAsync(StoreNode[] nodes) => MeasureAsync(
        nodes,
        leader => leader.Process.Kill(),
        leader =>
        {
            leader.Process.WaitForExit();
            leader.Start(StoreNode.InitialCluster(nodes));
        });

    /// <summary>Sends SIGSTOP, which leaves the leader's connections open, and resumes the node afterwards.</summary>
    public static Task<double> FreezeLeaderAsync(StoreNode[] nodes) => MeasureAsync(
        nodes, leader => leader.Process.SetPaused(true), leader => leader.Process.SetPaused(false));

    private static async Task<double> MeasureAsync(StoreNode[] nodes, Action<StoreNode> fail, Action<StoreNode> heal)
    {
        Array.ForEach(nodes, node => node.WaitUntilHealthy());
        Array.ForEach(nodes, node => WaitUntilConnected(node, peers: nodes.Length - 1));
        var leader = nodes[Http.IndexOfLeader(nodes.Select(node => node.Url))];
        using var caller = new StoreCaller(nodes.First(node => node != leader).Url);
        await caller.PutAsync("failover", "before");
        var clock = Stopwatch.StartNew();
        fail(leader);
        await WriteAsync(caller);
        clock.Stop();
        heal(leader);
        return clock.Elapsed.TotalMilliseconds;
    }

    /// <summary>Waits for all peer connections, which a node that has just returned needs for an election.</summary>
    public static void WaitUntilConnected(StoreNode node, int peers) => Http.Poll(() =>
    {
        var metrics = Http.Get($"{node.Url}/metrics").Split('\n');
        var connected = metrics.Count(line => line.EndsWith(" 1", StringComparison.Ordinal)
            && line.Split('{')[0] is "kvorum_peer_connected" or "etcd_network_active_peers");
        return connected == peers ? metrics : null;
    });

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
            await Task.WhenAny(written.Task, Task.Delay(AttemptInterval));
            if (written.Task.IsCompleted)
            {
                return;
            }

            _ = TryPutAsync();
        }

        throw new TimeoutException($"Expected a new leader, but none of {AttemptsMax} puts succeeded.");

        async Task TryPutAsync()
        {
            try
            {
                await caller.PutAsync("failover", "after");
                written.TrySetResult();
            }
            catch (Exception error) when (TenantCaller.IsFailure(error))
            {
                // Puts can fail until the cluster has a new leader.
            }
        }
    }
}
