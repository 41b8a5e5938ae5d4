using System.Diagnostics;
using System.Globalization;
using System.Net;
using System.Net.NetworkInformation;
using System.Net.Sockets;
using System.Text;
using Kvorum.Commands.Client;
using Kvorum.Commands.Serve;
using Kvorum.Server.Cluster;
using Kvorum.Server.Hosting;

namespace Kvorum.Commands.Up;

/// <summary>One node of a 'kvorum up' cluster, with its addresses, command line and child process.</summary>
internal sealed class LocalNode : IDisposable
{
    private const int SignalExitBase = 128;
    private const int NodesMax = 16;

    /// <summary>The file that exists in a data directory once the node belongs to a cluster.</summary>
    public const string MemberFile = "member.json";

    private static readonly TimeSpan ConnectTimeout = TimeSpan.FromMilliseconds(500);

    private readonly CappedLog _log;
    private Process? _process;

    private LocalNode(string name, Uri clientUrl, Uri peerUrl, string dataDir, string logPath)
    {
        Name = name;
        ClientUrl = clientUrl;
        PeerUrl = peerUrl;
        DataDir = dataDir;
        _log = new CappedLog(logPath);
    }

    public string Name { get; }

    public Uri ClientUrl { get; }

    public Uri PeerUrl { get; }

    public string DataDir { get; }

    public string LogPath => _log.FilePath;

    public IReadOnlyList<string> LogTail => _log.Tail;

    public bool HasData => File.Exists(Path.Combine(DataDir, MemberFile));

    private static string PlainSymbols => OperatingSystem.IsWindows() ? @"-_./:=\" : "-_./:=,+@%";

    private bool HasEngineFiles => Directory.Exists(EngineChoice.PathIn(DataDir));

    /// <summary>The program and arguments of the node's 'serve' command.</summary>
    public IReadOnlyList<string> Command { get; set; } = [];

    /// <summary>The URL of the node's Redis mirror; null for none.</summary>
    public string? MirrorUrl { get; private set; }

    /// <summary>How many nodes keep their data in this machine's memory. Those on RocksDB need no share.</summary>
    private int LocalNodes { get; set; }

    /// <summary>Whether no other node has data, so that this one cannot be the wiped first node of a cluster.</summary>
    private bool IsAlone { get; set; }

    public int Pid { get; private set; }

    /// <summary>Completes when the process exits.</summary>
    public Task Exited { get; private set; } = Task.CompletedTask;

    public bool IsRunning => !Exited.IsCompleted;

    /// <summary>Whether the node was started by hand, in which case 'up' neither starts nor stops it.</summary>
    public bool IsForeign { get; private set; }

    /// <summary>Whether some process listens on the node's port and has locked its data directory.</summary>
    /// <remarks>The port is looked up first, because probing the lock could make a starting node fail.</remarks>
    public bool IsServed =>
        HasData && HasListener(ClientUrl.Port) && RunningCluster.IsLocked(Path.Combine(DataDir, "lock"));

    /// <summary>Whether the process is suspended.</summary>
    public bool IsPaused { get; private set; }

    /// <summary>Called for each line of the node's stdout. The line is also logged.</summary>
    public Action<string>? OnOutput { get; set; }

    /// <summary>Whether the node exited because it was removed from the cluster.</summary>
    public bool WasRemoved => Exited.IsCompleted
        && LogTail.Any(line => line.Contains(RemovalDetector.RemovedText, StringComparison.Ordinal));

    /// <summary>
    /// Creates a cluster's nodes without starting them. The result contains the initial members. It also contains each
    /// node that joined later and has data in this directory, unless another program is using that node's port. Node i
    /// has client port PORT+10·(i−1); its peer port is one higher.
    /// </summary>
    public static IReadOnlyList<LocalNode> Plan(UpSettings settings, ClusterFile cluster, LocalAccess access)
    {
        var dataDir = settings.DataDir;
        var nodes = Enumerable.Range(0, NodesMax)
            .Select(i => (Name: $"n{i + 1}", Port: cluster.Port + (10 * i)))
            .Where((node, i) => i < cluster.Nodes || File.Exists(Path.Combine(dataDir, node.Name, MemberFile)))
            .Select(node => At(dataDir, node.Name, node.Port, access.Scheme))
            .Where((node, i) =>
                node.DetectForeign() || i < cluster.Nodes || PortOwner.DescribeIfBusy(node.ClientUrl) is null)
            .ToArray();

        // Each node's --initial-cluster lists only the initial members and that node itself, not the other nodes that
        // joined later. The cluster id is derived from this list, and an initial member that has lost its data
        // directory must derive the same id again.
        var first = nodes[..cluster.Nodes];
        var engine = settings.Engine ?? EngineOf(nodes);
        var inMemory = nodes.Count(node =>
            settings.Engine is null && node.HasData ? !node.HasEngineFiles : engine is not EngineKind.RocksDb);
        foreach (var node in nodes)
        {
            var members = string.Join(
                ',', first.Union([node]).Select(member => $"{member.Name}={UrlText(member.PeerUrl)}"));
            node.LocalNodes = inMemory;
            node.IsAlone = nodes.Length == 1;
            node.Command =
            [
                .. ProgramPath.ThisProgram(),
                "serve",
                "--name", node.Name,
                "--data-dir", Path.GetFullPath(node.DataDir),
                "--listen-client-urls", UrlText(node.ClientUrl),
                "--listen-peer-urls", UrlText(node.PeerUrl),
                "--initial-cluster", members,
                "--initial-cluster-token", cluster.Token,
                .. access.ServeFlags,
                .. settings.NodeFlags,
                .. engine is null || (settings.Engine is null && node.HasData) ? Array.Empty<string>()
                    : ["--engine", EngineChoice.NameOf(engine.Value)],
            ];
        }

        return nodes;
    }

    /// <summary>
    /// Creates a node that joins a lab cluster, with ports derived from the number in its name. Returns null if the
    /// name is invalid or the ports are in use.
    /// </summary>
    /// <param name="member">The client URL of the member to join through.</param>
    /// <param name="planned">The nodes that were started with the cluster.</param>
    public static LocalNode? PlanJoin(
        UpSettings settings, ClusterFile cluster, LocalAccess access, string name, Uri member, List<LocalNode> planned)
    {
        if (!int.TryParse(name.AsSpan(1), CultureInfo.InvariantCulture, out var number) || number is < 1 or > NodesMax)
        {
            return null;
        }

        var node = At(settings.DataDir, name, cluster.Port + (10 * (number - 1)), access.Scheme);
        var added = planned.Exists(other => other.Name == name) ? 0 : Math.Max(1, number - planned.Count);
        node.LocalNodes = Math.Max(1, planned[0].LocalNodes + added);
        node.Command = JoinCommand(
            name, Path.GetFullPath(node.DataDir), node.ClientUrl.Port, node.LocalNodes, UrlText(member), access,
            settings);
        if (PortOwner.DescribeIfBusy(node.ClientUrl) is null && PortOwner.DescribeIfBusy(node.PeerUrl) is null)
        {
            return node;
        }

        node.Dispose();
        return null;
    }

    public static string UrlText(Uri url) => url.GetLeftPart(UriPartial.Authority);

    /// <summary>The node's 'serve' command, quoted so that it can be pasted into a shell.</summary>
    public string CommandLine => LineOf(Command);

    /// <summary>Quotes a command for a POSIX shell or, on Windows, for PowerShell with its call operator.</summary>
    public static string LineOf(IEnumerable<string> command) =>
        (OperatingSystem.IsWindows() ? "& " : "") + string.Join(' ', command.Select(Quoted));

    /// <summary>
    /// Returns the command line that starts one more node and joins it to the cluster. The new node's name and ports
    /// follow this node's, such as n4 after n3.
    /// </summary>
    public string JoinLine(string memberUrl, LocalAccess access, UpSettings settings)
    {
        var name = $"n{int.Parse(Name.AsSpan(1), CultureInfo.InvariantCulture) + 1}";
        var directory = Path.Combine(Path.GetDirectoryName(Path.GetFullPath(DataDir)) ?? "", name);
        return LineOf(JoinCommand(name, directory, ClientUrl.Port + 10, LocalNodes + 1, memberUrl, access, settings));
    }

    /// <summary>
    /// Checks whether a process that this program did not start is running this node, and stores the result in
    /// <see cref="IsForeign"/>. Call it only while the child process is not running.
    /// </summary>
    public bool DetectForeign() => IsForeign = IsServed;

    /// <summary>Configures a Redis mirror. Call it before <see cref="Start"/>.</summary>
    public void MirrorTo(string url, string? passwordPath)
    {
        MirrorUrl = url;
        var options = passwordPath is null ? "" : $"?password-file={Uri.EscapeDataString(passwordPath)}";
        Command = [.. Command, "--mirror", url + options];
    }

    /// <summary>Starts the node's process, or restarts it after an exit.</summary>
    public void Start(Action<IDictionary<string, string?>>? editEnvironment = null)
    {
        var start = new ProcessStartInfo(Command[0], Command.Skip(1).Append(ServeCommand.ExitWhenStdinCloses))
        {
            // The node stops when this pipe closes, so it does not outlive this process.
            RedirectStandardInput = true,
            RedirectStandardOutput = true,
            RedirectStandardError = true,
            StandardOutputEncoding = Encoding.UTF8,
            StandardErrorEncoding = Encoding.UTF8,
            UseShellExecute = false,
        };
        start.Environment.TryAdd("KVORUM_LOCAL_NODES", $"{Math.Max(1, LocalNodes)}");
        if (IsAlone)
        {
            start.Environment.TryAdd("KVORUM_FIRST_NODE_WAIT", "0");
        }

        editEnvironment?.Invoke(start.Environment);
        var process = Process.Start(start) ?? throw new InvalidOperationException($"'{Command[0]}' did not start.");
        _process?.Dispose();
        _process = process;
        Pid = process.Id;
        IsPaused = false;
        process.OutputDataReceived += (_, line) => HandleOutput(line.Data);
        process.ErrorDataReceived += (_, line) => Log(line.Data);
        process.BeginOutputReadLine();
        process.BeginErrorReadLine();
        Exited = process.WaitForExitAsync();
    }

    /// <summary>
    /// Describes how the process exited, such as "exit code 70" or "killed by signal 9". Read it only after
    /// <see cref="Exited"/> has completed.
    /// </summary>
    public string ExitDescription => DescribeExit(_process?.ExitCode ?? 0);

    public static string DescribeExit(int exitCode) => exitCode > SignalExitBase && !OperatingSystem.IsWindows()
        ? string.Create(CultureInfo.InvariantCulture, $"killed by signal {exitCode - SignalExitBase}")
        : string.Create(CultureInfo.InvariantCulture, $"exit code {exitCode}");

    /// <summary>Asks the node to stop gracefully. A paused node is resumed first, so that it can react.</summary>
    public void Terminate()
    {
        Resume();
        Send(ProcessSignals.Terminate);
    }

    public void Pause()
    {
        if (!IsPaused) // Never suspend twice, because Windows would then need two resumes.
        {
            Send(ProcessSignals.Pause);
        }

        IsPaused = IsRunning;
    }

    public void Resume()
    {
        if (IsPaused)
        {
            Send(ProcessSignals.Resume);
            IsPaused = false;
        }
    }

    public void Kill()
    {
        if (_process is { HasExited: false } process)
        {
            process.Kill();
        }

        IsPaused = false;
    }

    public void Dispose()
    {
        _process?.Dispose();
        _log.Dispose();
    }

    /// <summary>Whether a loopback port accepts a connection, which is closed again without any data.</summary>
    internal static bool AcceptsConnection(int port)
    {
        using var timeout = new CancellationTokenSource(ConnectTimeout);
        try
        {
            using var socket = new Socket(AddressFamily.InterNetwork, SocketType.Stream, ProtocolType.Tcp);
            socket.ConnectAsync(IPAddress.Loopback, port, timeout.Token).AsTask().GetAwaiter().GetResult();
            return true;
        }
        catch (Exception error) when (error is SocketException or OperationCanceledException)
        {
            return false;
        }
    }

    /// <summary>
    /// Looks for a listener in the system's list. From macOS 27, that has only the caller's own listeners
    /// (dotnet/runtime#133960), so macOS also tries to connect. Binding the port could make a starting node fail.
    /// </summary>
    private static bool HasListener(int port) =>
        IPGlobalProperties.GetIPGlobalProperties().GetActiveTcpListeners().Any(at => at.Port == port)
        || (OperatingSystem.IsMacOS() && AcceptsConnection(port));

    /// <summary>
    /// Returns RocksDB if all nodes with data use it, so that a node that lost its data gets the same engine. Otherwise
    /// returns null.
    /// </summary>
    private static EngineKind? EngineOf(IEnumerable<LocalNode> nodes)
    {
        var areOnDisk = nodes.Where(node => node.HasData)
            .Select(node => node.HasEngineFiles)
            .Distinct()
            .ToArray();
        return areOnDisk is [true] ? EngineKind.RocksDb : null;
    }

    public static LocalNode At(string dataDir, string name, int port, string scheme = "http") => new(
        name,
        new Uri($"{scheme}://127.0.0.1:{port}"),
        new Uri($"{scheme}://127.0.0.1:{port + 1}"),
        Path.Combine(dataDir, name),
        Path.Combine(dataDir, $"{name}.log"));

    private static string[] JoinCommand(
        string name, string dataDir, int port, int nodes, string memberUrl, LocalAccess access, UpSettings settings) =>
    [
        .. ProgramPath.ThisProgram(),
        "serve",
        "--name", name,
        "--data-dir", dataDir,
        "--listen-client-urls", string.Create(CultureInfo.InvariantCulture, $"{access.Scheme}://127.0.0.1:{port}"),
        "--listen-peer-urls", string.Create(CultureInfo.InvariantCulture, $"{access.Scheme}://127.0.0.1:{port + 1}"),
        .. FlagUnlessSet("--local-nodes", "KVORUM_LOCAL_NODES", $"{nodes}"),
        "--join", memberUrl,
        .. access.JoinFlags,
        .. access.ServeFlags,
        .. settings.NodeFlags,
    ];

    /// <summary>
    /// Returns the flags for lab mode. They make nodes take snapshots early and keep a short log, so that users can
    /// observe snapshots. A flag is omitted if its environment variable is set.
    /// </summary>
    public static IEnumerable<string> LabFlags(bool isLab) => !isLab ? [] :
    [
        "--lab",
        .. FlagUnlessSet("--snapshot-log-bytes", "KVORUM_SNAPSHOT_LOG_BYTES", "256KiB"),
        .. FlagUnlessSet("--trailing-entries", "KVORUM_TRAILING_ENTRIES", "100"),
    ];

    private static string[] FlagUnlessSet(string flag, string variable, string value) =>
        Environment.GetEnvironmentVariable(variable) is null ? [flag, value] : [];

    private static string Quoted(string word) =>
        word.Length > 0 && word.All(letter =>
            char.IsAsciiLetterOrDigit(letter) || PlainSymbols.Contains(letter, StringComparison.Ordinal))
            ? word
            : $"'{word.Replace("'", OperatingSystem.IsWindows() ? "''" : "'\\''", StringComparison.Ordinal)}'";

    private void Send(Action<Process> signal)
    {
        if (_process is { HasExited: false } process)
        {
            signal(process);
        }
    }

    private void HandleOutput(string? line)
    {
        Log(line);
        if (line is not null)
        {
            OnOutput?.Invoke(line);
        }
    }

    private void Log(string? line)
    {
        if (line is not null)
        {
            _log.WriteLine(line);
        }
    }
}
