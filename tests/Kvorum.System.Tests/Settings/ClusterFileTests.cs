using Kvorum.Commands;
using Kvorum.Commands.Serve;

namespace Kvorum.SystemTests.Settings;

/// <summary>One settings file for a whole cluster, in which --name picks the node.</summary>
public sealed class ClusterFileTests : IDisposable
{
    private const string Yaml = """
        election-timeout: 2s
        leader-priority: 5
        nodes:
          n1:
            listen-peer-urls: http://127.0.0.1:1
          n2:
            leader-priority: 7
            listen-peer-urls: http://0.0.0.0:80
            initial-advertise-peer-urls: [http://b:80, http://c:80]
            peer-transport-security: {auto-tls: yes}
          n3: {listen-peer-urls: "http://127.0.0.1:3", join: "127.0.0.1:9"}
          n4: {listen-peer-urls: "http://127.0.0.1:4", initial-cluster-state: existing}
        """;

    private const string Json = """
        {"nodes": {
          "n1": {"listen-peer-urls": "http://127.0.0.1:1"},
          "n2": {"leader-priority": 7, "initial-advertise-peer-urls": ["http://b:80"], "peer-auto-tls": true}},
         "election-timeout": "2s", "leader-priority": 5}
        """;

    private readonly TemporaryDirectory _directory = new();
    private readonly List<string> _warnings = [];

    [Theory]
    [InlineData(Yaml)]
    [InlineData(Json)]
    public void A_node_gets_the_shared_settings_its_own_and_the_derived_cluster(string file)
    {
        var (one, two) = (Read(file, ("name", "n1")), Read(file, ("name", "n2")));
        var (first, second) = (one.Server, two.Server);

        Assert.Equal([new("n1", new("http://127.0.0.1:1")), new("n2", new("http://b:80"))], first.InitialCluster);
        Assert.Equal(first.InitialCluster, second.InitialCluster);
        Assert.Equal((5, false, "n1.kvorum"), (first.Node.LeaderPriority, first.PeerTls.IsSelfSigned, one.DataDir));
        Assert.Equal((7, true, "n2.kvorum"), (second.Node.LeaderPriority, second.PeerTls.IsSelfSigned, two.DataDir));
        Assert.Equal(TimeSpan.FromSeconds(2), second.ElectionTimeout);
        Assert.Equal(9, Read(file, ("name", "n2"), ("leader-priority", "9")).Server.Node.LeaderPriority);
    }

    [Fact]
    public void Later_nodes_and_an_explicit_cluster_change_what_is_derived()
    {
        Assert.Equal("n3", Members(Read(Yaml, ("name", "n3"))));
        Assert.Equal("n1 n2 n4", Members(Read(Yaml, ("name", "n4"))));
        Assert.Equal("n1", Members(Read(Yaml, ("name", "n1"), ("join", "127.0.0.1:9"))));
        Assert.Equal("n1 x", Members(Read($"name: n1\ninitial-cluster: n1=http://127.0.0.1:1,x=http://x:1\n{Yaml}")));
        Assert.Equal("n3", Members(Read($"initial-cluster: n1=http://a:1,n2=http://b:80\n{Yaml}", ("name", "n3"))));

        static string Members(ServeSettings settings) =>
            string.Join(' ', settings.Server.InitialCluster.Select(member => member.Name));
    }

    [Theory]
    [InlineData(Yaml, null, "--name: expected one of the nodes in 'F' (n1, n2, n3, n4), found no name. Pass --name")]
    [InlineData(Json, "n9", "(n1, n2), found 'n9' (from the command line)")]
    [InlineData("nodes: [a, b]", "a", "expected 'nodes' once, with the settings of each node by name")]
    [InlineData("nodes: {a: 'http://a:1'}", "a", "expected 'nodes' once")]
    [InlineData("nodes: {a: {}, a: {}}", "a", "expected each node once, found 'a' twice")]
    [InlineData("nodes: {'a,b': {}}", "a", "expected a node's name to be")]
    [InlineData("nodes: {a: {name: b}}", "a", "expected no 'name' for node 'a'")]
    [InlineData("nodes: {a: {listen-peer-urls: 'http://a:1'}, b: {}}", "a", "for node 'b', found neither")]
    [InlineData("nodes: {a: {listen-peer-urls: 'http://0.0.0.0:1'}}", "a", "an address that its peers can connect to")]
    [InlineData("nodes: {a: {listen-peer-urls: 'http://[::]:1'}}", "a", "an address that its peers can connect to")]
    [InlineData("listen-peer-urls: http://a:1\nnodes: {a: {}, b: {}}", "a", "twice), found 'a=http://a:1,b=http://a:1")]
    [InlineData("nodes: {a: {}, b: {DataDir: x}}", "a", "found 'DataDir' in 'F', node b; did you mean 'data-dir'?")]
    [InlineData("data_dir: x", null, "found 'data_dir' in 'F'; did you mean 'data-dir'?")]
    [InlineData("InitialAdvertisePeerUrls: x", null, "did you mean 'initial-advertise-peer-urls'?")]
    public void A_mistake_is_named(string file, string? name, string expected)
    {
        var error = Assert.Throws<UsageException>(() => name is null ? Read(file) : Read(file, ("name", name)));
        Assert.Contains(expected, error.Message.Replace(_directory.At("cluster"), "F"));
    }

    [Theory]
    [InlineData("quota-backend-bytes: plenty", "Node b: --quota-backend-bytes: expected")]
    [InlineData("listen-client-urls: 'b:2379'", "Node b: --listen-client-urls: expected")]
    [InlineData("heartbeat-interval: 1s", "Node b: --election-timeout: expected at least 5 times")]
    [InlineData("auto-compaction-retention: long", "Node b: --auto-compaction-retention: expected")]
    [InlineData("listen-client-urls: 'http://b:1'", "Node b: --listen-peer-urls: expected ports that differ")]
    [InlineData("root-password-file: /only/on/b, data-dir: /also/there", null)]
    [InlineData("join: 'a:2379'", null)]
    [InlineData("lab-remote: true", null)]
    public void Only_a_review_checks_the_values_of_another_node(string setting, string? expected)
    {
        var file = "nodes:\n  a: {listen-peer-urls: 'http://a:1'}\n"
            + $"  b: {{listen-peer-urls: 'http://b:1', {setting}}}";
        Assert.Equal("a", Read(file, ("name", "a")).Name);

        Dictionary<string, string> flags = new()
        {
            ["config-file"] = _directory.At("cluster"),
            ["name"] = "a",
            ["lab"] = "true",
        };
        var error = Record.Exception(() => ServeSettingsReader.ReadWithSources(
            flags, new Dictionary<string, string>(), _warnings, isReview: true));
        Assert.True(expected is null ? error is null : error?.Message.Contains(expected) == true, error?.Message);
    }

    [Fact]
    public void A_node_that_listens_elsewhere_keeps_its_URL_in_the_file()
    {
        var settings = Read(Yaml, ("name", "n1"), ("listen-peer-urls", "http://0.0.0.0:1"));

        Assert.Equal([new("http://0.0.0.0:1")], settings.Server.ListenPeerUrls);
        Assert.Equal([new("http://127.0.0.1:1")], settings.InitialAdvertisePeerUrls!);
        var joining = Read(Yaml, ("name", "n3"), ("listen-peer-urls", "http://0.0.0.0:3"));
        Assert.Equal([new("http://127.0.0.1:3")], joining.InitialAdvertisePeerUrls!);
        var moved = Read(
            Yaml, ("name", "n1"), ("listen-peer-urls", "http://a:7"), ("initial-cluster", "n1=http://a:7"));
        Assert.Equal([new("http://a:7")], moved.InitialAdvertisePeerUrls!);
    }

    [Fact]
    public void In_the_file_of_etcd_nodes_is_still_an_unknown_key()
    {
        var settings = Read($"name: n1\n{Yaml}", (EtcdCommandLine.AsEtcd, "true"));

        Assert.Equal([new("n1", new("http://127.0.0.1:2380"))], settings.Server.InitialCluster);
        Assert.Contains(_warnings, warning => warning.Contains("found 'nodes'"));
    }

    [Fact]
    [Trait("Campaign", "sample")]
    public async Task The_file_in_the_manual_starts_a_cluster()
    {
        var port = FreePorts.Block(30);
        var page = await File.ReadAllTextAsync(Repository.At("docs/guide/server.md"));
        var file = page.Split("```yaml\n")[1].Split("```")[0];
        await File.WriteAllTextAsync(_directory.At("cluster.yaml"), System.Text.RegularExpressions.Regex.Replace(
            file, @"(?<=127\.0\.0\.1:)\d+", old => $"{int.Parse(old.Value, null) - 2379 + port}"));
        using var first = Serve("n1");
        using var second = Serve("n2");
        using var third = Serve("n3");

        string[] at = ["--timeout", "60s", "--endpoints"];
        using var put = await KvorumProcess.RunAsync(["put", "a", "b", .. at, $"127.0.0.1:{port}"]);
        using var get = await KvorumProcess.RunAsync(["get", "a", .. at, $"127.0.0.1:{port + 20}"]);
        Assert.True(get.Output == "b", put.Errors + get.Errors + first.Errors);
        using var http = new HttpClient(new SocketsHttpHandler { UseProxy = false });
        var statuses = await Task.WhenAll(
            Enumerable.Range(0, 3).Select(i => http.GetStringAsync($"http://127.0.0.1:{port + (10 * i)}/")));
        Assert.Contains(statuses, status => status.Contains("\"next_index\":{},\"match_index\":{}"));

        KvorumProcess Serve(string name) => KvorumProcess.Start(
            KvorumProcess.Binary,
            ["serve", "--config-file", _directory.At("cluster.yaml"), "--data-dir", _directory.At(name)],
            new Dictionary<string, string> { ["KVORUM_NAME"] = name });
    }

    public void Dispose() => _directory.Dispose();

    private ServeSettings Read(string file, params (string Name, string Text)[] flags)
    {
        File.WriteAllText(_directory.At("cluster"), file);
        var all = flags.ToDictionary(flag => flag.Name, flag => flag.Text);
        all["config-file"] = _directory.At("cluster");
        return ServeSettingsReader.Read(all, new Dictionary<string, string>(), _warnings);
    }
}
