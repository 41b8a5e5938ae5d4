using System.Diagnostics;
using System.Net;
using Kvorum.Cli.Up;

namespace Kvorum.Cli.Verify;

/// <summary>Injects and heals the fault of one round.</summary>
/// <param name="target">The node that single-node faults hit.</param>
internal sealed class FaultInjector(
    ProcessCluster cluster, VerifySettings settings, LocalNode target, Random random, CancellationToken cancel)
{
    /// <summary>A quarter of the faults outlast the request timeout, which leaves outcomes unknown.</summary>
    private readonly TimeSpan _duration =
        TimeSpan.FromMilliseconds(random.Next(4) == 0 ? random.Next(6_000, 9_000) : random.Next(1_000, 4_000));

    private readonly LocalNode _peer = cluster.Nodes.Except([target]).ElementAt(random.Next(ProcessCluster.Size - 1));

    private string OnTarget => $"\"nodes\":[\"{target.Name}\"]";

    private string OnLink => $"\"from\":[\"{target.Name}\"],\"to\":[\"{_peer.Name}\"]";

    public Task RunAsync(string fault, KeyWorkload workload, Func<Task> compact)
    {
        // Large values also accompany a quarter of the other faults.
        workload.HasLargeValues = fault is "large-values"
            || (random.Next(4) == 0 && settings.Faults.Contains("large-values") && settings.Faults.Contains(fault));
        return fault switch
        {
            "kill" => KillAsync([target], _duration),
            "kill-all" => KillAsync(cluster.Nodes, TimeSpan.Zero),
            "pause" => PauseAsync(),
            "partition" => random.Next(3) == 0 ? UseLabAsync("cut", OnLink) : UseLabAsync("isolate", OnTarget),
            "delay" => UseLabAsync("delay", $"{OnLink},\"amount\":{random.Next(50, 600)}"),
            "full-disk" => UseLabAsync("full-disk", OnTarget),
            "memory" => LimitMemoryAsync(workload),
            "membership" => ReplaceMemberAsync(),
            "compaction" => RepeatAsync(compact),
            "upgrade" => RollAsync(program: null),
            "rollback" => RollAsync(settings.OldProgram),
            "finalize" => FinalizeAsync(),
            "large-values" or FaultSchedule.None => Task.Delay(_duration, cancel),
            _ => throw new UnreachableException(fault),
        };
    }

    private async Task KillAsync(IReadOnlyList<LocalNode> nodes, TimeSpan downtime)
    {
        await Task.WhenAll(nodes.Select(node => cluster.StopAsync(node, isGraceful: false, cancel)));
        await Task.Delay(downtime, cancel);
        foreach (var node in nodes)
        {
            cluster.Start(node);
        }
    }

    private async Task PauseAsync()
    {
        // A stopped node cannot notice that this process was killed. The shell does, and resumes it.
        using var guard = new Process();
        guard.StartInfo = new("/bin/sh", ["-c", $"trap '' INT TERM HUP; read -r line || kill -CONT {target.Pid}"])
        {
            RedirectStandardInput = true,
        };
        guard.Start();
        target.Pause();
        await Task.Delay(_duration, cancel).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        target.Resume();
        guard.Kill();
    }

    private async Task UseLabAsync(string kind, string fields)
    {
        // The expiry covers a timed-out request that takes effect after the heal.
        var fault = $$"""{"kind":"{{kind}}",{{fields}},"seconds":30}""";
        await cluster.SendAsync(target, HttpMethod.Post, "/lab/faults", fault, cancel);
        await Task.Delay(_duration, cancel);
        await cluster.SendAsync(target, HttpMethod.Post, "/lab/heal", null, cancel);
    }

    private async Task LimitMemoryAsync(KeyWorkload workload)
    {
        await cluster.StopAsync(target, isGraceful: true, cancel);
        cluster.Start(target, heapBytes: ProcessCluster.HeapBytes / 4);
        await cluster.WaitUntilServingAsync(cancel);
        workload.HasLargeValues = true;
        await Task.Delay(_duration, cancel);
    }

    private async Task ReplaceMemberAsync()
    {
        cluster.ExpectExit(target);
        await cluster.SendAsync(
            _peer, HttpMethod.Delete, $"/v1/members/{target.Name}", null, cancel, HttpStatusCode.NotFound);
        await Eventually.TrueAsync($"{target.Name} to exit as a removed member", () => target.WasRemoved, cancel);
        Directory.Delete(target.DataDir, recursive: true);
        cluster.Start(target, joins: true);
    }

    private async Task RepeatAsync(Func<Task> action)
    {
        const int Times = 8;
        for (var i = 0; i < Times; i++)
        {
            await action();
            await Task.Delay(_duration / Times, cancel);
        }
    }

    private async Task RollAsync(string? program)
    {
        foreach (var node in new[] { target, _peer }.Union(cluster.Nodes))
        {
            await cluster.StopAsync(node, isGraceful: true, cancel);
            cluster.Start(node, program);
            await cluster.WaitUntilServingAsync(cancel);
            await Task.Delay(_duration / 2, cancel);
        }
    }

    private async Task FinalizeAsync()
    {
        await cluster.SendAsync(target, HttpMethod.Post, "/v1/upgrade/finalize", null, cancel);
        await Task.Delay(_duration, cancel);
    }
}
