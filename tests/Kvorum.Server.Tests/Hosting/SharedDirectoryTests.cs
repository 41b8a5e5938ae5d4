using Kvorum.Server.Documents;
using Kvorum.Server.Hosting.Startup;
using Kvorum.Server.Settings;

namespace Kvorum.Server.Tests.Hosting;

/// <summary>A start that is refused leaves the files of the directory's owner as they are.</summary>
public sealed class SharedDirectoryTests
{
    public static MatrixTheoryData<string, bool, bool> Starts => new(["n1", "n2"], [false, true], [false, true]);

    [Theory]
    [MemberData(nameof(Starts))]
    public async Task A_second_start_keeps_the_notes_of_a_running_node(string name, bool wasForced, bool forces)
    {
        await using var cluster = new TestCluster(2);
        var owner = Alone(cluster, 1, "n1");
        var first = await cluster.StartAsync(owner);
        await Wait.UntilAsync(
            "the node's own last change of member.json", Wait.Usual,
            () => MemberMetadata.Load(owner.DataPath)?.Format == Kv.ClusterVersion.Latest);
        await first.StopAsync();
        await cluster.StartAsync(owner with { ForcesNewCluster = wasForced });
        await cluster.SettledAsync();
        var before = File.ReadAllText(Path.Combine(owner.DataPath, MemberMetadata.FileName));

        var error = await Assert.ThrowsAnyAsync<IOException>(
            () => cluster.StartAsync(Alone(cluster, 2, name) with { ForcesNewCluster = forces }));

        Assert.Contains("is in use by another process", error.Message, StringComparison.Ordinal);
        Assert.Equal(before, File.ReadAllText(Path.Combine(owner.DataPath, MemberMetadata.FileName)));
        Assert.Equal(wasForced, File.Exists(Path.Combine(owner.DataPath, ForcedCluster.DoneName)));
    }

    [Theory]
    [InlineData(true, "is in use by another process")]
    [InlineData(false, "another process has just created a node there")]
    public async Task A_node_that_waits_to_join_does_not_replace_one_that_started_meanwhile(bool runs, string refusal)
    {
        await using var cluster = new TestCluster(3);
        var owner = Alone(cluster, 1, "n1");
        var joining = cluster.StartAsync(Alone(cluster, 2, "n2") with { JoinUrls = [cluster.Url(3, "/")] });
        await Wait.UntilAsync(
            "the first attempt to join", Wait.Usual,
            () => cluster.Logs.Messages.Any(line => line.Contains($":{cluster.ClientPort(3)}")));
        var first = await cluster.StartAsync(owner);
        if (!runs)
        {
            await first.StopAsync();
        }

        await cluster.StartAsync(Alone(cluster, 3, "n3") with { DataPath = cluster.Options(3).DataPath });

        var error = await Assert.ThrowsAnyAsync<IOException>(() => joining);
        Assert.Contains(refusal, error.Message, StringComparison.Ordinal);
        await first.StopAsync();
        Assert.Equal(first.Node.Status.Node, (await cluster.StartAsync(owner)).Node.Status.Node);
    }

    [Theory]
    [InlineData("n1")]
    [InlineData("n2")]
    public async Task One_of_two_simultaneous_first_starts_wins_and_can_start_again(string name)
    {
        await using var cluster = new TestCluster(2);
        ServerOptions[] both = [Alone(cluster, 1, "n1"), Alone(cluster, 2, name)];

        var errors = await Task.WhenAll(
            both.Select(async options => await Record.ExceptionAsync(() => cluster.StartAsync(options))));

        Assert.IsAssignableFrom<IOException>(Assert.Single(errors, error => error is not null));
        var winner = Assert.Single(cluster.Servers);
        await winner.StopAsync();
        var again = await cluster.StartAsync(both[Array.IndexOf(errors, null)]);
        Assert.Equal(winner.Node.Status.ClusterId, again.Node.Status.ClusterId);
    }

    [Theory]
    [InlineData(2, "n1", false)]
    [InlineData(1, "n2", false)]
    [InlineData(2, "n1", true)]
    public async Task Only_the_right_settings_replace_a_lost_note(int ports, string name, bool forces)
    {
        await using var cluster = new TestCluster(2);
        var owner = Alone(cluster, 1, "n1");
        var first = await cluster.StartAsync(owner);
        await first.StopAsync();
        File.Delete(Path.Combine(owner.DataPath, MemberMetadata.FileName));

        var error = await Assert.ThrowsAnyAsync<IOException>(
            () => cluster.StartAsync(Alone(cluster, ports, name) with { ForcesNewCluster = forces }));

        Assert.Contains("expected cluster", error.Message, StringComparison.Ordinal);
        Assert.Null(MemberMetadata.Load(owner.DataPath));
        await cluster.StartAsync(owner);
        Assert.Equal(first.Node.Status.ClusterId, MemberMetadata.Load(owner.DataPath)?.ClusterId);
    }

    /// <summary>A cluster of one with the ports of <paramref name="node"/>, in the first node's directory.</summary>
    private static ServerOptions Alone(TestCluster cluster, int node, string name) => cluster.Options(node) with
    {
        Name = name,
        DataPath = cluster.Options(1).DataPath,
        InitialCluster = [new(name, cluster.Options(node).ListenPeerUrls[0])],
    };
}
