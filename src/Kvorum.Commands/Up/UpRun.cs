using System.Diagnostics;
using System.Runtime.InteropServices;
using Kvorum.Commands.Client;
using Kvorum.Server.Documents;
using Kvorum.Server.Hosting;

namespace Kvorum.Commands.Up;

/// <summary>
/// Runs 'kvorum up': starts the nodes, waits for a leader, prints the cluster and monitors it until Ctrl-C.
/// </summary>
internal static class UpRun
{
    /// <summary>How long to wait for a leader, including the recovery of a large data directory.</summary>
    private static readonly TimeSpan LeaderMax = TimeSpan.FromSeconds(60);

    /// <summary>How long to wait for the remaining nodes once there is a leader.</summary>
    private static readonly TimeSpan StragglersMax = TimeSpan.FromSeconds(3);

    private static readonly TimeSpan PollInterval = TimeSpan.FromMilliseconds(50);

    /// <summary>
    /// How long nodes may take to stop before they are killed. It exceeds their own shutdown timeout.
    /// </summary>
    private static readonly TimeSpan StopMax = TimeSpan.FromSeconds(20);

    public static async Task<int> RunAsync(UpSettings settings)
    {
        var stop = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
        using var interrupt = OnSignal(PosixSignal.SIGINT, stop);
        using var terminate = OnSignal(PosixSignal.SIGTERM, stop);
        using var hangUp = OnSignal(PosixSignal.SIGHUP, stop);

        // Suppress the runtime's SIGCONT handling. After Ctrl-Z and 'bg' it would reconfigure the terminal, and the
        // resulting SIGTTOU would suspend all nodes.
        using var resume = OperatingSystem.IsWindows()
            ? null
            : PosixSignalRegistration.Create(PosixSignal.SIGCONT, context => context.Cancel = true);

        var hasMirrors = settings.HasMirrors ?? LocalRedis.HasDataIn(settings.DataDir);
        var redis = hasMirrors ? LocalRedis.Find() : null; // Fail before creating any files.
        try
        {
            var cluster = ClusterFile.LoadOrCreate(settings);
            CreateDirectory(settings, cluster);
            using var held = await RunningCluster.TryLockAsync(settings.DataDir).ConfigureAwait(false)
                ?? throw AlreadyRunning(settings.DataDir);
            return await RunAsync(settings, cluster, redis, stop).ConfigureAwait(false);
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            throw new CommandFailedException(
                ExitCode.Failed, $"kvorum up: cannot use '{settings.DataDir}': {e.Message}");
        }
    }

    private static async Task<int> RunAsync(
        UpSettings settings, ClusterFile cluster, string? redis, TaskCompletionSource stop)
    {
        var access = new LocalAccess(settings.DataDir, cluster.IsSecure);
        var nodes = Prepare(settings, cluster, access);
        var own = nodes.FindAll(node => !node.IsForeign);
        var output = new UpOutput(settings, access);
        var supervisor = settings.IsLab
            ? new ProcessSupervisor(
                own, output, (name, member) => LocalNode.PlanJoin(settings, cluster, access, name, member, nodes))
            : null;
        using var status = new NodeStatus(nodes, access);
        var watch = new ClusterMonitor(status, output, stop.Task);
        var mirrors = redis is not null ? LocalRedis.StartEach(redis, own, access.ProtectRedis()) : [];
        var mirrorWatch = LocalRedis.WatchAsync(mirrors, stop.Task);
        try
        {
            if (!cluster.IsSecure)
            {
                // Record the endpoints now, so that other kvorum commands can find the cluster. For a secure cluster
                // this is done later, because such a cluster refuses clients until its root user exists.
                Publish();
            }

            output.Starting(nodes.Count, isOld: nodes.Exists(node => Directory.Exists(node.DataDir)));
            own.ForEach(node => node.Start());
            var reports = await WaitForLeaderAsync(nodes, status, access, output, stop.Task).ConfigureAwait(false);
            if (reports is null || !await SecureAsync(nodes, access, stop.Task).ConfigureAwait(false))
            {
                return ExitCode.Done; // A stop was requested during startup.
            }

            Publish();
            output.Running(nodes, reports, cluster);
            if (supervisor is null)
            {
                return await watch.RunAsync(nodes, Publish).ConfigureAwait(false);
            }

            await supervisor.WatchAsync(
                () =>
                {
                    Publish();
                    return watch.ReportLeaderAsync([.. nodes.Union(supervisor.Nodes)]);
                },
                stop.Task).ConfigureAwait(false);
            return ExitCode.Done;
        }
        finally
        {
            stop.TrySetResult();
            await mirrorWatch.ConfigureAwait(false);
            await StopAllAsync(supervisor?.Nodes ?? own).ConfigureAwait(false);
            LocalRedis.StopAll(mirrors);
        }

        void Publish()
        {
            var members = nodes.Where(node => !node.WasRemoved).Select(node => LocalNode.UrlText(node.ClientUrl));
            new RunningCluster(Environment.ProcessId, string.Join(',', members), access.Certificates?.CaPath)
                .Publish(settings.DataDir);
        }
    }

    /// <summary>
    /// Creates the data directory with a .gitignore, because it may hold a password and a private key.
    /// </summary>
    private static void CreateDirectory(UpSettings settings, ClusterFile cluster)
    {
        var dataDir = settings.DataDir;
        if (!Directory.Exists(dataDir))
        {
            // Check the ports first, so that a failed start leaves no directory behind.
            RequireFreePorts(Enumerable.Range(0, cluster.Nodes).Select(i => cluster.Port + (10 * i)), dataDir);
            Directory.CreateDirectory(dataDir);
            NewFile.Write(Path.Combine(dataDir, ".gitignore"), "*\n");
        }
    }

    private static CommandFailedException AlreadyRunning(string dataDir) => new(
        ExitCode.Failed,
        $"kvorum up: the cluster in '{dataDir}' is already running" + (RunningCluster.In(dataDir) is { } other
            ? $" at {other.Endpoints.Split(',')[0]}.{Environment.NewLine}To stop it, press Ctrl-C in its terminal, or "
                + $"run: {(OperatingSystem.IsWindows() ? "Stop-Process" : "kill")} {other.Pid}"
            : "."));

    private static PosixSignalRegistration OnSignal(PosixSignal signal, TaskCompletionSource stop) =>
        PosixSignalRegistration.Create(signal, context =>
        {
            context.Cancel = true;
            stop.TrySetResult();
        });

    private static List<LocalNode> Prepare(UpSettings settings, ClusterFile cluster, LocalAccess access)
    {
        var nodes = LocalNode.Plan(settings, cluster, access).ToList();
        if (nodes.TrueForAll(node => node.IsForeign))
        {
            throw new CommandFailedException(
                ExitCode.Failed,
                $"kvorum up: the cluster in '{settings.DataDir}' is already running at "
                + $"{LocalNode.UrlText(nodes[0].ClientUrl)}; its nodes were started by hand.");
        }

        RequireFreePorts(nodes.Where(node => !node.IsForeign).Select(node => node.ClientUrl.Port), settings.DataDir);
        cluster.SaveIfNew(settings.DataDir);
        if (access.Certificates is { } certificates && certificates.Ensure(DateTimeOffset.UtcNow))
        {
            Console.Error.WriteLine($"Created certificates; clients need {certificates.CaPath}");
        }

        return nodes;
    }

    /// <summary>Throws if a client port, or the peer port one above it, is in use.</summary>
    private static void RequireFreePorts(IEnumerable<int> clientPorts, string dataDir)
    {
        var busy = clientPorts.SelectMany(port => new[] { port, port + 1 })
            .Select(port => new Uri($"http://127.0.0.1:{port}"))
            .Select(PortOwner.DescribeIfBusy)
            .OfType<string>()
            .ToArray();
        if (busy.Length > 0)
        {
            var isOld = File.Exists(Path.Combine(dataDir, ClusterFile.Name));
            throw new CommandFailedException(
                ExitCode.Failed,
                $"kvorum up: {string.Join(Environment.NewLine + "kvorum up: ", busy)}{Environment.NewLine}Stop "
                + $"that process, or use another --port{(isOld ? " with another --data-dir" : "")}.");
        }
    }

    /// <summary>Waits for a leader and returns the nodes' status; null if asked to stop first.</summary>
    /// <param name="nodes">
    /// Nodes that turn out to have been removed from the cluster are dropped from this list.
    /// </param>
    private static async Task<NodeReport[]?> WaitForLeaderAsync(
        List<LocalNode> nodes, NodeStatus status, LocalAccess access, UpOutput output, Task stop)
    {
        var clock = Stopwatch.StartNew();
        TimeSpan? leaderSince = null;
        while (!stop.IsCompleted)
        {
            foreach (var removed in nodes.FindAll(node => node.WasRemoved))
            {
                nodes.Remove(removed);
                output.NodeEnded(removed, offersKey: false);
            }

            FailIfOneEnded(nodes);
            var reports = await status.AskAsync(nodes).ConfigureAwait(false);
            leaderSince = reports.Any(report => report.IsLeader) ? leaderSince ?? clock.Elapsed : null;
            var allFollow = reports.All(report => report is { Problem: null, Leader: not null });

            // Wait for all nodes if authentication still has to be enabled, because a new cluster can create users only
            // after every member has reported its version.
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

            await stop.WaitAsync(PollInterval).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        }

        return null;
    }

    /// <returns>False if a stop was requested in the meantime.</returns>
    private static async Task<bool> SecureAsync(List<LocalNode> nodes, LocalAccess access, Task stop)
    {
        if (access.Certificates is not null)
        {
            using var client = access.Connect(nodes);
            await Task.WhenAny(access.SecureAsync(client, nodes), stop).Unwrap().ConfigureAwait(false);

            // Remove --await-auth for later restarts. With it, a node would refuse clients after 'auth disable'.
            nodes.ForEach(node => node.Command = [.. node.Command.Where(flag => flag != LocalAccess.AwaitAuth)]);
        }

        return !stop.IsCompleted;
    }

    private static void FailIfOneEnded(IReadOnlyList<LocalNode> nodes)
    {
        if (nodes.FirstOrDefault(node => !node.IsRunning && !node.IsForeign) is { } ended)
        {
            throw new CommandFailedException(
                ExitCode.Failed,
                $"kvorum up: node {ended.Name} exited during startup ({ended.ExitDescription}). Last lines of "
                + $"{ended.LogPath}:{Environment.NewLine}  {string.Join(Environment.NewLine + "  ", ended.LogTail)}");
        }
    }

    private static async Task StopAllAsync(IReadOnlyList<LocalNode> nodes)
    {
        UpOutput.Stopping(nodes);
        foreach (var node in nodes)
        {
            node.Terminate();
        }

        var all = Task.WhenAll(nodes.Select(node => node.Exited));
        await all.WaitAsync(StopMax).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        if (!all.IsCompleted)
        {
            UpOutput.Killing(nodes.Where(node => !node.Exited.IsCompleted));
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
