using System.Text.Json;
using Google.Protobuf;
using Kvorum.Node;
using Kvorum.Protocol.Etcd;
using Kvorum.Server.Backup.Restore;
using Kvorum.Server.Tests.Hosting;
using static Kvorum.Server.Tests.Etcd.EtcdClient;

namespace Kvorum.Server.Tests.Etcd.Snapshots;

/// <summary>
/// etcd's own tools take a snapshot of Kvorum, and an etcd begun from it has the same keys, with their
/// history, and the same leases.
/// </summary>
[Trait("Campaign", "sample")]
public sealed class EtcdRestoreTests : IAsyncLifetime
{
    private readonly TestCluster _cluster = new(nodes: 3);
    private readonly DirectoryInfo _directory = Directory.CreateTempSubdirectory("kvorum-restore-");
    private readonly List<EtcdClient> _nodes = [];

    private EtcdClient Leader => _nodes[NodeThat(isLeader: true)];

    public async ValueTask InitializeAsync()
    {
        EtcdCtl.Require();
        EtcdProcess.Require();
        await _cluster.StartAllAsync();
        for (var node = 1; node <= 3; node++)
        {
            _nodes.Add(new EtcdClient(_cluster.Url(node, "/")));
            await _nodes[^1].RevisionAsync();
        }
    }

    public async ValueTask DisposeAsync()
    {
        _nodes.ForEach(node => node.Dispose());
        await _cluster.DisposeAsync();
        _directory.Delete(recursive: true);
    }

    [Fact]
    public async Task A_store_without_keys_is_saved_and_restored()
    {
        var snapshot = await SaveAsync(isLeader: true);
        Assert.Equal((0, 6), await StatusAsync(snapshot)); // Three members, and three rows of "meta".
        using var etcd = await EtcdProcess.RestoreAsync(snapshot);
        using var restored = new EtcdClient(etcd.Url);
        await CompareAsync(Leader, restored, fromRevision: 1);
    }

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public async Task History_deletes_transactions_and_leases_are_restored(bool isLeader)
    {
        await WriteAsync(Leader, 400, seed: 1);
        var compacted = await Leader.RevisionAsync() - 150;
        await Leader.CompactAsync(compacted);
        await Leader.PutAsync("large", new string('x', 1 << 20));
        await Leader.DeleteAsync("k", "l"); // The newest revision has deletes alone.
        await Leader.PutAsync("k1", "again");
        await _nodes[NodeThat(isLeader)].RevisionAsync(); // It has applied all of this.

        var snapshot = await SaveAsync(isLeader);
        Assert.Equal(await Leader.RevisionAsync(), (await StatusAsync(snapshot)).Revision);
        using var etcd = await EtcdProcess.RestoreAsync(snapshot);
        using var restored = new EtcdClient(etcd.Url);
        await CompareAsync(Leader, restored, compacted);

        // What is next goes on from there.
        Assert.Equal(await Leader.RevisionAsync() + 1, (await restored.PutAsync("next", "x")).Header.Revision);
    }

    [Fact]
    public async Task A_hundred_thousand_keys_are_saved_while_writers_run()
    {
        for (var i = 0; i < 100_000; i += 100)
        {
            var txn = new TxnRequest();
            for (var key = i; key < i + 100; key++)
            {
                var put = new PutRequest { Key = Bytes($"m/{key}"), Value = Bytes("v") };
                txn.Success.Add(new RequestOp { RequestPut = put });
            }

            await Leader.TxnAsync(txn);
        }

        using var stop = new CancellationTokenSource();
        var writers = Enumerable.Range(0, 4).Select(writer => Task.Run(
            async () =>
            {
                for (var i = 0; !stop.IsCancellationRequested; i++)
                {
                    await _nodes[writer % 3].PutAsync($"w/{writer}/{i % 50}", $"{i}");
                }
            },
            GrpcClient.Cancel)).ToArray();
        var before = await Leader.RevisionAsync();
        var snapshot = await SaveAsync(isLeader: true);
        await stop.CancelAsync();
        await Task.WhenAll(writers);

        // It is one moment: what the node had at the revision that the file names.
        var (revision, rows) = await StatusAsync(snapshot);
        Assert.InRange(revision, before, await Leader.RevisionAsync());
        Assert.True(rows > 100_000);
        using var etcd = await EtcdProcess.RestoreAsync(snapshot);
        using var restored = new EtcdClient(etcd.Url);
        Assert.Equal(revision, await restored.RevisionAsync());
        Assert.Equal(100_000, (await restored.GetAsync("m/", "m0")).Count);
        Assert.Equal((await Leader.GetAsync("w/", "w0", revision)).Kvs, (await restored.GetAsync("w/", "w0")).Kvs);
    }

    [Fact]
    public async Task Without_a_quorum_etcdctl_saves_nothing_and_names_the_rescue()
    {
        await Leader.PutAsync("k", "x");
        var last = NodeThat(isLeader: false);
        await _nodes[last].RevisionAsync(); // It has applied this.
        foreach (var server in _cluster.Servers.Where(server => server != _cluster.Servers[last]))
        {
            await server.StopAsync();
        }

        var path = Path.Combine(_directory.FullName, "snapshot.db");
        var (exit, output) = await EtcdCtl.TryRunAsync(
            $"127.0.0.1:{_cluster.ClientPort(last + 1)}", "", "snapshot", "save", path);

        Assert.NotEqual(0, exit);
        Assert.Contains("snapshot save --local", output, StringComparison.Ordinal);
        Assert.False(File.Exists(path));
    }

    [Fact]
    public async Task A_cluster_begins_with_the_snapshot_of_an_etcd()
    {
        using var etcd = await EtcdProcess.RestoreAsync(await SaveAsync(isLeader: true));
        using var restored = new EtcdClient(etcd.Url);
        await WriteAsync(restored, 300, seed: 2);
        var compacted = await restored.RevisionAsync() - 100;
        await restored.CompactAsync(compacted, isPhysical: true);
        await restored.PutAsync("large", new string('x', 1 << 20));
        var snapshot = Path.Combine(_directory.FullName, "etcd.db");
        await EtcdCtl.RunAsync([etcd.ClientUrl], "snapshot", "save", snapshot);

        await using var cluster = new TestCluster(nodes: 3);
        for (var node = 1; node <= 3; node++)
        {
            var imported = EtcdImport.Run(cluster.Options(node), snapshot);
            Assert.Equal((await restored.GetAsync("\0", "\0")).Count, imported.KeyCount);
            Assert.Equal(2, imported.LeaseCount);
        }

        await cluster.StartAllAsync();
        for (var node = 1; node <= 3; node++)
        {
            using var client = new EtcdClient(cluster.Url(node, "/"));
            await CompareAsync(client, restored, compacted);
        }
    }

    /// <summary>Puts, deletes, transactions of both, and keys on leases.</summary>
    private static async Task WriteAsync(EtcdClient etcd, int writes, int seed)
    {
        var chance = new Random(seed);
        long[] leases = [0, 0, 0, (await etcd.GrantAsync(3_600)).ID, (await etcd.GrantAsync(7_200, id: 77)).ID];
        for (var i = 0; i < writes; i++)
        {
            var key = $"k{chance.Next(60)}";
            switch (chance.Next(4))
            {
                case 0:
                    await etcd.DeleteAsync(key);
                    break;
                case 1:
                    var txn = new TxnRequest();
                    txn.Success.Add(new RequestOp { RequestPut = Put($"k{chance.Next(30)}") });
                    txn.Success.Add(new RequestOp { RequestPut = Put($"k{chance.Next(30, 60)}") });
                    txn.Success.Add(new RequestOp
                    {
                        RequestDeleteRange = new DeleteRangeRequest { Key = Bytes("l"), RangeEnd = Bytes("m") },
                    });
                    txn.Success.Add(new RequestOp { RequestPut = Put($"m{chance.Next(5)}") });
                    await etcd.TxnAsync(txn);
                    break;
                default:
                    await etcd.PutAsync(Put(chance.Next(5) == 0 ? $"l{chance.Next(5)}" : key));
                    break;
            }
        }

        PutRequest Put(string key) => new()
        {
            Key = Bytes(key),
            Value = ByteString.CopyFrom(new byte[chance.Next(200)]),
            Lease = leases[chance.Next(leases.Length)],
        };
    }

    /// <summary>All keys at every revision there is, and all leases.</summary>
    private static async Task CompareAsync(EtcdClient kvorum, EtcdClient etcd, long fromRevision)
    {
        var revision = await kvorum.RevisionAsync();
        Assert.Equal(revision, await etcd.RevisionAsync());
        for (var at = fromRevision; at <= revision; at++)
        {
            var expected = await kvorum.GetAsync("\0", "\0", at);
            var found = await etcd.GetAsync("\0", "\0", at);
            Assert.Equal(expected.Kvs, found.Kvs);
        }

        var leases = (await kvorum.LeasesAsync()).Leases.Select(lease => lease.ID).ToArray();
        Assert.Equal(leases, (await etcd.LeasesAsync()).Leases.Select(lease => lease.ID).Order());
        foreach (var lease in leases)
        {
            var expected = await kvorum.TimeToLiveAsync(lease, keys: true);
            var found = await etcd.TimeToLiveAsync(lease, keys: true);
            Assert.Equal(expected.GrantedTTL, found.GrantedTTL);
            Assert.Equal(expected.Keys.Select(Text), found.Keys.Select(Text).Order(StringComparer.Ordinal));
        }
    }

    private static async Task<(long Revision, long Rows)> StatusAsync(string snapshot)
    {
        var status = JsonElement.Parse(await EtcdCtl.RunAsync([], "snapshot", "status", snapshot, "-w=json"));
        var revision = status.GetProperty("revision").GetInt64();
        var (rows, bytes) = (status.GetProperty("totalKey").GetInt64(), status.GetProperty("totalSize").GetInt64());
        Assert.Equal(new FileInfo(snapshot).Length, bytes + 32);
        return (revision, rows);
    }

    private int NodeThat(bool isLeader) =>
        _cluster.Servers.FindIndex(server => server.Node.Status.Role is NodeRole.Leader == isLeader);

    private Task<string> SaveAsync(bool isLeader) => SaveAsync(NodeThat(isLeader));

    private async Task<string> SaveAsync(int place)
    {
        var path = Path.Combine(_directory.FullName, "snapshot.db");
        var port = _cluster.ClientPort(place + 1);
        var (exit, output) = await EtcdCtl.TryRunAsync($"127.0.0.1:{port}", "", "snapshot", "save", path);
        Assert.True(exit == 0, output);
        return path;
    }
}
