namespace Kvorum.Deploy.Tests;

/// <summary>Five nodes in network namespaces, and packets that are really dropped.</summary>
public sealed class NamespaceTests
{
    [Fact]
    [Trait("Campaign", "long")]
    public async Task The_guide_is_right_about_the_lab_without_containers()
    {
        Tool.Require("nft", "Debian package nftables");
        using var folder = new TemporaryDirectory();
        using var sandbox = Sandbox.Start(Settings(folder));

        // Whoever runs the tests has built the program; and is root.
        await GuidePage.RunAsync(sandbox, "The same without containers", line =>
            line.StartsWith("dotnet publish ", StringComparison.Ordinal) ? "true" : line.Replace("sudo ", ""));
        Assert.False(Directory.Exists(folder.Path)); // The last script leaves nothing behind.
        Assert.Equal((0, ""), await sandbox.RunAsync("ip netns; nft list ruleset; ip link | grep kvorum || true"));
    }

    [Fact]
    [Trait("Campaign", "sample")]
    public async Task No_script_uses_a_folder_that_others_can_change()
    {
        Tool.Require("nft", "Debian package nftables");
        using var folder = new TemporaryDirectory();
        using var sandbox = Sandbox.Start(Settings(folder));
        await sandbox.RunAsync("cd $KVORUM_LAB_DIR; mkdir -m 1777 shared; mkdir -m 700 own; ln -s own link");

        foreach (var (name, script) in new[] { ("shared", "up"), ("link/", "up"), ("shared", "down") })
        {
            var (code, output) = await sandbox.RunAsync($"KVORUM_LAB_DIR={folder.At(name)} deploy/netns/{script}.sh");
            Assert.True(code == 1 && output.Contains("only root can write to", StringComparison.Ordinal), output);
        }

        Assert.Equal((0, ""), await sandbox.RunAsync("ip netns; find $KVORUM_LAB_DIR -type f"));
    }

    [Fact]
    [Trait("Campaign", "long")]
    public async Task The_scripts_say_what_is_wrong_and_change_nothing()
    {
        Tool.Require("nft", "Debian package nftables");
        using var folder = new TemporaryDirectory();
        using var sandbox = Sandbox.Start(Settings(folder));
        await RefusesAsync("partition.sh a b", "partition.sh: no lab runs here; start it with deploy/netns/up.sh");
        await RefusesAsync("up.sh /no/program", "up.sh: '/no/program' is no program.");
        await RefusesAsync("up.sh /bin/false", "up.sh: node1 has ended");
        Assert.Equal((0, ""), await sandbox.RunAsync("ip netns"));

        var (started, said) = await sandbox.RunAsync("KVORUM_NODES=3 deploy/netns/up.sh");
        Assert.True(started == 0, said);
        await RefusesAsync("up.sh", "up.sh: a lab runs already; end it with deploy/netns/down.sh");
        await RefusesAsync("partition.sh node1 n2", "partition.sh: there is no node 'n2'; there are node1 node2");
        await RefusesAsync("partition.sh node1", "partition.sh: expected two groups or more");
        await RefusesAsync("partition.sh node1 ''", "partition.sh: a group is empty.");
        await RefusesAsync("partition.sh 'node1 node2' node2", "partition.sh: node2 stands there twice.");
        await RefusesAsync("stop.sh node4", "stop.sh: there is no node 'node4'; there are node1 node2 node3.");
        Assert.Equal((0, ""), await sandbox.RunAsync("ip netns exec kvorum-switch nft list ruleset"));

        async Task RefusesAsync(string command, string reason)
        {
            var (code, output) = await sandbox.RunAsync($"deploy/netns/{command}");
            Assert.Equal(1, code);
            Assert.Contains(reason, output, StringComparison.Ordinal);
        }
    }

    /// <summary>The system holds what nobody acknowledges, and sends it again when the network works.</summary>
    [Fact]
    [Trait("Campaign", "sample")]
    public async Task A_write_whose_caller_was_told_that_the_leader_is_lost_does_not_arrive_later()
    {
        Tool.Require("nft", "Debian package nftables");
        using var folder = new TemporaryDirectory();
        using var sandbox = Sandbox.Start(Settings(folder));
        await PrintsAsync("node1", "KVORUM_NODES=3 deploy/netns/up.sh");
        await PrintsAsync("", "until $KVORUM_PROGRAM leader move node1 --endpoints http://localhost:8080; do :; done");
        await PrintsAsync("", "deploy/netns/partition.sh 'node1 node2' node3");
        await PrintsAsync("\"outcome\":\"unknown\"", Put(8082, "colour", "blue"));
        await PrintsAsync("", Put(8080, "colour", "red --fail"));
        await PrintsAsync("", "deploy/netns/reconnect.sh");

        // Takes the way of the lost write, and comes after it.
        await PrintsAsync("", $"until {Put(8082, "shape", "round --fail")}; do :; done");
        await PrintsAsync("red", "curl --silent localhost:8080/v1/kv/colour");

        async Task PrintsAsync(string expected, string command)
        {
            var (code, output) = await sandbox.RunAsync(command);
            Assert.True(code == 0 && output.Contains(expected, StringComparison.Ordinal), $"{command}: {output}");
        }

        static string Put(int port, string key, string value) =>
            $"curl --silent -X PUT localhost:{port}/v1/kv/{key} --data-binary {value}";
    }

    internal static Dictionary<string, string> Settings(TemporaryDirectory folder) => new()
    {
        ["KVORUM_LAB_DIR"] = folder.Path,
        ["KVORUM_PROGRAM"] = Environment.GetEnvironmentVariable("KVORUM_PROGRAM")
            ?? Path.Combine(AppContext.BaseDirectory, "kvorum"),
        ["KVORUM_WAL_SEGMENT_BYTES"] = "4MiB", // Segments are filled with zeros when made; small ones start at once.
    };
}
