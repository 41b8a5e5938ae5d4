using Kvorum.Node;
using Kvorum.Protocol.Etcd;
using Kvorum.Protocol.Grpc;
using Kvorum.Server.Settings;
using Kvorum.Server.Tests.Hosting;
using static Kvorum.Server.Tests.Etcd.EtcdClient;
using Target = Kvorum.Protocol.Etcd.Compare.Types.CompareTarget;

namespace Kvorum.Server.Tests.Etcd;

/// <summary>Three nodes: whoever is asked, the answers are the same.</summary>
public sealed class EtcdClusterTests : IAsyncLifetime
{
    private readonly TestCluster _cluster = new(nodes: 4);
    private readonly List<EtcdClient> _nodes = [];

    public async ValueTask InitializeAsync()
    {
        for (var node = 1; node <= 3; node++)
        {
            await _cluster.StartAsync(Options(node));
            _nodes.Add(new EtcdClient(_cluster.Url(node, "/")));
        }

        foreach (var node in _nodes)
        {
            await node.RevisionAsync();
        }
    }

    public async ValueTask DisposeAsync()
    {
        foreach (var node in _nodes)
        {
            node.Dispose();
        }

        await _cluster.DisposeAsync();
    }

    [Fact]
    public async Task Every_node_writes_reads_renews_and_has_the_same_hash()
    {
        foreach (var node in _nodes)
        {
            var lease = (await node.GrantAsync(600)).ID;
            var put = await node.PutAsync("key", "value", lease);
            foreach (var other in _nodes)
            {
                Assert.Equal(put.Header.Revision, Assert.Single((await other.GetAsync("key")).Kvs).ModRevision);
                using var renewal = await other.KeepAliveAsync();
                await renewal.WriteAsync(new LeaseKeepAliveRequest { ID = lease });
                Assert.Equal(600, (await renewal.NextAsync()).TTL);
                Assert.Equal(600, (await other.TimeToLiveAsync(lease)).GrantedTTL);
            }
        }

        var hashes = new HashSet<uint>();
        foreach (var node in _nodes)
        {
            await node.RevisionAsync();
            hashes.Add((await node.Grpc.UnaryAsync(
                "/etcdserverpb.Maintenance/HashKV", new HashKVRequest(), HashKVResponse.Parser)).Hash);
        }

        Assert.Single(hashes);
    }

    [Fact]
    public async Task A_watch_resumes_on_another_node_where_it_stopped()
    {
        var first = (await _nodes[0].PutAsync("w", "0")).Header.Revision;
        var next = first;
        for (var i = 1; i <= 30; i++)
        {
            await _nodes[i % 3].PutAsync("w", $"{i}");
            using var watch = await _nodes[(i + 1) % 3].WatchAsync();
            await watch.WriteAsync(new WatchRequest
            {
                CreateRequest = new WatchCreateRequest { Key = Bytes("w"), StartRevision = next },
            });
            Assert.True((await watch.NextAsync()).Created);
            while (next <= first + i)
            {
                foreach (var happened in (await watch.NextAsync()).Events)
                {
                    Assert.Equal((next, $"{next - first}"), (happened.Kv.ModRevision, Text(happened.Kv.Value)));
                    next++;
                }
            }
        }
    }

    [Fact]
    public async Task Leadership_moves_to_the_given_member_and_only_the_leader_can_move_it()
    {
        var leader = Leader();
        var follower = (leader + 1) % 3;
        var target = _cluster.Servers[follower].Node.Status.Node;
        Assert.Equal(
            (GrpcStatusCode.FailedPrecondition, "etcdserver: not leader"),
            await FailureOfAsync(MoveAsync(follower, target)));
        Assert.Equal(
            (GrpcStatusCode.FailedPrecondition, "etcdserver: bad leader transferee"),
            await FailureOfAsync(MoveAsync(leader, 4_711)));
        await MoveAsync(leader, target);
        Assert.Equal(target, _cluster.Servers[leader].Node.Status.Leader);
    }

    [Fact]
    public async Task Without_a_quorum_serializable_reads_succeed_and_calls_that_require_a_leader_fail()
    {
        await _nodes[0].PutAsync("q", "x");
        await _nodes[0].RevisionAsync();
        using var watch = await _nodes[0].WatchAsync(("hasleader", "true"));
        await watch.WriteAsync(new WatchRequest { CreateRequest = new WatchCreateRequest { Key = Bytes("q") } });
        await watch.NextAsync();
        await _cluster.Servers[1].StopAsync();
        await _cluster.Servers[2].StopAsync();
        var noLeader = (GrpcStatusCode.Unavailable, "etcdserver: no leader");
        var ended = await Assert.ThrowsAsync<GrpcException>(watch.ReadAsync);
        Assert.Equal(noLeader, (ended.Code, ended.Detail));

        // One that begins now might begin in the middle of an election: it waits, unconfirmed, and then ends.
        using var late = await _nodes[0].WatchAsync(("hasleader", "true"));
        await late.WriteAsync(new WatchRequest { CreateRequest = new WatchCreateRequest { Key = Bytes("q") } });
        ended = await Assert.ThrowsAsync<GrpcException>(late.ReadAsync);
        Assert.Equal(noLeader, (ended.Code, ended.Detail));
        var serializable = new RangeRequest { Key = Bytes("q"), Serializable = true };
        Assert.Single((await _nodes[0].RangeAsync(serializable)).Kvs);
        Assert.Equal(noLeader, await FailureOfAsync(_nodes[0].RangeAsync(serializable, ("hasleader", "true"))));
        Assert.Equal(
            (GrpcStatusCode.Unavailable, "etcdserver: request timed out"),
            await FailureOfAsync(
                _nodes[0].RangeAsync(new RangeRequest { Key = Bytes("q") }, ("grpc-timeout", "800m"))));
        var local = new RequestOp { RequestRange = serializable };
        var linearizable = new RequestOp { RequestRange = new RangeRequest { Key = Bytes("q") } };
        var nested = new RequestOp { RequestTxn = new TxnRequest { Success = { local } } };
        Assert.Equal(2, (await _nodes[0].TxnAsync(new TxnRequest { Success = { local, nested } })).Responses.Count);
        foreach (var mixed in new[]
        {
            new TxnRequest { Success = { local }, Failure = { linearizable } },
            new TxnRequest { Compare = { new Compare { Key = Bytes("q") } } },
        })
        {
            Assert.Equal(
                (GrpcStatusCode.Unavailable, "etcdserver: request timed out"),
                await FailureOfAsync(_nodes[0].TxnAsync(mixed, ("grpc-timeout", "800m"))));
        }

        Assert.Equal(200, (await _cluster.GetAsync(1, "/health?serializable=true")).Status);
        Assert.Equal(503, (await _cluster.GetAsync(1, "/health")).Status);
        Assert.Equal((200, "ok\n"), await _cluster.GetAsync(1, "/livez"));
        Assert.Equal(
            (200, "[+]serializable_read ok\nserializable_read check passed\n"),
            await _cluster.GetAsync(1, "/readyz/serializable_read?verbose"));
        Assert.Equal(503, (await _cluster.GetAsync(1, "/readyz/linearizable_read")).Status);
    }

    [Fact]
    public async Task A_leader_measures_the_round_trip_to_each_peer()
    {
        var leader = Leader();
        var page = await _cluster.GetUntilAsync(leader + 1, "/metrics", page => _cluster.Servers
            .Where(server => server != _cluster.Servers[leader])
            .All(server => System.Text.RegularExpressions.Regex.IsMatch(
                page, $"etcd_network_peer_round_trip_time_seconds_count{{To=\"{server.Node.Status.Node:x}\"}} [1-9]")));
        Assert.Contains("\netcd_server_proposals_pending ", page, StringComparison.Ordinal);
    }

    /// <summary>Five seconds and two election timeouts, as etcd: six here.</summary>
    [Fact]
    public async Task Without_a_quorum_a_write_times_out()
    {
        await _nodes[0].PutAsync("q", "x");
        await _cluster.Servers[1].StopAsync();
        await _cluster.Servers[2].StopAsync();
        var (code, detail) = await FailureOfAsync(_nodes[0].PutAsync("q", "y"));
        Assert.Equal(GrpcStatusCode.Unavailable, code);
        string[] unclear = ["etcdserver: request timed out", "etcdserver: no leader", "etcdserver: leader changed"];
        Assert.Contains(detail, unclear);
        using var request = new HttpRequestMessage(HttpMethod.Post, _cluster.Url(1, "/v3/kv/range"))
        {
            Content = new StringContent("""{"key":"cQ==","serializable":true}"""),
        };
        request.Headers.Add("Grpc-Metadata-hasleader", "true");
        using var response = await _cluster.Http.SendAsync(request, GrpcClient.Cancel);
        Assert.Equal(503, (int)response.StatusCode);
        Assert.Contains(
            "no leader", await response.Content.ReadAsStringAsync(GrpcClient.Cancel), StringComparison.Ordinal);
    }

    /// <summary>etcd's learners refuse all but serializable reads; here every node takes every request.</summary>
    [Fact]
    public async Task A_learner_serves_reads_and_writes()
    {
        var options = Options(4);
        var url = options.ListenPeerUrls[0].AbsoluteUri.TrimEnd('/');
        await _nodes[0].Grpc.UnaryAsync(
            "/etcdserverpb.Cluster/MemberAdd", new MemberAddRequest { PeerURLs = { url }, IsLearner = true },
            MemberAddResponse.Parser);
        await _cluster.StartAsync(options with { IsExistingCluster = true });
        await _cluster.GetUntilAsync(4, "/readyz", 200);
        using var learner = new EtcdClient(_cluster.Url(4, "/"));
        var revision = (await learner.PutAsync("l", "x")).Header.Revision;
        Assert.Equal(revision, Assert.Single((await learner.GetAsync("l")).Kvs).ModRevision);
        var status = await learner.Grpc.UnaryAsync(
            "/etcdserverpb.Maintenance/Status", new StatusRequest(), StatusResponse.Parser);
        Assert.True(status.IsLearner);
        Assert.Equal((200, "ok\n"), await _cluster.GetAsync(1, "/readyz/non_learner"));
        Assert.Equal(503, (await _cluster.GetAsync(4, "/readyz/non_learner")).Status);
        await _cluster.GetUntilAsync(4, "/readyz", 200);
        Assert.Contains("\netcd_server_is_learner 0\n", (await _cluster.GetAsync(1, "/metrics")).Item2);
        Assert.Contains("\netcd_server_is_learner 1\n", (await _cluster.GetAsync(4, "/metrics")).Item2);
    }

    [Fact]
    public async Task A_removal_that_would_lose_the_quorum_is_refused_as_unhealthy()
    {
        var (voter, stopped) = (_cluster.Servers[1].Node.Status.Node, _cluster.Servers[2].Node.Status.Node);
        await _cluster.Servers[2].StopAsync();
        await Wait.UntilAsync("the leader to miss a voter", Wait.Usual, () => Task.FromResult(
            _cluster.Servers.Take(2).Select(server => server.Node.Status).Any(status =>
                status.Role is NodeRole.Leader
                && status.Members.Any(member => member.Node == stopped && !member.IsActive))));

        Assert.Equal(
            (GrpcStatusCode.Unavailable, "etcdserver: unhealthy cluster"),
            await FailureOfAsync(_nodes[0].Grpc.UnaryAsync(
                "/etcdserverpb.Cluster/MemberRemove", new MemberRemoveRequest { ID = voter },
                MemberRemoveResponse.Parser)));
    }

    /// <summary>What those do who keep many objects here: pages of one revision, a watch from there on.</summary>
    [Fact]
    [Trait("Campaign", "sample")]
    public async Task Five_thousand_objects_are_created_listed_by_pages_watched_and_compacted()
    {
        const int Objects = 5_000;
        const int PageSize = 500;
        for (var i = 0; i < Objects; i += 100)
        {
            await Task.WhenAll(Enumerable.Range(i, 100).Select(CreateAsync));
        }

        var (next, revision, found) = ("o/", 0L, 0);
        for (var more = true; more;)
        {
            var page = await _nodes[found / PageSize % 3].RangeAsync(new RangeRequest
            {
                Key = Bytes(next),
                RangeEnd = Bytes("o0"),
                Limit = PageSize,
                Revision = revision,
            });
            revision = revision == 0 ? page.Header.Revision : revision;
            Assert.Equal(Objects - found, page.Count);
            Assert.All(page.Kvs, row => Assert.Equal($"o/{found++:D5}", Text(row.Key)));
            (more, next) = (page.More, Text(page.Kvs[^1].Key) + "\0");
            await CreateAsync(Objects + found); // Which no later page shows.
        }

        Assert.Equal(Objects, found);
        using var watch = await _nodes[2].WatchAsync();
        await watch.WriteAsync(new WatchRequest
        {
            CreateRequest = new WatchCreateRequest
            {
                Key = Bytes("o/"),
                RangeEnd = Bytes("o0"),
                StartRevision = revision + 1,
            },
        });
        var told = 0;
        while (told < Objects / PageSize)
        {
            told += (await watch.NextAsync()).Events.Count;
        }

        await _nodes[1].CompactAsync(revision);
        Assert.Equal(Objects, (await _nodes[0].GetAsync("o/", "o0", revision)).Count);

        async Task CreateAsync(int i)
        {
            var key = Bytes($"o/{i:D5}");
            var created = await _nodes[i % 3].TxnAsync(new TxnRequest
            {
                Compare = { new Kvorum.Protocol.Etcd.Compare { Key = key, Target = Target.Mod } },
                Success = { new RequestOp { RequestPut = new PutRequest { Key = key, Value = key } } },
            });
            Assert.True(created.Succeeded);
        }
    }

    [Fact]
    public async Task A_member_added_by_its_address_has_no_name_until_it_starts()
    {
        var options = Options(4);
        var url = options.ListenPeerUrls[0].AbsoluteUri.TrimEnd('/');
        var added = await _nodes[1].Grpc.UnaryAsync(
            "/etcdserverpb.Cluster/MemberAdd", new MemberAddRequest { PeerURLs = { url } }, MemberAddResponse.Parser);
        Assert.Equal(4, added.Members.Count);
        var unstarted = added.Members.Single(member => member.ID == added.Member.ID);
        Assert.Equal(("", 0), (unstarted.Name, unstarted.ClientURLs.Count));
        await _cluster.StartAsync(options with { IsExistingCluster = true });
        using var client = new EtcdClient(_cluster.Url(4, "/"));
        await UntilAsync(member => member.Name == "n4" && member.ClientURLs.Count == 1 && !member.IsLearner);
        await client.PutAsync("from the new one", "x");

        async Task UntilAsync(Func<Member, bool> isSo)
        {
            var asked = TimeProvider.System.GetTimestamp();
            while (true)
            {
                var list = await _nodes[0].Grpc.UnaryAsync(
                    "/etcdserverpb.Cluster/MemberList", new MemberListRequest(), MemberListResponse.Parser);
                if (list.Members.Any(member => member.ID == added.Member.ID && isSo(member)))
                {
                    return;
                }

                Assert.True(TimeProvider.System.GetElapsedTime(asked) < Peers.TestNode.Patience, list.ToString());
            }
        }
    }

    /// <summary>A cluster of the first three; the fourth knows them all.</summary>
    private ServerOptions Options(int node)
    {
        var options = _cluster.Options(node);
        return node == 4 ? options : options with { InitialCluster = [.. options.InitialCluster.Take(3)] };
    }

    private int Leader() => _cluster.Servers.FindIndex(server => server.Node.Status.Role is NodeRole.Leader);

    private Task<MoveLeaderResponse> MoveAsync(int node, ulong target) => _nodes[node].Grpc.UnaryAsync(
        "/etcdserverpb.Maintenance/MoveLeader", new MoveLeaderRequest { TargetID = target }, MoveLeaderResponse.Parser);
}
