using System.Globalization;
using System.Text.Json.Nodes;
using Kvorum.Server;
using Kvorum.Server.Doctor;
using Spectre.Console;

namespace Kvorum.Cli.Up;

/// <summary>What 'up' says. The result goes to stdout, everything about the way there to stderr.</summary>
internal sealed class UpOutput(string format, bool isLab, LocalAccess access)
{
    private readonly IAnsiConsole _output = Terminal.Output();
    private readonly IAnsiConsole _progress = Terminal.Error();

    public void Starting(int count, string dataDir, bool isOld)
    {
        var what = isOld ? "Resuming" : "Starting a new cluster of";
        _progress.WriteLine($"{what} {count} {(count == 1 ? "node" : "nodes")} in {dataDir} …");
    }

    public void LeaderElected(TimeSpan elapsed) =>
        _progress.WriteLine(string.Create(CultureInfo.InvariantCulture, $"Leader elected after {elapsed.TotalSeconds:0.0} s."));

    public void Running(
        IReadOnlyList<LocalNode> nodes, NodeReport[] reports, string dataDir, ClusterFile cluster)
    {
        if (format != OutputFormat.Table)
        {
            OutputFormat.Print(format, Json(nodes, reports, dataDir, cluster));
            return;
        }

        PrintTable(nodes, reports);
        if (access.NeedsLogin)
        {
            var where = access.PasswordPath is { } path ? $", whose password is in {path}" : "";
            PrintLines($"Connect as root{where}:", [ConnectLine(nodes)]);
        }

        PrintLines("Dashboard:", [DashboardOf(nodes)]);
        if (isLab)
        {
            PrintLines("Inject and clear a fault:", LabExamples(nodes));
        }

        if (nodes.Any(node => node.MirrorUrl is not null))
        {
            PrintLines("Read from each node's Redis mirror:", MirrorExamples(nodes));
        }

        PrintLines("Restart a node manually:", nodes.Select(node => node.CommandLine));
        PrintLines("Try:", Examples(nodes));
        PrintLines("Add a node ('kvorum member remove NAME' removes one):", [JoinLine(nodes)]);
        _output.WriteLine();
        _output.WriteLine($"Logs: {string.Join(' ', nodes.Select(node => node.LogPath))}");
        _output.WriteLine("Ctrl-C stops all nodes and keeps the data.");
    }

    public void NodeEnded(LocalNode node)
    {
        _progress.Write(new Text(
            $"Node {node.Name} (pid {node.Pid}) exited: {node.HowItEnded}. Log: {node.LogPath}",
            new Style(Color.Yellow)));
        _progress.WriteLine();
        if (node.WasRemoved)
        {
            Console.Error.WriteLine($"It was removed from the cluster; its data in {node.DataDir} can be deleted.");
            return;
        }

        // Written plainly, so that no console width breaks the line apart.
        Console.Error.WriteLine($"Start it again with:{Environment.NewLine}  {node.CommandLine}");
    }

    public void RedisEnded(LocalRedis redis)
    {
        _progress.Write(new Text(
            $"The Redis server at {redis.Url} exited: {redis.HowItEnded}. Log: {redis.LogPath}",
            new Style(Color.Yellow)));
        _progress.WriteLine();
        Console.Error.WriteLine($"Start it again with:{Environment.NewLine}  {redis.CommandLine}");
    }

    /// <summary>In a lab a node is brought back by a command.</summary>
    /// <param name="other">A node that can be asked for it; null when all have ended.</param>
    public void EndedInLab(LocalNode node, LocalNode? other)
    {
        _progress.WriteLine($"{node.Name} (pid {node.Pid}) exited: {node.HowItEnded}. Log: {node.LogPath}");
        if (!node.WasRemoved && other is not null)
        {
            Console.Error.WriteLine(
                $"  kvorum lab restart {node.Name} --endpoints {LocalNode.UrlText(other.ClientUrl)}");
        }
    }

    /// <summary>One line: what was done to a process, and by whom.</summary>
    /// <param name="formerPid">Before it was done.</param>
    public static void Did(OwnerRequest request, LocalNode node, int formerPid)
    {
        var what = request.Action switch
        {
            OwnerAction.Kill => $"{node.Name} (pid {formerPid}) was killed",
            OwnerAction.Restart or OwnerAction.Start => $"{node.Name} was restarted as pid {node.Pid}",
            OwnerAction.Add => $"{node.Name} was started as pid {node.Pid} and is joining",
            OwnerAction.Pause => $"{node.Name} (pid {formerPid}) was paused",
            _ => $"{node.Name} (pid {formerPid}) was resumed",
        };
        Console.Error.WriteLine($"Lab: {what}, requested by {request.Owner ?? "a client"} through {request.Asker}.");
    }

    public static void NotOwned(OwnerRequest request) => Console.Error.WriteLine(
        $"Lab: ignored a request from {request.Asker} for {request.Node}, which this process did not start.");

    public static void BringingAllBack() =>
        Console.Error.WriteLine("Lab: no node is left to receive commands; restarting all nodes.");

    public void AllEnded() => _progress.WriteLine("All nodes have exited.");

    public void Stopping(IEnumerable<LocalNode> nodes)
    {
        if (nodes.Any(node => !node.Exited.IsCompleted))
        {
            _progress.WriteLine("Stopping …");
        }
    }

    public void Killing(IEnumerable<LocalNode> nodes) =>
        _progress.WriteLine(
            $"Killing nodes that did not stop in time: {string.Join(", ", nodes.Select(node => node.Name))}");

    /// <summary>Sets the variables that all client commands read.</summary>
    private string ConnectLine(IReadOnlyList<LocalNode> nodes) =>
        $"export KVORUM_ENDPOINTS={string.Join(',', nodes.Select(node => LocalNode.UrlText(node.ClientUrl)))}"
        + (access.Certificates is { } tls ? $" KVORUM_CACERT={TypedText.ShellWord(tls.CaPath)}" : "")
        + " KVORUM_USER=root"
        + (access.PasswordPath is { } path ? $" KVORUM_PASSWORD_FILE={TypedText.ShellWord(path)}" : "");

    private string[] Examples(IReadOnlyList<LocalNode> nodes)
    {
        var first = LocalNode.UrlText(nodes[0].ClientUrl);
        var second = LocalNode.UrlText(nodes[^1].ClientUrl);
        if (access.NeedsLogin)
        {
            var ca = access.Certificates is { } tls ? $"--cacert {TypedText.ShellWord(tls.CaPath)} " : "";
            var user = access.PasswordPath is { } path ? $"\"root:$(cat {TypedText.ShellWord(path)})\"" : "root";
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

    private static IEnumerable<string> MirrorExamples(IEnumerable<LocalNode> nodes) => nodes
        .Select(node => node.MirrorUrl).OfType<string>()
        .Select(url => $"redis-cli -p {new Uri(url).Port.ToString(CultureInfo.InvariantCulture)} GET greeting");

    /// <summary>Every node serves it; browsers know this one by its name.</summary>
    private string DashboardOf(IReadOnlyList<LocalNode> nodes) =>
        string.Create(CultureInfo.InvariantCulture, $"{access.Scheme}://localhost:{nodes[0].ClientUrl.Port}/");

    private static string[] LabExamples(IReadOnlyList<LocalNode> nodes)
    {
        // The commands find a cluster on the usual ports by themselves.
        var endpoints = nodes[0].ClientUrl.Port == ClusterFile.PortDefault
            ? ""
            : $" --endpoints {string.Join(',', nodes.Select(node => LocalNode.UrlText(node.ClientUrl)))}";
        var few = nodes.Take((nodes.Count - 1) / 2).Select(node => node.Name).ToArray();
        return few.Length == 0
            ? [$"kvorum lab status{endpoints}"]
            :
            [
                $"kvorum lab partition {string.Join(',', few)} "
                    + $"{string.Join(',', nodes.Skip(few.Length).Select(node => node.Name))}{endpoints}",
                $"kvorum lab heal{endpoints}",
            ];
    }

    /// <summary>The line that starts one node more, on the next ports and in the same directory.</summary>
    private string JoinLine(IReadOnlyList<LocalNode> nodes)
    {
        var line = nodes[^1].JoinLine($"n{nodes.Count + 1}", LocalNode.UrlText(nodes[0].ClientUrl), access, isLab);
        return access is { NeedsLogin: true, PasswordPath: null }
            ? $"{line} --join-user root --join-password-file FILE"
            : line;
    }

    private static string RoleOf(NodeReport report) =>
        report.Problem is null ? report.State.ToLowerInvariant() : "starting";

    private void PrintTable(IReadOnlyList<LocalNode> nodes, NodeReport[] reports)
    {
        var table = Terminal.Table("NAME", "PID", "ROLE", "CLIENT URL", "PEER URL", "DATA DIR");
        for (var i = 0; i < nodes.Count; i++)
        {
            var node = nodes[i];
            table.AddRow(
                new Text(node.Name),
                new Text(node.Pid.ToString(CultureInfo.InvariantCulture)),
                new Text(RoleOf(reports[i]), new Style(reports[i].IsLeader ? Color.Green : Color.Default)),
                new Text(LocalNode.UrlText(node.ClientUrl)),
                new Text(LocalNode.UrlText(node.PeerUrl)),
                new Text(node.DataDir));
        }

        _output.WriteLine();
        _output.Write(table);
    }

    private void PrintLines(string title, IEnumerable<string> lines)
    {
        _output.WriteLine();
        _output.WriteLine(title);
        foreach (var line in lines)
        {
            // Plain, so that no console width breaks a line meant to be copied.
            Console.WriteLine($"  {line}");
        }
    }

    private string Json(IReadOnlyList<LocalNode> nodes, NodeReport[] reports, string dataDir, ClusterFile cluster) =>
        OutputFormat.Document(new JsonObject
        {
            ["data_dir"] = Path.GetFullPath(dataDir),
            ["token"] = cluster.Token,
            ["dashboard"] = DashboardOf(nodes),
            ["lab"] = isLab,
            ["nodes"] = nodes.Zip(reports, Json).ToJson(),
            ["examples"] = Examples(nodes).ToJson(),
            ["join_line"] = JoinLine(nodes),
        }.WithOptional("connect_line", access.NeedsLogin ? ConnectLine(nodes) : null)
        .WithOptional("ca_file", access.Certificates?.CaPath)
        .WithOptional("password_file", access.PasswordPath));

    private static JsonObject Json(LocalNode node, NodeReport report) => new JsonObject
    {
        ["name"] = node.Name,
        ["pid"] = node.Pid,
        ["role"] = RoleOf(report),
        ["client_url"] = LocalNode.UrlText(node.ClientUrl),
        ["peer_url"] = LocalNode.UrlText(node.PeerUrl),
        ["data_dir"] = Path.GetFullPath(node.DataDir),
        ["log"] = Path.GetFullPath(node.LogPath),
        ["serve"] = node.Command.ToJson(),
        ["serve_line"] = node.CommandLine,
    }.WithOptional("mirror", node.MirrorUrl);
}
