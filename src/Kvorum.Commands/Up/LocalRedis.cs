using System.Diagnostics;
using System.Globalization;
using System.Net;
using System.Net.Sockets;
using System.Security.Cryptography;
using System.Text;
using Kvorum.Commands.Client;
using Kvorum.Server.Hosting;
using Kvorum.Storage;

namespace Kvorum.Commands.Up;

/// <summary>A redis-server process that holds the mirror of one local node.</summary>
internal sealed class LocalRedis : IDisposable
{
    private const string Program = "redis-server";
    private const string DirectorySuffix = ".redis";
    private const string LogFile = "redis.log";

    /// <summary>How long Redis may take to flush its data and stop before it is killed.</summary>
    private static readonly TimeSpan StopMax = TimeSpan.FromSeconds(10);

    /// <summary>
    /// A shell script that runs redis-server and stops it when the script's stdin closes, so that Redis stops even if
    /// 'kvorum up' is killed. The script holds a file lock, which keeps a new server from using the directory while the
    /// previous server is still stopping.
    /// </summary>
    private const string Script =
        """
        exec 3<&0 9>lock >> redis.log 2>&1
        flock -w 10 9 || { echo "another redis-server has used this directory for 10 s"; exit 75; }
        "$@" < /dev/null 3<&- &
        server=$!
        { cat <&3 > /dev/null; kill "$server"; } 9>&- &
        watcher=$!
        wait "$server"
        code=$?
        kill "$watcher"
        exit "$code"
        """;

    private readonly string _program;
    private readonly string _directory;
    private readonly string _port;
    private readonly string[] _login;
    private readonly Process _process;

    private LocalRedis(string program, string directory, int port, string[] login)
    {
        _login = login;
        _program = program;
        _directory = directory;
        _port = port.ToString(CultureInfo.InvariantCulture);
        _process = Start();
    }

    public string Url => $"redis://127.0.0.1:{_port}";

    public string LogPath => Path.Combine(_directory, LogFile);

    /// <summary>
    /// Describes how the server exited, such as "exit code 1" or "killed by signal 9". Read it only after the exit.
    /// </summary>
    public string ExitDescription => LocalNode.DescribeExit(_process.ExitCode);

    /// <summary>
    /// The command line for restarting the Redis server by hand. The command also locks the Redis directory, so that a
    /// later 'kvorum up' cannot start a second server on the same data.
    /// </summary>
    public string CommandLine
    {
        get
        {
            var directory = Path.GetFullPath(_directory);
            return LocalNode.LineOf(["flock", Path.Combine(directory, "lock"), .. CommandIn(directory)]);
        }
    }

    /// <summary>
    /// Starts a server for each node and makes it the node's mirror. It uses the port after the node's peer port, or
    /// any free port if that is busy.
    /// </summary>
    /// <param name="program">The path from <see cref="Find"/>.</param>
    /// <param name="passwordPath">The file with the servers' password; null for none.</param>
    public static IReadOnlyList<LocalRedis> StartEach(
        string program, IReadOnlyList<LocalNode> nodes, string? passwordPath)
    {
        // Other users can read a command line, so it gets only the password's hash.
        var password = passwordPath is null ? null : PasswordFile.Read("kvorum up", passwordPath);
        string[] login = password is null ? [] :
        [
            "--user", "default", "on", "~*", "+@all",
            $"#{Convert.ToHexStringLower(SHA256.HashData(Encoding.UTF8.GetBytes(password)))}",
        ];
        var started = new List<LocalRedis>();
        try
        {
            foreach (var node in nodes)
            {
                var redis = new LocalRedis(
                    program, $"{node.DataDir}{DirectorySuffix}", FreePort(node.PeerUrl.Port + 1), login);
                started.Add(redis);
                node.MirrorTo(redis.Url, passwordPath);
            }

            return started;
        }
        catch
        {
            StopAll(started);
            throw;
        }
    }

    /// <summary>Reports each server that exits before <paramref name="stop"/> completes. None is restarted.</summary>
    public static Task WatchAsync(IEnumerable<LocalRedis> all, Task stop) =>
        Task.WhenAll(all.Select(async redis =>
        {
            await Task.WhenAny(stop, redis._process.WaitForExitAsync()).ConfigureAwait(false);
            if (!stop.IsCompleted)
            {
                UpOutput.RedisEnded(redis);
            }
        }));

    /// <summary>Stops the servers in parallel and keeps their data.</summary>
    public static void StopAll(IReadOnlyList<LocalRedis> all)
    {
        foreach (var redis in all)
        {
            redis._process.StandardInput.Close();
        }

        foreach (var redis in all)
        {
            if (!redis._process.WaitForExit(StopMax))
            {
                redis._process.Kill(entireProcessTree: true);
            }

            redis.Dispose();
        }
    }

    public void Dispose() => _process.Dispose();

    private Process Start()
    {
        new FileDisk().CreateDirectory(_directory); // For this user alone, also if it exists.

        // Start Redis in a new Unix session, so that Ctrl-C reaches only 'up', which then stops Redis.
        var start = new ProcessStartInfo("/bin/sh", ["-c", Script, "sh", .. CommandIn(".")])
        {
            StartDetached = true,
            RedirectStandardInput = true,
            WorkingDirectory = _directory,
        };
        return Process.Start(start) ?? throw new InvalidOperationException("'/bin/sh' did not start.");
    }

    private string[] CommandIn(string directory) =>
    [
        _program, "--port", _port, "--bind", "127.0.0.1", "--dir", directory, "--appendonly", "yes", "--save", "",
        .. _login, "--logfile", LogFile,
    ];

    /// <summary>Whether the data directory has Redis data from an earlier run with mirrors.</summary>
    public static bool HasDataIn(string dataDir) =>
        Directory.Exists(dataDir) && Directory.EnumerateDirectories(dataDir, $"*{DirectorySuffix}").Any();

    /// <exception cref="CommandFailedException">redis-server is not installed, or this is not Linux.</exception>
    public static string Find() => !OperatingSystem.IsLinux()
        ? throw new CommandFailedException(
            ExitCode.Failed,
            "kvorum up: --mirror-each starts Redis servers only on Linux. Pass '--mirror-each false', or start Redis "
            + "yourself and run each node with 'kvorum serve --mirror URL'.")
        : ProgramPath.Find(Program) ?? throw new CommandFailedException(
            ExitCode.Failed,
            "kvorum up: --mirror-each needs redis-server, which is not installed. On Debian and Ubuntu: apt install "
            + "redis-server. Its service on port 6379 is not needed: systemctl disable --now redis-server. To run "
            + "without mirrors, pass '--mirror-each false'.");

    private static int FreePort(int preferred)
    {
        var url = new Uri(string.Create(CultureInfo.InvariantCulture, $"http://127.0.0.1:{preferred}"));
        if (PortOwner.DescribeIfBusy(url) is null)
        {
            return preferred;
        }

        using var any = new TcpListener(IPAddress.Loopback, 0);
        any.Start();
        return ((IPEndPoint)any.LocalEndpoint).Port;
    }
}
