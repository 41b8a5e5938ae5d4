using System.Diagnostics;
using System.Net;
using DotNext.Net.Cluster.Consensus.Raft;
using DotNext.Net.Cluster.Consensus.Raft.Membership;
using DotNext.Net.Cluster.Consensus.Raft.StateMachine;
using Kvorum.TestSupport;

namespace Kvorum.Benchmarks;

/// <summary>
/// <c>compare-dotnext [rounds] [seconds per measurement]</c>: embedded writes beside DotNext.Net.Cluster, by turns,
/// with three nodes in one process, loopback TCP and real logs.
/// </summary>
/// <remarks>DotNext replicates entries of the same size into its no-op state machine, with default flushing.</remarks>
internal static class DotNextComparison
{
    public static async Task<int> RunAsync(Arguments arguments)
    {
        var (rounds, seconds) = (arguments.Count(0, 3), arguments.Count(1, 3));
        Console.WriteLine("| Writes per second | Kvorum | DotNext |\n|---|---:|---:|");
        foreach (var callers in (int[])[1, 64])
        {
            List<double> ours = [], theirs = [];
            while (ours.Count < rounds)
            {
                ours.Add(LoadReport.Parse(Programs.Run(
                    Programs.Published, $"bench --op put --clients {callers} --seconds {seconds} --output json")).Rate);
                theirs.Add(await DotNextAsync(callers, seconds));
            }

            Console.WriteLine($"| {callers} {(callers == 1 ? "caller" : "callers")} | {ours.Percentile(50):N0} "
                + $"| {theirs.Percentile(50):N0} |");
        }

        return 0;
    }

    private static async Task<double> DotNextAsync(int callers, int seconds)
    {
        using var workspace = new Workspace("dotnext");
        var members = Enumerable.Range(FreePorts.Block(3), 3)
            .Select(port => new IPEndPoint(IPAddress.Loopback, port)).ToArray();
        var logs = members.Select(member => new WriteAheadLog(
            new WriteAheadLog.Options { Location = $"{workspace.Path}/{member.Port}" },
            IStateMachine.CreateNoOp(snapshotThreshold: 1_000_000))).ToArray();
        var nodes = members.Zip(logs, (member, log) => NodeOf(member, members, log)).ToArray();
        try
        {
            await Task.WhenAll(nodes.Select(node => node.StartAsync(CancellationToken.None)));
            var elected = await nodes[0].WaitForLeaderAsync(TimeSpan.FromSeconds(30), CancellationToken.None);
            var leader = nodes[Array.FindIndex(members, member => member.Equals(elected.EndPoint))];
            await WriteAsync(leader, callers, TimeSpan.FromSeconds(1));
            return await WriteAsync(leader, callers, TimeSpan.FromSeconds(seconds));
        }
        finally
        {
            await Task.WhenAll(nodes.Select(node => node.DisposeAsync().AsTask()));
            await Task.WhenAll(logs.Select(log => log.DisposeAsync().AsTask()));
        }
    }

    private static RaftCluster NodeOf(IPEndPoint own, IPEndPoint[] members, WriteAheadLog log)
    {
        var configuration = new RaftCluster.TcpConfiguration(own)
        {
            ColdStart = false,
            ConfigurationStorage = null,
            LowerElectionTimeout = 1_000,
            UpperElectionTimeout = 2_000,
            TransmissionBlockSize = 64 * 1024,
        };
        var builder = ((InMemoryClusterConfigurationStorage<EndPoint>)configuration.ConfigurationStorage!) // In memory.
            .CreateInitialConfigurationBuilder();
        Array.ForEach(members, member => builder.Add(member));
        builder.Build();
        return new RaftCluster(configuration) { AuditTrail = log };
    }

    private static async Task<double> WriteAsync(RaftCluster leader, int callers, TimeSpan duration)
    {
        var (entry, watch, writes) = (new byte[16 + 256], Stopwatch.StartNew(), 0);
        await Task.WhenAll(Enumerable.Range(0, callers).Select(_ => Task.Run(async () =>
        {
            while (watch.Elapsed < duration)
            {
                await leader.ReplicateAsync(entry.AsMemory(), context: null, CancellationToken.None);
                Interlocked.Increment(ref writes);
            }
        })));
        return writes / watch.Elapsed.TotalSeconds;
    }
}
