using System.Diagnostics;
using System.Runtime.InteropServices;
using Kvorum.Client;
using Kvorum.Server;
using Kvorum.Server.Doctor;

namespace Kvorum.Cli.Up;

/// <summary>The life of 'kvorum up': check, start, wait for a leader, show, watch, stop.</summary>
internal static class UpRun
{
    /// <summary>Recovery of a large data directory takes seconds; an election one or two.</summary>
    private static readonly TimeSpan LeaderMax = TimeSpan.FromSeconds(60);

    /// <summary>With a leader known, how long the table waits for the nodes that have not answered yet.</summary>
    private static readonly TimeSpan StragglersMax = TimeSpan.FromSeconds(3);

    private static readonly TimeSpan PollInterval = TimeSpan.FromMilliseconds(50);

    private static readonly TimeSpan AskMax = TimeSpan.FromSeconds(1);

    /// <summary>More than a node takes to give up its own graceful stop.</summary>
    private static readonly TimeSpan StopMax = TimeSpan.FromSeconds(20);

    public static async Task<int> RunAsync(UpSettings settings)
    {
        var stop = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
        using var interrupt = OnSignal(PosixSignal.SIGINT, stop);
        using var terminate = OnSignal(PosixSignal.SIGTERM, stop);
        using var hangUp = OnSignal(PosixSignal.SIGHUP, stop);

        var hasMirrors = settings.HasMirrors ?? LocalRedis.HasDataIn(settings.DataDir);
        var redis = hasMirrors ? LocalRedis.Find() : null; // Before anything is made.
        var (nodes, cluster, access) = Prepare(settings);
        var output = new UpOutput(settings.Format, settings.IsLab, access);
        var running = nodes.ToList();
        var owner = settings.IsLab
            ? new ProcessOwner(
                nodes, output, (name, member) => LocalNode.PlanJoin(settings.DataDir, cluster, access, name, member))
            : null;
        var mirrors = redis is not null ? LocalRedis.StartEach(redis, nodes) : [];
        var mirrorWatch = LocalRedis.WatchAsync(mirrors, output, stop.Task);
        try
        {
            var isOld = nodes.Any(node => Directory.Exists(node.DataDir));
            output.Starting(nodes.Count, settings.DataDir, isOld);
            foreach (var node in nodes)
            {
                node.Start();
            }

            var reports = await WaitForLeaderAsync(running, access, output, stop.Task).ConfigureAwait(false);
            if (reports is null || !await SecureAsync(running, access, stop.Task).ConfigureAwait(false))
            {
                return ExitCode.Done; // Ctrl-C came first.
            }

            output.Running(running, reports, settings.DataDir, cluster);
            if (owner is not null)
            {
                await owner.WatchAsync(stop.Task).ConfigureAwait(false);
                return ExitCode.Done;
            }

            return await WatchAsync(running, output, stop.Task).ConfigureAwait(false);
        }
        finally
        {
            stop.TrySetResult();
            await mirrorWatch.ConfigureAwait(false);
            var all = owner?.Nodes ?? nodes;
            output.Stopping(all);
            await StopAllAsync(all, output).ConfigureAwait(false);
            LocalRedis.StopAll(mirrors);
        }
    }

    private static PosixSignalRegistration OnSignal(PosixSignal signal, TaskCompletionSource stop) =>
        PosixSignalRegistration.Create(signal, context =>
        {
            context.Cancel = true;
            stop.TrySetResult();
        });

    private static (IReadOnlyList<LocalNode> Nodes, ClusterFile Cluster, LocalAccess Access) Prepare(
        UpSettings settings)
    {
        try
        {
            Directory.CreateDirectory(settings.DataDir);
            var cluster = ClusterFile.OpenOrDraw(settings);
            var access = new LocalAccess(settings.DataDir, cluster.IsSecure);
            var nodes = LocalNode.Plan(settings, cluster, access);
            var busy = nodes.SelectMany(node => new[] { node.ClientUrl, node.PeerUrl })
                .Select(PortOwner.DescribeIfBusy)
                .OfType<string>()
                .ToArray();
            if (busy.Length > 0)
            {
                var isOld = File.Exists(Path.Combine(settings.DataDir, ClusterFile.Name));
                throw new CommandFailedException(
                    ExitCode.Failed,
                    $"kvorum up: {string.Join(Environment.NewLine + "kvorum up: ", busy)}{Environment.NewLine}Stop "
                    + $"that process, or use another --port{(isOld ? " with another --data-dir" : "")}.");
            }

            cluster.SaveIfNew(settings.DataDir);
            if (access.Certificates is { } certificates && certificates.Ensure(DateTimeOffset.UtcNow))
            {
                Console.Error.WriteLine($"Created certificates; clients need {certificates.CaPath}");
            }

            return (nodes, cluster, access);
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            throw new CommandFailedException(ExitCode.Failed, $"kvorum up: cannot use '{settings.DataDir}': {e.Message}");
        }
    }

    /// <summary>The nodes' pictures once all know the same leader; null when asked to stop before.</summary>
    /// <param name="nodes">Those that turn out to be no members any more are taken out.</param>
    private static async Task<NodeReport[]?> WaitForLeaderAsync(
        List<LocalNode> nodes, LocalAccess access, UpOutput output, Task stop)
    {
        using var client = access.Connect(nodes);
        var clock = Stopwatch.StartNew();
        TimeSpan? leaderSince = null;
        while (!stop.IsCompleted)
        {
            foreach (var removed in nodes.FindAll(node => node.WasRemoved))
            {
                nodes.Remove(removed);
                output.NodeEnded(removed);
            }

            FailIfOneEnded(nodes);
            var reports = await Task.WhenAll(nodes.Select(node => AskAsync(client, node.ClientUrl, access)))
                .ConfigureAwait(false);
            leaderSince = reports.Any(report => report.IsLeader) ? leaderSince ?? clock.Elapsed : null;
            var allFollow = reports.All(report => report is { Problem: null, Leader: not null });

            // A new cluster accepts users only after every member has reported its version.
            var needsAll = access is { Certificates: not null, NeedsLogin: false };
            if (leaderSince is not null && (allFollow || (!needsAll && clock.Elapsed - leaderSince > StragglersMax)))
            {
                output.LeaderElected(clock.Elapsed);
                return reports;
            }

            if (clock.Elapsed > LeaderMax)
            {
                throw new CommandFailedException(
                    ExitCode.Unavailable,
                    $"kvorum up: no leader within {LeaderMax.TotalSeconds} s. See the logs: "
                    + string.Join(", ", nodes.Select(node => node.LogPath)));
            }

            await Task.WhenAny(stop, Task.Delay(PollInterval)).ConfigureAwait(false);
        }

        return null;
    }

    /// <summary>A node's status or, where that needs a login, what its public metrics say about the leader.</summary>
    private static async Task<NodeReport> AskAsync(KvorumClient client, Uri url, LocalAccess access)
    {
        var attempt = await GetAsync("/").ConfigureAwait(false);
        if (attempt.Answer is { IsSuccess: true } status)
        {
            return NodeReport.Parse(url, status.Body, DateTimeOffset.UtcNow, TimeSpan.Zero);
        }

        if (attempt.Answer?.AccessError is null
            || (await GetAsync("/metrics").ConfigureAwait(false)).Answer is not { IsSuccess: true } page)
        {
            return new NodeReport { Endpoint = url, Problem = attempt.Problem };
        }

        access.NeedsLogin = true;
        var metrics = page.Text.Split('\n');
        var isLeader = metrics.Contains("etcd_server_is_leader 1");
        return new NodeReport
        {
            Endpoint = url,
            State = isLeader ? "Leader" : "Follower",
            IsLeader = isLeader,
            Leader = metrics.Contains("etcd_server_has_leader 1") ? "unnamed" : null,
        };

        Task<Attempt<RestResponse>> GetAsync(string path) =>
            client.SendToAsync(url, RestRequest.Get(path), AskMax, CancellationToken.None);
    }

    /// <returns>False if Ctrl-C came first.</returns>
    private static async Task<bool> SecureAsync(List<LocalNode> nodes, LocalAccess access, Task stop)
    {
        if (access.Certificates is not null)
        {
            using var client = access.Connect(nodes);
            await Task.WhenAny(access.SecureAsync(client), stop).Unwrap().ConfigureAwait(false);
        }

        return !stop.IsCompleted;
    }

    private static void FailIfOneEnded(IReadOnlyList<LocalNode> nodes)
    {
        if (nodes.FirstOrDefault(node => node.Exited.IsCompleted) is { } ended)
        {
            throw new CommandFailedException(
                ExitCode.Failed,
                $"kvorum up: node {ended.Name} exited during startup ({ended.HowItEnded}). Last lines of "
                + $"{ended.LogPath}:{Environment.NewLine}  {string.Join(Environment.NewLine + "  ", ended.LogTail)}");
        }
    }

    /// <summary>Says when a node ends; comes back when asked to stop, or when none is left.</summary>
    private static async Task<int> WatchAsync(List<LocalNode> running, UpOutput output, Task stop)
    {
        while (running.Count > 0)
        {
            await Task.WhenAny([stop, .. running.Select(node => node.Exited)]).ConfigureAwait(false);
            if (stop.IsCompleted)
            {
                return ExitCode.Done;
            }

            foreach (var ended in running.Where(node => node.Exited.IsCompleted).ToArray())
            {
                running.Remove(ended);
                output.NodeEnded(ended);
            }
        }

        output.AllEnded();
        return ExitCode.Failed;
    }

    private static async Task StopAllAsync(IReadOnlyList<LocalNode> nodes, UpOutput output)
    {
        foreach (var node in nodes)
        {
            node.Terminate();
        }

        var all = Task.WhenAll(nodes.Select(node => node.Exited));
        if (await Task.WhenAny(all, Task.Delay(StopMax)).ConfigureAwait(false) != all)
        {
            output.Killing(nodes.Where(node => !node.Exited.IsCompleted));
            foreach (var node in nodes)
            {
                node.Kill();
            }

            await all.ConfigureAwait(false);
        }

        foreach (var node in nodes)
        {
            node.Dispose();
        }
    }
}
