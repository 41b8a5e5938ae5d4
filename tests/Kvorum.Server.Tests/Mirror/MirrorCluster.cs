using Kvorum.Kv;
using Kvorum.Server.Documents;
using Kvorum.Server.Mirror;
using Kvorum.Server.Tests.Hosting;
using Kvorum.Server.Tests.Peers;

namespace Kvorum.Server.Tests.Mirror;

/// <summary>Real nodes, each with a mirror in a Redis server that the test has started.</summary>
internal sealed class MirrorCluster : IAsyncDisposable
{
    private readonly TestCluster _cluster;

    private MirrorCluster(int nodes) => _cluster = new TestCluster(nodes);

    public RecordingLoggers Logs => _cluster.Logs;

    /// <summary>One node for each URL.</summary>
    public static async Task<MirrorCluster> StartAsync(params string[] mirrors)
    {
        var cluster = new MirrorCluster(mirrors.Length);
        for (var i = 0; i < mirrors.Length; i++)
        {
            await cluster._cluster.StartAsync(
                cluster._cluster.Options(i + 1).With(new MirrorOptions { Url = mirrors[i] }));
        }

        await cluster._cluster.GetUntilAsync(1, "/readyz", 200);
        return cluster;
    }

    public MirrorStatus Status(int node = 1) => Board(node).Current;

    public int ClientPort(int node) => _cluster.ClientPort(node);

    public Task<(int Status, string Body)> GetAsync(int node, string path) => _cluster.GetAsync(node, path);

    public Task PutAsync(string key, string value, long lease = 0, int node = 1) =>
        ProposeAsync(new Put(Bytes(key), Bytes(value)) { Lease = lease }, node);

    public Task FinalizeUpgradeAsync() =>
        _cluster.Servers[0].Node.FinalizeUpgradeAsync(TimeSpan.FromMinutes(1), TestContext.Current.CancellationToken);

    public Task DeleteAsync(string key) => ProposeAsync(new DeleteRange(Bytes(key), default), node: 1);

    public async Task ProposeAsync(Command command, int node) => await _cluster.Servers[node - 1].Node.ProposeAsync(
        command, TestNode.Patience, TestContext.Current.CancellationToken);

    /// <summary>Stops a node and starts it again on its data.</summary>
    public async Task RestartAsync(int node, Func<Task> meanwhile)
    {
        var servers = _cluster.Servers;
        var options = servers[node - 1].Context.Options;
        await servers[node - 1].DisposeAsync();
        await meanwhile();
        await _cluster.StartAsync(options);
        servers[node - 1] = servers[^1];
        servers.RemoveAt(servers.Count - 1);
    }

    /// <summary>Looks until the mirror is so.</summary>
    public async Task<MirrorStatus> WaitForAsync(Func<MirrorStatus, bool> isSo, int node = 1)
    {
        var asked = TimeProvider.System.GetTimestamp();
        while (!isSo(Status(node)))
        {
            if (TimeProvider.System.GetElapsedTime(asked) > 2 * TestNode.Patience)
            {
                throw new TimeoutException(
                    $"The mirror of n{node} is {Status(node)}; {string.Join(" | ", Logs.Messages)}");
            }

            await Task.Delay(10, TestContext.Current.CancellationToken);
        }

        return Status(node);
    }

    /// <summary>Completes when the mirror has all that its node has.</summary>
    public Task<MirrorStatus> CaughtUpAsync(int node = 1) => WaitForAsync(
        status => status.State is MirrorState.Following
            && status.Revision == _cluster.Servers[node - 1].Node.Revision,
        node);

    /// <summary>What a comparison that begins now finds.</summary>
    public async Task<MirrorComparison> CompareAsync(int node = 1)
    {
        var number = Board(node).AskForComparison();
        var status = await WaitForAsync(status => status.LastComparison?.Number >= number, node);
        return status.LastComparison!; // The condition says so.
    }

    public ValueTask DisposeAsync() => _cluster.DisposeAsync();

    private MirrorStatusPublisher Board(int node) =>
        _cluster.Servers[node - 1].Sources.Feature<MirrorFeature>()?.Publisher
        ?? throw new InvalidOperationException("It has no mirror.");

    private static byte[] Bytes(string text) => System.Text.Encoding.UTF8.GetBytes(text);
}
