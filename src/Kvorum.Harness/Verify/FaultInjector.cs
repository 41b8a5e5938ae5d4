using System.Diagnostics;
using System.Net;
using Kvorum.Commands.Up;
using Kvorum.Server.Documents;

namespace Kvorum.Harness.Verify;

/// <summary>Injects and heals the fault of one round.</summary>
/// <param name="target">The node that single-node faults hit.</param>
internal sealed class FaultInjector(
    ProcessCluster cluster, VerifySettings settings, DiagnosisCheck diagnosis, LocalNode target, Random random,
    CancellationToken cancel)
{
    /// <summary>
    /// If a fault's planned duration is at least this long, the fault is kept in place until <c>DiagnosisCheck</c> has
    /// seen it diagnosed.
    /// </summary>
    private static readonly TimeSpan LastingMin = TimeSpan.FromSeconds(6);

    /// <summary>
    /// The fault's duration. A quarter of the faults outlast the request timeout, to produce unknown outcomes.
    /// </summary>
    private readonly TimeSpan _duration =
        TimeSpan.FromMilliseconds(random.Next(4) == 0 ? random.Next(6_000, 9_000) : random.Next(1_000, 4_000));

    private readonly LocalNode _peer = cluster.Nodes.Except([target]).ElementAt(random.Next(ProcessCluster.Size - 1));

    private static string[] PartitionCodes => ["no-link", "no-leader-heard", Finding.VoterUnavailable];

    private string OnTarget => $"\"nodes\":[\"{target.Name}\"]";

    private string OnLink => $"\"from\":[\"{target.Name}\"],\"to\":[\"{_peer.Name}\"]";

    public Task RunAsync(string fault, KeyWorkload workload, Func<Task> compact)
    {
        // Write large values in a "large-values" round and, if that fault is enabled, in a quarter of the other rounds.
        workload.HasLargeValues = fault is "large-values"
            || (random.Next(4) == 0 && settings.Faults.Contains("large-values") && settings.Faults.Contains(fault));
        return fault switch
        {
            "kill" => KillAsync([target], () => HoldAsync(["node-down"])),
            "kill-all" => KillAsync(cluster.Nodes, () => Task.CompletedTask),
            "pause" => PauseAsync(),
            "partition" when random.Next(3) == 0 => UseLabAsync("cut", OnLink, PartitionCodes, isLink: true),
            "partition" => UseLabAsync("isolate", OnTarget, PartitionCodes),
            "delay" => DelayAsync(random.Next(50, 600)),
            "full-disk" => UseLabAsync("full-disk", OnTarget, ["disk-full"]),
            "hung-disk" => UseLabAsync("slow-disk", $"{OnTarget},\"amount\":60000", ["disk-hung"]),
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

    /// <param name="codes">
    /// The codes with which 'kvorum doctor' may report the fault; empty if the default settings tolerate the fault, so
    /// that no diagnosis is expected.
    /// </param>
    /// <param name="isLink">
    /// Whether the fault affects a link between two nodes. Such a fault must be diagnosed only if one of the two is the
    /// leader.
    /// </param>
    private async Task HoldAsync(string[] codes, bool isLink = false)
    {
        var since = Stopwatch.StartNew();
        var duration = Task.Delay(_duration, cancel);
        if (codes.Length > 0 && (!diagnosis.HasSeen(codes) || _duration >= LastingMin))
        {
            await diagnosis.RequireAsync(
                isLink ? [target, _peer] : [target], codes, since,
                leader => isLink && leader != target.Name && leader != _peer.Name);
        }

        await duration;
    }

    private Task DelayAsync(int milliseconds) => UseLabAsync(
        "delay", $"{OnLink},\"amount\":{milliseconds}", milliseconds > 400 ? ["high-latency"] : [], isLink: true);

    private async Task KillAsync(IReadOnlyList<LocalNode> nodes, Func<Task> downtime)
    {
        await Task.WhenAll(nodes.Select(node => cluster.StopAsync(node, isGraceful: false, cancel)));
        await downtime();
        foreach (var node in nodes)
        {
            cluster.Start(node);
        }
    }

    private async Task PauseAsync()
    {
        // A paused node cannot notice that this process has been killed, and would stay paused forever. A helper shell
        // therefore resumes the node if its standard input closes.
        var script = $"trap '' INT TERM HUP; read -r line || kill -CONT {target.Pid}";
        using var guard = OperatingSystem.IsWindows()
            ? null // No helper is needed on Windows, which kills the node together with this process.
            : Process.Start(new ProcessStartInfo("/bin/sh", ["-c", script]) { RedirectStandardInput = true });
        target.Pause();
        try
        {
            await HoldAsync(["not-reached", "node-down"]);
        }
        finally
        {
            target.Resume();
            guard?.Kill();
        }
    }

    private async Task UseLabAsync(string kind, string fields, string[] codes, bool isLink = false)
    {
        // Give the fault a one-minute lifetime. An attempt of this request that timed out may still take effect after
        // /lab/heal, and its fault would otherwise stay forever.
        var fault = $$"""{"kind":"{{kind}}",{{fields}},"seconds":60}""";
        await cluster.SendAsync(target, HttpMethod.Post, "/lab/faults", fault, cancel);
        await HoldAsync(codes, isLink);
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
