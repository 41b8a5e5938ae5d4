using System.Net;
using System.Net.Sockets;
using System.Text.Json;
using Kvorum.Aspire.Hosting;
using Kvorum.Client;

namespace Kvorum.Aspire.Tests;

public sealed class ClusterDirectoryTests : IDisposable
{
    private readonly TemporaryDirectory _directory = new();

    private string Data => _directory.At("kv");

    [Fact]
    [Trait("Campaign", "sample")]
    public async Task Data_survives_more_nodes_a_change_of_every_port_and_a_deleted_node()
    {
        await RunAsync(1, client => client.PutAsync("colour", "red"));
        await RunAsync(3, HasColourAsync);

        foreach (var founderOrJoiner in (string[])["n1", "n2"])
        {
            Directory.Delete(Path.Combine(Data, founderOrJoiner), recursive: true);
            await RunAsync(3, HasColourAsync);
        }

        File.WriteAllText(Path.Combine(Data, ClusterDirectory.FileName), "{ damaged");
        await RunAsync(3, HasColourAsync);
    }

    [Fact]
    public async Task A_run_waits_for_the_nodes_of_a_killed_one_and_keeps_their_ports()
    {
        using var killed = new ClusterDirectory(Data, 1, port: null);
        using var node = KvorumProcess.Start(["serve", "--exit-when-stdin-closes", .. killed.Flags(0)]);
        using var client = Connect(killed.Ports);
        await client.PutAsync("colour", "red");
        killed.Dispose();

        var error = Assert.Throws<InvalidOperationException>(() => new ClusterDirectory(Data, 1, null, TimeSpan.Zero));
        var next = Task.Run(() => PortsOf(1, port: null));
        node.Kill();

        Assert.Contains(Path.Combine(Data, "n1", "lock"), error.Message, StringComparison.Ordinal);
        Assert.Equal(killed.Ports, await next);
    }

    [Fact]
    public void Ports_are_kept_between_runs_unless_they_are_taken()
    {
        var first = PortsOf(3, port: null);
        using var taken = Listen(first[1].Peer);

        var second = PortsOf(3, port: null);

        Assert.NotEqual(first[1].Peer, second[1].Peer);
        Assert.Equal([first[0], first[1] with { Peer = second[1].Peer }, first[2]], second);
    }

    [Fact]
    public void A_given_port_is_used_or_refused_by_name()
    {
        var port = FreePorts.Block(11);
        Assert.Equal([port, port + 10], PortsOf(2, port).Select(ports => ports.Client));

        using var taken = Listen(port + 10);
        AssertRefused($"port: cannot listen on 127.0.0.1:{port + 10}", 2, port);
    }

    [Fact]
    public void Fewer_nodes_than_have_data_are_refused_by_name()
    {
        Directory.CreateDirectory(Path.Combine(Data, "n3"));
        File.WriteAllText(Path.Combine(Data, "n3", "member.json"), "{}");

        AssertRefused("nodes: expected at least 3", 1, port: null);
        Assert.Equal(3, PortsOf(3, port: null).Count);
    }

    [Fact]
    public void A_directory_serves_one_running_cluster_and_is_ignored_by_git()
    {
        using var running = new ClusterDirectory(Data, 1, port: null);

        AssertRefused("WithDataDirectory:", 1, port: null);
        Assert.Equal("*\n", File.ReadAllText(Path.Combine(Data, ".gitignore")));
    }

    [Theory]
    [InlineData(0, null, "nodes")]
    [InlineData(10, null, "nodes")]
    [InlineData(1, 0, "port")]
    [InlineData(3, 65_516, "port")]
    public void Arguments_out_of_range_are_refused_by_name(int nodes, int? port, string name) =>
        Assert.Throws<ArgumentOutOfRangeException>(name, () => ClusterDirectory.Validate(nodes, port));

    public void Dispose() => _directory.Dispose();

    private static async Task HasColourAsync(KvorumClient client) =>
        Assert.Equal("red", (await client.GetAsync("colour"))?.Text);

    /// <summary>
    /// A node votes as soon as its promotion begins. The cluster survives the loss of another node only once that
    /// promotion is committed, and the promoted node has stored it.
    /// </summary>
    private static async Task UntilPromotedAsync(HttpClient http, IReadOnlyList<NodePorts> nodes)
    {
        string[] urls = [.. nodes.Select(ports => $"http://127.0.0.1:{ports.Client}/v1/members")];

        // Only the leader reports how far the members are behind.
        await Wait.UntilAsync("every node to store the finished promotion", Wait.Usual, async () =>
            (await Task.WhenAll(urls.Select(url => http.GetFromJsonAsync<JsonElement>($"{url}?consistency=local"))))
                .Where(report => !report.GetProperty("changeInProgress").GetBoolean())
                .Any(report => report.GetProperty("members").EnumerateArray().All(member =>
                    member.TryGetProperty("entriesBehind", out var behind) && behind.GetInt64() == 0)));
    }

    private static KvorumClient Connect(IEnumerable<NodePorts> nodes) => new(KvorumClientOptions.Parse(
        $"{string.Join(',', nodes.Select(ports => $"127.0.0.1:{ports.Client}"))};Timeout=60s"));

    private static TcpListener Listen(int port)
    {
        var listener = new TcpListener(IPAddress.Loopback, port);
        listener.Start();
        return listener;
    }

    private IReadOnlyList<NodePorts> PortsOf(int nodes, int? port)
    {
        using var directory = new ClusterDirectory(Data, nodes, port);
        return directory.Ports;
    }

    private void AssertRefused(string start, int nodes, int? port) => Assert.StartsWith(
        start, Assert.Throws<InvalidOperationException>(() => PortsOf(nodes, port)).Message, StringComparison.Ordinal);

    /// <summary>One run of an AppHost: waits until all nodes vote, calls each of them, and kills them.</summary>
    private async Task RunAsync(int count, Func<KvorumClient, Task> call)
    {
        using var directory = new ClusterDirectory(Data, count, port: null);
        KvorumProcess[] nodes = [.. Enumerable.Range(0, count).Select(
            index => KvorumProcess.Start(["serve", "--exit-when-stdin-closes", .. directory.Flags(index)]))];
        try
        {
            using var http = new HttpClient(new SocketsHttpHandler { UseProxy = false });
            using var cluster = Connect(directory.Ports);
            await Wait.UntilAsync($"{count} voters at their ports", 2 * Wait.Usual, async () =>
                (await cluster.ListMembersAsync()).Count(member => !member.IsLearner
                    && directory.Ports.Any(ports => ports.Peer == new Uri(member.PeerUrls[0]).Port)) == count);
            foreach (var ports in directory.Ports)
            {
                using var client = Connect([ports]);
                await call(client);

                // Until a deleted node is readmitted, deleting another one would lose the quorum.
                await Wait.UntilAsync("its vote", Wait.Usual, async () =>
                    (await http.GetFromJsonAsync<JsonElement>($"http://127.0.0.1:{ports.Client}/"))
                    .GetProperty("status").GetProperty("may_vote").GetBoolean());
            }

            await UntilPromotedAsync(http, directory.Ports);
        }
        catch (Exception e)
        {
            throw new InvalidOperationException(string.Join("\n---\n", nodes.Select(node => node.Errors)), e);
        }
        finally
        {
            Array.ForEach(nodes, node => node.Dispose());
        }
    }
}
