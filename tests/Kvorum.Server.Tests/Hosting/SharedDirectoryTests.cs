using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Logging.Abstractions;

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
            () => MemberNote.Load(owner.DataPath)?.Format == Kv.ClusterVersion.Latest);
        await first.StopAsync();
        await cluster.StartAsync(owner with { ForcesNewCluster = wasForced });
        await cluster.SettledAsync();
        var before = File.ReadAllText(Path.Combine(owner.DataPath, MemberNote.FileName));

        var error = await Assert.ThrowsAnyAsync<IOException>(
            () => cluster.StartAsync(Alone(cluster, 2, name) with { ForcesNewCluster = forces }));

        Assert.Contains("is in use by another process", error.Message, StringComparison.Ordinal);
        Assert.Equal(before, File.ReadAllText(Path.Combine(owner.DataPath, MemberNote.FileName)));
        Assert.Equal(wasForced, File.Exists(Path.Combine(owner.DataPath, ForcedCluster.DoneName)));
    }

    [Theory]
    [InlineData(true, "is in use by another process")]
    [InlineData(false, "another process has just created node n1 there")]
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

    [Fact]
    public async Task The_winner_of_two_first_starts_can_start_again()
    {
        await using var cluster = new TestCluster(2);
        var (owner, loser) = (Alone(cluster, 1, "n1"), Alone(cluster, 2, "n1"));
        using var loggers = new BeforeOpening(() => MemberNote.Initial(loser, snapshot: null).Save(loser.DataPath));

        await using var first = await KvorumServer.StartAsync(owner, loggers, TestContext.Current.CancellationToken);
        await first.StopAsync();

        Assert.True(loggers.HasActed);
        Assert.NotEqual(MemberNote.Initial(loser, snapshot: null).ClusterId, first.Node.Status.ClusterId);
        Assert.Equal(first.Node.Status.ClusterId, (await cluster.StartAsync(owner)).Node.Status.ClusterId);
    }

    /// <summary>A cluster of one with the ports of <paramref name="node"/>, in the first node's directory.</summary>
    private static ServerOptions Alone(TestCluster cluster, int node, string name) => cluster.Options(node) with
    {
        Name = name,
        DataPath = cluster.Options(1).DataPath,
        InitialCluster = [new(name, cluster.Options(node).ListenPeerUrls[0])],
    };

    /// <summary>The transport gets its logger after the note is saved, and before the node takes the lock.</summary>
    private sealed class BeforeOpening(Action act) : ILoggerFactory
    {
        public bool HasActed { get; private set; }

        public ILogger CreateLogger(string categoryName)
        {
            if (categoryName == typeof(PeerTransport).FullName && !HasActed)
            {
                HasActed = true;
                act();
            }

            return NullLogger.Instance;
        }

        public void AddProvider(ILoggerProvider provider) => throw new NotSupportedException();

        public void Dispose()
        {
        }
    }
}
