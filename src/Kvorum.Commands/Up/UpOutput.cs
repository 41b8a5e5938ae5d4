using System.Globalization;
using System.Text.Json.Nodes;
using Kvorum.Server.Documents;
using Kvorum.Server.Input;
using Spectre.Console;

namespace Kvorum.Commands.Up;

/// <summary>The output of 'up'. The result goes to stdout; progress and warnings go to stderr.</summary>
internal sealed class UpOutput(UpSettings settings, LocalAccess access)
{
    private readonly UpHints _hints = new(access);

    public void Starting(int count, bool isOld)
    {
        var what = isOld ? "Resuming" : "Starting a new cluster of";
        Console.Error.WriteLine($"{what} {count} {(count == 1 ? "node" : "nodes")} in {settings.DataDir} …");
    }

    public void LeaderElected(TimeSpan elapsed)
    {
        if (settings.IsVerbose)
        {
            Console.Error.WriteLine(
                string.Create(CultureInfo.InvariantCulture, $"Leader elected after {elapsed.TotalSeconds:0.0} s."));
        }
    }

    public void Running(IReadOnlyList<LocalNode> nodes, NodeReport[] reports, ClusterFile cluster)
    {
        if (settings.Format != OutputFormat.Table)
        {
            OutputFormat.Print(settings.Format, Json(nodes, reports, cluster));
            return;
        }

        PrintTable(nodes, reports);
        Console.WriteLine($"Dashboard:  {DashboardOf(nodes)}");
        if (access.Certificates is { } certificates)
        {
            Console.WriteLine($"            Browsers warn unless they trust {certificates.CaPath}");
        }

        Console.WriteLine(_hints.Line("Try:       ", nodes[0], "put", "greeting", "hello"));
        if (nodes.Zip(reports).FirstOrDefault(pair => pair.Second.IsLeader) is ({ } leader, var report))
        {
            var pid = PidOf(leader, report);
            Console.WriteLine(
                $"Leader:     {leader.Name}" + (pid is null ? "" : $", pid {pid}")
                + (pid is null || nodes.Count < 3 ? "" : $". To see a failover: {ProcessSignals.KillCommand} {pid}"));
        }

        if (settings.IsVerbose)
        {
            PrintDetails(nodes);
        }

        var foreign = string.Join(", ", nodes.Where(node => node.IsForeign).Select(node => node.Name));
        Console.WriteLine(
            $"Ctrl-C stops all nodes{(foreign.Length > 0 ? $" except {foreign} (started by hand)" : "")} and keeps the "
            + $"data.{(settings.IsVerbose ? "" : " --verbose prints more.")}");
    }

    /// <param name="offersKey">
    /// Whether the user can press Enter to restart the node. If so, the command for restarting it by hand is printed
    /// only with --verbose.
    /// </param>
    public void NodeEnded(LocalNode node, bool offersKey)
    {
        Warn($"Node {node.Name} (pid {node.Pid}) exited: {node.ExitDescription}. Log: {node.LogPath}");
        if (node.WasRemoved)
        {
            Console.Error.WriteLine($"It was removed from the cluster; its data in {node.DataDir} can be deleted.");
        }
        else if (!offersKey || settings.IsVerbose)
        {
            Console.Error.WriteLine($"Start it again with:{Environment.NewLine}  {node.CommandLine}");
        }
    }

    public static void Leader(LocalNode? leader, int aliveCount, int memberCount) => Console.Error.WriteLine(
        $"{aliveCount} of {memberCount} nodes are running. " + (
            leader is not null ? $"The leader is {leader.Name}{(leader.IsForeign ? "" : $", pid {leader.Pid}")}."
            : 2 * aliveCount > memberCount ? "They have not elected a leader yet; see their logs."
            : $"There is no leader until {(memberCount / 2) + 1} are."));

    public static void Restarted(LocalNode node) =>
        Console.Error.WriteLine($"Restarted {node.Name} as pid {node.Pid}.");

    public static void StartedByHand(LocalNode node) =>
        Console.Error.WriteLine($"{node.Name} was started by hand; Ctrl-C will not stop it.");

    public static void RedisEnded(LocalRedis redis)
    {
        Warn($"The Redis server at {redis.Url} exited: {redis.ExitDescription}. Log: {redis.LogPath}");
        Console.Error.WriteLine($"Start it again with:{Environment.NewLine}  {redis.CommandLine}");
    }

    /// <summary>
    /// Reports that a node has exited while the fault-injection lab is enabled, and prints the 'lab restart' command
    /// that restarts the node.
    /// </summary>
    /// <param name="other">A running node to which that command can be sent; null if all nodes have exited.</param>
    public void EndedInLab(LocalNode node, LocalNode? other)
    {
        var how = node.WasRemoved ? "it was removed from the cluster" : node.ExitDescription;
        Console.Error.WriteLine($"{node.Name} (pid {node.Pid}) exited: {how}. Log: {node.LogPath}");
        if (!node.WasRemoved && other is not null)
        {
            Console.Error.WriteLine(_hints.Line("Restart it:", other, "lab", "restart", node.Name));
        }
    }

    /// <summary>Reports a completed lab action and who requested it.</summary>
    /// <param name="formerPid">The node's pid before the action.</param>
    public static void LabActionDone(SupervisorRequest request, LocalNode node, int formerPid)
    {
        var what = request.Action switch
        {
            SupervisorAction.Kill => $"{node.Name} (pid {formerPid}) was killed",
            SupervisorAction.Restart or SupervisorAction.Start => $"{node.Name} was restarted as pid {node.Pid}",
            SupervisorAction.Add => $"{node.Name} was started as pid {node.Pid} and is joining",
            SupervisorAction.Pause => $"{node.Name} (pid {formerPid}) was paused",
            _ => $"{node.Name} (pid {formerPid}) was resumed",
        };
        Console.Error.WriteLine(
            $"Lab: {what}, requested by {request.Owner ?? "a client"} through {request.Forwarder}.");
    }

    public static void NotOwned(SupervisorRequest request) => Console.Error.WriteLine(
        $"Lab: ignored a request from {request.Forwarder} for {request.Node}, which this process did not start.");

    public static void RestartingAll() =>
        Console.Error.WriteLine("Lab: no node is left to receive commands; restarting all nodes.");

    public static void Stopping(IEnumerable<LocalNode> nodes)
    {
        if (nodes.Any(node => node.IsRunning))
        {
            Console.Error.WriteLine("Stopping …");
        }
    }

    public static void Killing(IEnumerable<LocalNode> nodes) => Console.Error.WriteLine(
        $"Killing nodes that did not stop in time: {string.Join(", ", nodes.Select(node => node.Name))}");

    private static void Warn(string line)
    {
        var console = Terminal.Error();

        // Disable wrapping, which would put a line break into a path that the user copies.
        console.Profile.Width = Terminal.WidthUnlimited;
        console.Write(new Text($"{line}\n", new Style(Color.Yellow)));
    }

    private void PrintDetails(IReadOnlyList<LocalNode> nodes)
    {
        if (access.NeedsLogin)
        {
            PrintLines("Log in as root for all commands:", [ConnectLine(nodes)]);
        }

        if (settings.IsLab)
        {
            PrintLines("Inject and clear a fault:", LabExamples(nodes));
        }

        if (nodes.Any(node => node.MirrorUrl is not null))
        {
            PrintLines("Read from each node's Redis mirror:", MirrorExamples(nodes));
        }

        PrintLines("More to try:", Examples(nodes).Where(line => line.StartsWith("curl ", StringComparison.Ordinal)));
        PrintLines("Restart a node manually:", nodes.Select(node => node.CommandLine));
        PrintLines("Add a node ('kvorum member remove NAME' removes one):", [JoinLine(nodes)]);
        PrintLines("Logs:", nodes.Select(node => node.LogPath));
        Console.WriteLine();
    }

    /// <summary>Returns a shell line that sets the connection variables for client commands.</summary>
    private string ConnectLine(IReadOnlyList<LocalNode> nodes) =>
        $"export KVORUM_ENDPOINTS={string.Join(',', nodes.Select(node => LocalNode.UrlText(node.ClientUrl)))}"
        + (access.Certificates is { } tls ? $" KVORUM_CACERT={UserInputText.ShellWord(tls.CaPath)}" : "")
        + " KVORUM_USER=root"
        + (access.PasswordPath is { } path ? $" KVORUM_PASSWORD_FILE={UserInputText.ShellWord(path)}" : "");

    private string[] Examples(IReadOnlyList<LocalNode> nodes)
    {
        var first = LocalNode.UrlText(nodes[0].ClientUrl);
        var second = LocalNode.UrlText(nodes[^1].ClientUrl);
        if (access.NeedsLogin)
        {
            var ca = access.Certificates is { } tls ? $"--cacert {UserInputText.ShellWord(tls.CaPath)} " : "";
            var user = access.PasswordPath is { } path ? $"\"root:$(cat {UserInputText.ShellWord(path)})\"" : "root";
            return ["kvorum put greeting hello", $"curl {ca}--user {user} {second}/v1/kv/greeting"];
        }

        return
        [
            $"curl -X POST {first}/keys/pets -H 'Content-Type: application/json' "
                + """-d '{"type":"PUT","value":["cat","dog"]}'""",
            $"curl {second}/keys/pets",
            $"curl -X PUT {first}/v1/kv/greeting --data-binary hello",
        ];
    }

    private IEnumerable<string> MirrorExamples(IEnumerable<LocalNode> nodes)
    {
        var login = access.RedisPasswordPath is { } path
            ? $"REDISCLI_AUTH=$(cat {UserInputText.ShellWord(path)}) "
            : "";
        return nodes.Select(node => node.MirrorUrl).OfType<string>().Select(url => string.Create(
            CultureInfo.InvariantCulture, $"{login}redis-cli -p {new Uri(url).Port} GET greeting"));
    }

    /// <summary>Returns the dashboard's URL on the first node, with 'localhost' as the host name.</summary>
    private string DashboardOf(IReadOnlyList<LocalNode> nodes) =>
        string.Create(CultureInfo.InvariantCulture, $"{access.Scheme}://localhost:{nodes[0].ClientUrl.Port}/");

    private IEnumerable<string> LabExamples(IReadOnlyList<LocalNode> nodes) =>
        ((string[][])[nodes.Count > 1 ? ["lab", "isolate", nodes[0].Name] : ["lab", "status"], ["lab", "heal"]])
            .Select(words => _hints.Line("", nodes[0], words).TrimStart());

    /// <summary>
    /// Returns the command line that adds another node, using the ports after those of the last node and the same
    /// parent directory.
    /// </summary>
    private string JoinLine(IReadOnlyList<LocalNode> nodes)
    {
        var line = nodes[^1].JoinLine(LocalNode.UrlText(nodes[0].ClientUrl), access, settings);
        return access is { NeedsLogin: true, PasswordPath: null }
            ? $"{line} --join-user root --join-password-file FILE"
            : line;
    }

    private static string RoleOf(NodeReport report) =>
        report.Problem is null ? report.State.ToLowerInvariant() : "starting";

    /// <summary>
    /// Returns a node's process id. For a node that was started by hand, the id comes from the node's status, and is
    /// null if the status could not be read.
    /// </summary>
    private static int? PidOf(LocalNode node, NodeReport report) =>
        !node.IsForeign ? node.Pid : report.Pid > 0 ? report.Pid : null;

    private void PrintTable(IReadOnlyList<LocalNode> nodes, NodeReport[] reports)
    {
        var hasMirrors = nodes.Any(node => node.MirrorUrl is not null);
        var last = hasMirrors ? "MIRROR" : settings.IsVerbose ? "DATA DIR" : "";
        var table = Terminal.Table("NAME", "PID", "ROLE", "CLIENT URL", "PEER URL", last).Optional("PEER URL");
        foreach (var (node, report) in nodes.Zip(reports))
        {
            table.AddRow(
                new Text(node.Name),
                new Text(PidOf(node, report)?.ToString(CultureInfo.InvariantCulture) ?? "-"),
                new Text(RoleOf(report), new Style(report.IsLeader ? Color.Green : Color.Default)),
                new Text(LocalNode.UrlText(node.ClientUrl)),
                new Text(LocalNode.UrlText(node.PeerUrl)),
                new Text(last is "DATA DIR" ? node.DataDir : node.MirrorUrl ?? ""));
        }

        // Omit the blank lines around a large table, so that the whole output of 'up' fits in 16 lines.
        var spacing = nodes.Count <= (access.NeedsLogin ? 3 : 7) ? Environment.NewLine : "";
        Console.Write(spacing);
        Terminal.Output().Write(table);
        Console.Write(spacing);
    }

    private static void PrintLines(string title, IEnumerable<string> lines)
    {
        Console.WriteLine();
        Console.WriteLine(title);
        foreach (var line in lines)
        {
            Console.WriteLine($"  {line}");
        }
    }

    private string Json(IReadOnlyList<LocalNode> nodes, NodeReport[] reports, ClusterFile cluster) =>
        OutputFormat.Document(new JsonObject
        {
            ["data_dir"] = Path.GetFullPath(settings.DataDir),
            ["token"] = cluster.Token,
            ["dashboard"] = DashboardOf(nodes),
            ["lab"] = settings.IsLab,
            ["nodes"] = nodes.Zip(reports, Json).ToJson(),
            ["examples"] = Examples(nodes).ToJson(),
            ["join_line"] = JoinLine(nodes),
        }.WithOptional("connect_line", access.NeedsLogin ? ConnectLine(nodes) : null)
        .WithOptional("ca_file", access.Certificates?.CaPath)
        .WithOptional("password_file", access.PasswordPath));

    private static JsonObject Json(LocalNode node, NodeReport report) => new JsonObject
    {
        ["name"] = node.Name,
        ["pid"] = PidOf(node, report),
        ["role"] = RoleOf(report),
        ["client_url"] = LocalNode.UrlText(node.ClientUrl),
        ["peer_url"] = LocalNode.UrlText(node.PeerUrl),
        ["data_dir"] = Path.GetFullPath(node.DataDir),
        ["log"] = Path.GetFullPath(node.LogPath),
        ["serve"] = node.Command.ToJson(),
        ["serve_line"] = node.CommandLine,
    }.WithOptional("mirror", node.MirrorUrl);
}
