using System.Text.Json.Nodes;

namespace Kvorum.Deploy.Tests.Kubernetes;

/// <summary>
/// The command, variables and calls of etcd-io/etcd-operator (internal/controller/utils.go), in the image.
/// </summary>
[Trait("Campaign", "sample")]
public sealed class EtcdOperatorTests : IDisposable
{
    private readonly TemporaryDirectory _directory = new();
    private readonly int _firstPort = FreePorts.Block(4);

    [Fact]
    public async Task The_operator_grows_and_shrinks_a_cluster_whose_data_is_on_its_volumes()
    {
        EtcdCtl.Require();
        File.CreateSymbolicLink(_directory.At("etcd"), KvorumProcess.Binary);
        using var first = Start(pod: 0, replicas: 1);
        await SucceedsAsync(0, "put", "colour", "red");

        var added = JsonNode.Parse(await EtcdCtl.RunAsync(
            [ClientUrl(0)], "member", "add", "unused", "--learner", $"--peer-urls={PeerUrl(1)}", "--write-out=json"));
        var id = $"{(ulong?)added?["member"]?["ID"]:x}";
        using var second = Start(pod: 1, replicas: 2);
        Assert.Contains("\"isLearner\":true", await SucceedsAsync(1, "endpoint", "status", "--write-out=json"));
        await SucceedsAsync(0, "member", "promote", id);

        first.Kill(); // It returns with the variables of the larger cluster.
        using var again = Start(pod: 0, replicas: 2);
        Assert.Equal("colour\nred\n", await SucceedsAsync(1, "get", "colour"));
        await SucceedsAsync(0, "member", "remove", id);
        await SucceedsAsync(0, "endpoint", "health");

        Assert.True(File.Exists(_directory.At("volume-0/member/kvorum/member.json")));
        Assert.False(Directory.Exists(_directory.At("image-0")));
    }

    public void Dispose() => _directory.Dispose();

    private string ClientUrl(int pod) => $"http://127.0.0.1:{_firstPort + pod}";

    private string PeerUrl(int pod) => $"http://127.0.0.1:{_firstPort + 2 + pod}";

    private KvorumProcess Start(int pod, int replicas)
    {
        var variables = ContainerCommand.ImageVariables()
            .ToDictionary(one => one.Key, one => _directory.At($"image-{pod}{one.Value}"));
        variables["ETCD_DATA_DIR"] = _directory.At($"volume-{pod}");
        variables["ETCD_INITIAL_CLUSTER_STATE"] = replicas == 1 ? "new" : "existing";
        variables["ETCD_INITIAL_CLUSTER"] =
            string.Join(',', Enumerable.Range(0, replicas).Select(other => $"etcd-{other}={PeerUrl(other)}"));
        return KvorumProcess.Start(
            _directory.At("etcd"),
            [
                $"--name=etcd-{pod}", $"--listen-peer-urls={PeerUrl(pod)}", $"--listen-client-urls={ClientUrl(pod)}",
                $"--initial-advertise-peer-urls={PeerUrl(pod)}", $"--advertise-client-urls={ClientUrl(pod)}",
            ],
            variables);
    }

    /// <summary>The operator repeats a step until it succeeds.</summary>
    private Task<string> SucceedsAsync(int pod, params string[] arguments) => Wait.ForAsync(
        string.Join(' ', arguments), Wait.Usual,
        async () => await EtcdCtl.TryRunAsync(ClientUrl(pod), "", arguments) is (0, var output) ? output : null);
}
