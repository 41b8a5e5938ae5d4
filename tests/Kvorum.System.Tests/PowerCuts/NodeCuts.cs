using static Kvorum.SystemTests.PowerCuts.Rack;

namespace Kvorum.SystemTests.PowerCuts;

/// <summary>Cuts the power under a running node. The same command line must then start it again.</summary>
internal static class NodeCuts
{
    public static async Task StartAsync(Rack rack, int nodes, int writes, params string[] flags)
    {
        await rack.InstallAsync(nodes, flags);
        rack.Cluster.Nodes.Skip(1).ToList().ForEach(node => node.Start());
        await rack.CutNodeAsync(rack.N1, () => rack.WriteAsync(rack.N1, writes));
        await rack.VerifyAsync();
    }

    /// <summary>The node recovers what a kill has left in the page cache, and then stops in order.</summary>
    public static async Task RestartAndStopAsync(Rack rack)
    {
        await rack.FillAsync(1);
        rack.N1.Kill();
        await rack.CutNodeAsync(rack.N1, async () =>
        {
            await rack.WriteAsync(rack.N1, 1);
            Assert.Equal(0, await rack.N1.StopAsync());
        });
        await rack.VerifyAsync();
    }

    public static async Task JoinAsync(Rack rack)
    {
        await rack.FillAsync(1);
        await rack.Cluster.OutrunAsync(() => rack.WriteAsync(rack.N1, 10));
        var node = rack.Cluster.Add();
        Replace(node, node.DataDir, await rack.OnNewDiskAsync("data"));
        await rack.CutNodeAsync(node, () => rack.WriteAsync(node, 5));
        await rack.VerifyAsync();
    }

    /// <summary>A removed member deletes its data, and joins as a new one.</summary>
    public static async Task RejoinAsync(Rack rack)
    {
        await rack.FillAsync(3, "--auto-join");
        await rack.Cluster.SettledAsync();
        var removed = await rack.Cluster.FollowerAsync();
        removed.Kill();
        var other = rack.Cluster.Running.First();
        await RunAsync(Program("member", "remove", removed.Name, $"--endpoints={other.ClientUrl}", "--timeout=60s"));
        await rack.CutNodeAsync(removed, () => rack.WriteAsync(removed, 1));
        await rack.VerifyAsync();
    }

    public static async Task TransferAsync(Rack rack)
    {
        await rack.FillAsync(3);
        await rack.Cluster.SettledAsync();
        var late = await rack.Cluster.FollowerAsync();
        late.Kill();
        await rack.Cluster.OutrunAsync(() => rack.WriteAsync(rack.Cluster.Running.First(), 10));
        await rack.CutNodeAsync(late, () => rack.WriteAsync(late, 1));
        await rack.VerifyAsync();
    }

    public static async Task ForceAsync(Rack rack)
    {
        await rack.FillAsync(2); // With two members, each has every acknowledged write.
        rack.Cluster.Nodes.ToList().ForEach(node => node.Kill());
        rack.N1.CommandLine = Program([.. rack.N1.Arguments, "--force-new-cluster"]);
        await rack.CutNodeAsync(rack.N1, () => rack.WriteAsync(rack.N1, 1));
        await rack.VerifyAsync(rack.N1);
    }

    public static async Task RenameAsync(Rack rack)
    {
        await rack.FillAsync(1);
        await rack.N1.StopAsync();
        Replace(rack.N1, "n1", "renamed");
        await rack.CutNodeAsync(rack.N1, () => rack.WriteAsync(rack.N1, 1));
        await rack.VerifyAsync();
    }

    public static async Task ConvertEtcdRestoreAsync(Rack rack)
    {
        var etcdutl = Tool.OfEtcd35("etcdutl");
        var backup = await CommandCuts.SafeBackupAsync(rack);
        await RunAsync([etcdutl, "snapshot", "restore", backup, $"--data-dir={rack.N1.DataDir}"]);
        await RunAsync(["sync", "--file-system", rack.N1.DataDir]);
        await rack.CutNodeAsync(rack.N1, () => rack.WriteAsync(rack.N1, 1));
        await rack.VerifyAsync();
    }

    public static async Task UpAsync(Rack rack)
    {
        await rack.InstallAsync(1);
        var up = rack.N1;
        var port = new Uri(up.ClientUrl).Port;
        up.Environment["KVORUM_WAL_SEGMENT_BYTES"] = "1MiB";
        up.CommandLine = Program(
            "up", "--nodes=1", "--secure", $"--port={port}", $"--data-dir={up.DataDir}", $"--engine={rack.Engine}");
        var wasUp = await rack.CutNodeAsync(up, ReadyAsync); // Its acknowledged writes enable authentication.

        up.Start();
        await ReadyAsync();

        Assert.False(wasUp && up.Log.Contains("Enabled authentication"), "The cluster had lost its users.");
        await RunAsync(Program(
            "put", "key", "value", $"--endpoints=https://127.0.0.1:{port}", $"--cacert={up.DataDir}/tls/ca.crt",
            "--user=root", $"--password-file={up.DataDir}/root-password", "--timeout=60s"));

        async Task ReadyAsync()
        {
            await UntilAsync("the cluster", () => !up.IsRunning || up.Process.Output.Contains("Ctrl-C stops"));
            Assert.True(up.IsRunning, up.Log);
        }
    }

    /// <summary>Changes the arguments that begin with a text, for all later starts.</summary>
    public static void Replace(ClusterNode node, string old, string text) => node.CommandLine = Program(
    [
        .. node.Arguments.Select(one => one.StartsWith(old, StringComparison.Ordinal) ? text + one[old.Length..] : one),
    ]);
}
