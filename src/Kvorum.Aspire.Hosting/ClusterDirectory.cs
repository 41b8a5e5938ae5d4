using System.Diagnostics;
using System.Net;
using System.Net.Sockets;
using System.Text.Json;

namespace Kvorum.Aspire.Hosting;

internal sealed record NodePorts(int Client, int Peer);

/// <summary>
/// Locks a cluster's directory, and chooses each node's ports and flags based on the files of earlier runs.
/// </summary>
/// <remarks>
/// Ports are reused so that bookmarks keep working. They may still change, even all at once: a node with data finds
/// its peers through <c>--initial-cluster</c>, and the members then update their addresses.
/// </remarks>
internal sealed class ClusterDirectory : IDisposable
{
    public const string Host = "127.0.0.1";
    public const string FileName = "aspire.json";

    private const int NodesMax = 9;
    private const int PortStep = 10;
    private const int FileBytesMax = 64 * 1024;

    // Ports lie below the ephemeral range, so that an outgoing connection cannot take the port of a restarting node.
    private const int FreePortMin = 10_000;
    private const int FreePortMax = 19_999;

    private static readonly TimeSpan StopWaitDefault = TimeSpan.FromSeconds(30);
    private static readonly TimeSpan StopPollInterval = TimeSpan.FromMilliseconds(100);

    /// <summary>The ports that this process has assigned to nodes, which may not be listening yet.</summary>
    private static readonly HashSet<int> Reserved = [];

    private readonly string _path;
    private readonly FileStream _file;
    private readonly List<int> _reserved = [];
    private readonly int _founders;
    private readonly bool _isEstablished;

    /// <param name="stopWait">How long the nodes of an earlier run may take to stop.</param>
    /// <exception cref="InvalidOperationException">The cluster cannot start; the message names the setting.</exception>
    public ClusterDirectory(string path, int nodes, int? port, TimeSpan? stopWait = null)
    {
        _path = path;
        _file = OpenLocked(path);
        try
        {
            WaitForOldNodes(stopWait ?? StopWaitDefault);
            int[] stored = [.. Enumerable.Range(0, NodesMax).Where(HasData)];
            if (stored is [.., var last] && last >= nodes)
            {
                throw new InvalidOperationException(
                    $"nodes: expected at least {last + 1} for the cluster in '{path}', found {nodes}. Delete that "
                    + "directory to start empty, or choose another with WithDataDirectory. To keep the data, run "
                    + "'kvorum member remove' for the last nodes and delete their subdirectories.");
            }

            var previous = Read();
            _founders = stored.Length == 0 ? nodes : Math.Min(nodes, previous?.Founders ?? stored[^1] + 1);
            _isEstablished = stored.Length > _founders / 2;
            Ports = ChoosePorts(nodes, port, previous?.Ports ?? []);
            _file.SetLength(0);
            JsonSerializer.Serialize(_file, new Layout(_founders, Ports), JsonSerializerOptions.Web);
            _file.Flush();
        }
        catch
        {
            Dispose();
            throw;
        }
    }

    public IReadOnlyList<NodePorts> Ports { get; }

    public static void Validate(int nodes, int? port)
    {
        ArgumentOutOfRangeException.ThrowIfLessThan(nodes, 1);
        ArgumentOutOfRangeException.ThrowIfGreaterThan(nodes, NodesMax);
        ArgumentOutOfRangeException.ThrowIfLessThan(port ?? 1, 1, nameof(port));
        ArgumentOutOfRangeException.ThrowIfGreaterThan(
            port ?? 1, IPEndPoint.MaxPort - (PortStep * (nodes - 1)), nameof(port));
    }

    /// <summary>The flags of <c>kvorum serve</c> for the node with this zero-based index.</summary>
    public string[] Flags(int index) =>
    [
        "--name", NameOf(index),
        "--data-dir", Path.Combine(_path, NameOf(index)),
        "--listen-client-urls", UrlOf(Ports[index].Client),
        "--listen-peer-urls", UrlOf(Ports[index].Peer),
        .. MembershipFlags(index),
    ];

    public void Dispose()
    {
        lock (Reserved)
        {
            Reserved.ExceptWith(_reserved);
            _reserved.Clear();
        }

        _file.Dispose();
    }

    private static string NameOf(int index) => $"n{index + 1}";

    private static string UrlOf(int port) => $"http://{Host}:{port}";

    private static FileStream OpenLocked(string path)
    {
        try
        {
            if (!Directory.Exists(path))
            {
                Directory.CreateDirectory(path);
                File.WriteAllText(Path.Combine(path, ".gitignore"), "*\n");
            }

            return File.Open(Path.Combine(path, FileName), FileMode.OpenOrCreate, FileAccess.ReadWrite, FileShare.None);
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            throw new InvalidOperationException(
                $"WithDataDirectory: expected a writable directory that no other running cluster uses. {e.Message}", e);
        }
    }

    private static bool IsLocked(string path)
    {
        try
        {
            File.Open(path, FileMode.Open, FileAccess.Read, FileShare.None).Dispose();
            return false;
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            return e is IOException and not (FileNotFoundException or DirectoryNotFoundException);
        }
    }

    /// <summary>
    /// Waits for the nodes of an earlier run to exit. After an Aspire AppHost is killed, its nodes keep their directory
    /// locks and ports until Aspire's orchestrator stops them.
    /// </summary>
    private void WaitForOldNodes(TimeSpan limit)
    {
        var startedAt = Stopwatch.GetTimestamp();
        var locks = Enumerable.Range(0, NodesMax).Select(index => Path.Combine(_path, NameOf(index), "lock"));
        while (locks.FirstOrDefault(IsLocked) is { } held)
        {
            if (Stopwatch.GetElapsedTime(startedAt) >= limit)
            {
                throw new InvalidOperationException(
                    $"WithDataDirectory: a node of an earlier run still holds '{held}' after {limit.TotalSeconds} s. "
                    + "Stop that process, or choose another directory.");
            }

            Thread.Sleep(StopPollInterval);
        }
    }

    private string[] MembershipFlags(int index)
    {
        if (HasData(index))
        {
            return InitialCluster(Ports.Count);
        }

        if (index >= _founders)
        {
            return ["--join", string.Join(',', Ports.Take(_founders).Select(ports => UrlOf(ports.Client)))];
        }

        // If the cluster already exists, an initial member that lost its data must get the cluster id from its peers.
        // It cannot compute the id again, because the id was derived from the ports of the first run.
        return _isEstablished
            ? [.. InitialCluster(Ports.Count), "--initial-cluster-state", "existing"]
            : [.. InitialCluster(_founders), "--initial-cluster-state", "new"];
    }

    private string[] InitialCluster(int count) =>
        ["--initial-cluster", string.Join(',', Ports.Take(count).Select((p, i) => $"{NameOf(i)}={UrlOf(p.Peer)}"))];

    private bool HasData(int index) => File.Exists(Path.Combine(_path, NameOf(index), "member.json"));

    /// <summary>
    /// Reads the ports and the number of initial members that an earlier run saved. Returns null if the file is new or
    /// corrupt, because the nodes can start without this information.
    /// </summary>
    private Layout? Read()
    {
        try
        {
            return _file.Length <= FileBytesMax
                && JsonSerializer.Deserialize<Layout>(_file, JsonSerializerOptions.Web) is { Founders: > 0 } layout
                ? layout
                : null;
        }
        catch (JsonException)
        {
            return null;
        }
    }

    private NodePorts[] ChoosePorts(int nodes, int? port, IReadOnlyList<NodePorts?> previous)
    {
        int[] clients = [.. Enumerable.Range(0, nodes).Select(index => port is { } first
            ? Require(first + (PortStep * index))
            : Prefer(previous.ElementAtOrDefault(index)?.Client))];
        return [.. clients.Select((client, i) => new NodePorts(client, Prefer(previous.ElementAtOrDefault(i)?.Peer)))];
    }

    private int Require(int port) => TryReserve(port) ? port : throw new InvalidOperationException(
        $"port: cannot listen on {Host}:{port}. Stop the program that uses it, or omit the setting.");

    private int Prefer(int? previous)
    {
        if (previous is >= FreePortMin and <= FreePortMax && TryReserve(previous.Value))
        {
            return previous.Value;
        }

        int[] candidates = [.. Enumerable.Range(FreePortMin, FreePortMax - FreePortMin + 1).Shuffle()];
        return Array.Find(candidates, TryReserve) is > 0 and var free ? free : throw new InvalidOperationException(
            $"Expected a free port on {Host} from {FreePortMin} to {FreePortMax}, found none.");
    }

    private bool TryReserve(int port)
    {
        using var socket = new Socket(AddressFamily.InterNetwork, SocketType.Stream, ProtocolType.Tcp);
        try
        {
            socket.Bind(new IPEndPoint(IPAddress.Loopback, port));
        }
        catch (SocketException)
        {
            return false;
        }

        lock (Reserved)
        {
            if (!Reserved.Add(port))
            {
                return false;
            }

            _reserved.Add(port);
            return true;
        }
    }

    /// <param name="Founders">How many nodes created the cluster. Later nodes join it.</param>
    private sealed record Layout(int Founders, IReadOnlyList<NodePorts?>? Ports);
}
