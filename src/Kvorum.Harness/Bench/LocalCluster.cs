using System.Diagnostics;
using System.Net;
using System.Net.Sockets;
using Kvorum.Commands;
using Kvorum.Node;
using Kvorum.Server.Hosting;
using Kvorum.Server.Settings;
using Microsoft.Extensions.Logging;

namespace Kvorum.Harness.Bench;

/// <summary>A cluster of three nodes in this process, with real log files and real loopback connections.</summary>
internal sealed class LocalCluster : IAsyncDisposable
{
    public const int Nodes = 3;

    private static readonly TimeSpan LeaderWaitMax = TimeSpan.FromSeconds(30);

    private readonly ServerOptions[] _options;
    private readonly ILoggerFactory _loggers;
    private readonly KvorumServer?[] _servers = new KvorumServer?[Nodes];

    private LocalCluster(ServerOptions[] options, ILoggerFactory loggers)
    {
        _options = options;
        _loggers = loggers;
    }

    public IEnumerable<KvorumNode> Running => _servers.OfType<KvorumServer>().Select(server => server.Node);

    public static async Task<LocalCluster> StartAsync(
        string directory, ILoggerFactory loggers, CancellationToken cancel)
    {
        var cluster = new LocalCluster(Options(directory), loggers);
        try
        {
            for (var i = 0; i < Nodes; i++)
            {
                await cluster.StartNodeAsync(i, cancel).ConfigureAwait(false);
            }

            await cluster.LeaderAsync(cancel).ConfigureAwait(false);
            return cluster;
        }
        catch
        {
            await cluster.DisposeAsync().ConfigureAwait(false);
            throw;
        }
    }

    /// <summary>Waits until all nodes agree on a leader, and returns it.</summary>
    public async Task<KvorumNode> LeaderAsync(CancellationToken cancel)
    {
        var began = Stopwatch.GetTimestamp();
        while (Stopwatch.GetElapsedTime(began) < LeaderWaitMax)
        {
            var leader = Running.FirstOrDefault(node => node.Status.Role == NodeRole.Leader);
            if (leader is not null && Running.All(node => node.Status.Leader == leader.Status.Node))
            {
                return leader;
            }

            await Task.Delay(TimeSpan.FromMilliseconds(10), cancel).ConfigureAwait(false);
        }

        throw new CommandFailedException(ExitCode.Broken, $"No leader within {LeaderWaitMax.TotalSeconds} s.");
    }

    /// <summary>Returns the index of a follower.</summary>
    public async Task<int> FollowerAsync(CancellationToken cancel)
    {
        var leader = await LeaderAsync(cancel).ConfigureAwait(false);
        return Array.FindIndex(_servers, server => server is not null && server.Node != leader);
    }

    public async Task StopNodeAsync(int number)
    {
        if (_servers[number] is { } server)
        {
            _servers[number] = null;
            await server.DisposeAsync().ConfigureAwait(false);
        }
    }

    public async Task<KvorumNode> StartNodeAsync(int number, CancellationToken cancel)
    {
        var server = await KvorumServer.StartAsync(_options[number], _loggers, cancel).ConfigureAwait(false);
        _servers[number] = server;
        return server.Node;
    }

    public async ValueTask DisposeAsync()
    {
        for (var i = 0; i < Nodes; i++)
        {
            await StopNodeAsync(i).ConfigureAwait(false);
        }
    }

    private static ServerOptions[] Options(string directory)
    {
        var ports = FreePorts(2 * Nodes);
        var members = Enumerable.Range(0, Nodes)
            .Select(i => new ClusterMember($"n{i + 1}", Local(ports[(2 * i) + 1])))
            .ToArray();
        return [.. members.Select((member, i) => new ServerOptions
        {
            Name = member.Name,
            DataPath = Path.Combine(directory, member.Name),
            ListenClientUrls = [Local(ports[2 * i])],
            AdvertiseClientUrls = [Local(ports[2 * i])],
            ListenPeerUrls = [member.PeerUrl],
            FirstNodeWait = TimeSpan.Zero,
            InitialCluster = members,
            InitialClusterToken = $"bench-{Environment.ProcessId}",
        })];
    }

    private static Uri Local(int port) => new($"http://127.0.0.1:{port}");

    /// <summary>
    /// Gets free ports from the operating system. Each port stays bound until all have been assigned, so that no port
    /// is returned twice.
    /// </summary>
    private static int[] FreePorts(int count)
    {
        var listeners = Enumerable.Range(0, count).Select(_ => new TcpListener(IPAddress.Loopback, 0)).ToArray();
        try
        {
            return [.. listeners.Select(listener =>
            {
                listener.Start();
                return ((IPEndPoint)listener.LocalEndpoint).Port;
            })];
        }
        finally
        {
            foreach (var listener in listeners)
            {
                listener.Dispose();
            }
        }
    }
}
