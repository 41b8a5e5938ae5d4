namespace Kvorum.TestSupport;

/// <summary>The ways in which another cluster comes to serve the same URLs.</summary>
public enum Recovery
{
    Restore,
    RestoreWithoutBump,
    Empty,
}

public static class Recoveries
{
    /// <returns>The backup's path.</returns>
    public static async Task<string> BackUpAsync(this Cluster cluster, string name = "backup.db")
    {
        var node = cluster.Nodes[0];
        var path = Path.Combine(Path.GetDirectoryName(node.DataDir) ?? "", name);
        await RunAsync(["snapshot", "save", path, "--endpoints", (await cluster.LeaderAsync()).ClientUrl]);
        return path;
    }

    public static async Task RecoverAsync(this Cluster cluster, Recovery how, string backup)
    {
        var members = string.Join(',', cluster.Nodes.Select(node => $"{node.Name}={node.PeerUrl}"));
        string[] bump = how is Recovery.RestoreWithoutBump ? ["--bump-revision", "0"] : [];
        cluster.Nodes.ToList().ForEach(node => node.Kill());
        foreach (var node in cluster.Nodes)
        {
            node.WipeDirectory();
            if (how is not Recovery.Empty)
            {
                await RunAsync(
                [
                    "snapshot", "restore", backup, "--name", node.Name, "--data-dir", node.DataDir,
                    "--initial-cluster", members, "--initial-advertise-peer-urls", node.PeerUrl, .. bump,
                ]);
            }
        }

        cluster.Nodes.ToList().ForEach(node => node.Start());
        await cluster.LeaderAsync();
    }

    private static async Task RunAsync(string[] arguments)
    {
        using var run = await KvorumProcess.RunAsync(arguments);
        Assert.True(run.ExitCode == 0, run.Errors);
    }
}
