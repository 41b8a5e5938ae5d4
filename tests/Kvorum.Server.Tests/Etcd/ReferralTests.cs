using Kvorum.Node;
using Kvorum.Protocol.Grpc;
using Kvorum.Server.Api.Etcd;
using Kvorum.Server.Api.Grpc;
using Kvorum.Server.Hosting;
using Kvorum.Server.Load;
using Kvorum.Server.Requests;
using Kvorum.Server.Tests.Health;
using Kvorum.Server.Tests.Hosting;
using Microsoft.AspNetCore.Connections;
using Microsoft.AspNetCore.Http;
using Microsoft.Extensions.Time.Testing;
using V3 = Kvorum.Protocol.Etcd;

namespace Kvorum.Server.Tests.Etcd;

/// <summary>Whom a node that takes no part in its cluster sends on, and what it keeps serving.</summary>
public sealed class ReferralTests
{
    private static readonly (string, string) Go = (ClientVersions.Header, "3.5");
    private static readonly (string, string) Strict = (KvorumMetadata.HasLeader, "true");
    private static readonly (GrpcStatusCode, string) NoLeader = (GrpcStatusCode.Unavailable, EtcdErrors.NoLeaderText);
    private static readonly (GrpcStatusCode, string) Retry = (GrpcStatusCode.Unavailable, EtcdErrors.RetryWriteText);
    private static readonly V3.PutRequest Put = new() { Key = EtcdClient.Bytes("k") };
    private static readonly V3.RequestOp PutStep = new() { RequestPut = Put };
    private static readonly V3.RangeRequest LocalRead = new() { Key = Put.Key, Serializable = true };

    [Theory]
    [InlineData(1)]
    [InlineData(5)]
    [InlineData(60)]
    [InlineData(100)]
    [InlineData(300)]
    public void The_attempts_of_a_Go_client_last_for_most_of_its_deadline(int seconds)
    {
        var options = FakeKvorum.Options;
        var left = TimeSpan.FromSeconds(seconds);
        for (var attempt = 0; attempt < 100; attempt++)
        {
            left -= ReferralRules.ColdStartWaitOf(left, isRepeatable: true, options);
        }

        Assert.InRange(left.TotalSeconds, 0, seconds / 10.0);
        Assert.Equal(options.RequestTimeout, ReferralRules.ColdStartWaitOf(null, isRepeatable: true, options));
        Assert.Equal(options.RequestTimeout, 100 * ReferralRules.ColdStartWaitOf(null, isRepeatable: false, options));
    }

    [Theory]
    [InlineData(false, false, 4, false)]
    [InlineData(true, false, 3_600, false)]
    [InlineData(false, true, 3_600, false)]
    [InlineData(false, false, 5, true)]
    public void Neither_a_start_nor_catching_up_nor_a_lost_quorum_detaches_a_node(
        bool isWarm, bool isCatchingUp, int seconds, bool isDetached)
    {
        var time = new TestClock();
        var phase = isWarm ? StartPhase.Warm : isCatchingUp ? StartPhase.CatchingUp : StartPhase.Starting;
        var node = new FakeKvorum { Status = FakeKvorum.Leading with { Leader = null, Phase = phase } };
        using var context = FakeKvorum.Context(node, time: time);
        context.Gate.SetRival(exists: isWarm);
        time.Advance(TimeSpan.FromSeconds(seconds));

        Assert.Equal(isDetached, context.Gate.StartState.Phase.IsDetached);
    }

    [Fact]
    public void Heartbeats_alone_do_not_keep_a_node_from_being_detached()
    {
        var time = new TestClock();
        var node = new FakeKvorum { Status = FakeKvorum.Leading with { Leader = 2, Phase = StartPhase.HeardLeader } };
        using var context = FakeKvorum.Context(node, time: time);
        context.Gate.SetRival(exists: true);
        Assert.Equal(StartPhase.HeardLeader, context.Gate.StartState.Phase);

        time.Advance(context.Gate.DetachedAfter);

        Assert.Equal(StartPhase.OnlyHeartbeats, context.Gate.StartState.Phase);
    }

    [Theory]
    [InlineData(false, true, false)]
    [InlineData(false, false, true)]
    [InlineData(true, true, true)]
    public async Task Only_a_counted_watch_of_a_Kvorum_client_is_refused_without_a_wait(
        bool isGo, bool hasHadLeader, bool waits)
    {
        var time = new FakeTimeProvider();
        var status = FakeKvorum.Leading with { Phase = hasHadLeader ? StartPhase.HeardLeader : StartPhase.Starting };
        using var context = FakeKvorum.Context(new FakeKvorum { Status = status }, time: time);
        time.Advance(context.Gate.DetachedAfter);
        var http = new DefaultHttpContext { Request = { Headers = { [KvorumMetadata.Hints] = "2" } } };
        http.Request.Headers[ClientVersions.Header] = isGo ? "3.5" : "";
        var owner = context.Gate.Budget.Tenants.Anonymous;
        http.Features.Set(new OpenConnection(new DefaultConnectionContext(), null!, bytes: 0, owner, null!));
        var watch = EtcdMethods.Of("Watch/Watch");
        using var call = new GrpcCall(http, null, isJson: false, null, context);
        var referral = new Referral(context);
        var closing = referral.CloseIfDueAsync(call); // Its GOAWAY has a wait of its own.

        var check = referral.CheckAsync(Moment.Arrival, watch, call);

        Assert.Equal(waits, !check.IsCompleted);
        time.Advance(TimeSpan.FromSeconds(1));
        await closing;
        await Assert.ThrowsAsync<ReferredException>(() => check.WaitAsync(Wait.Usual, GrpcClient.Cancel));
    }

    [Fact]
    public async Task A_restarted_survivor_sends_on_only_Go_calls_that_need_a_leader()
    {
        await using var cluster = new TestCluster(nodes: 2);
        await cluster.StartAllAsync();
        using (var before = new EtcdClient(cluster.Url(1, "")))
        {
            await before.PutAsync(Put);
        }

        await Task.WhenAll(cluster.Servers.Select(server => server.StopAsync()));
        var survivor = await cluster.StartAsync(cluster.Options(1) with { RequestTimeout = TimeSpan.FromSeconds(1) });
        await Wait.UntilAsync("detachment", Wait.Usual, () => survivor.Context.Gate.StartState.Phase.IsDetached);
        using var client = new EtcdClient(cluster.Url(1, ""));

        Assert.Single((await client.RangeAsync(LocalRead, Go)).Kvs);
        await ServesOperatorsAsync(cluster, client);
        using var backup = await client.Grpc.OpenAsync(
            "/etcdserverpb.Maintenance/Snapshot", V3.SnapshotResponse.Parser, Go,
            (KvorumMetadata.LocalSnapshot, "true"));
        await backup.WriteAsync(new V3.SnapshotRequest());
        backup.EndRequests();
        Assert.NotEmpty((await backup.NextAsync()).Blob);
        Assert.Equal(NoLeader, await EtcdClient.FailureOfAsync(client.PutAsync(Put)));
        Assert.Equal(NoLeader, await EtcdClient.FailureOfAsync(client.PutAsync(Put, Go, Strict)));
        await KeepsOtherCallersErrorsAsync(cluster, survivor);

        Assert.Equal(Retry, await EtcdClient.FailureOfAsync(client.PutAsync(Put, Go)));
        Assert.Equal(Retry, await EtcdClient.FailureOfAsync(client.TxnAsync(new() { Success = { PutStep } }, Go)));
        for (var i = 0; i < ReferredConnections.WatchesInARowMax; i++)
        {
            using var referred = await client.WatchAsync(Go);
            await EndsResumablyAsync(referred);
        }

        using var accepted = await WatchAsync(client, Go);
        Assert.True((await accepted.NextAsync()).Created);
        await EndsResumablyAsync(accepted);
    }

    [Fact]
    public async Task A_paused_node_ends_watches_and_refuses_local_reads_until_it_resumes()
    {
        await using var cluster = new TestCluster(nodes: 1);
        await cluster.StartAllAsync();
        var server = cluster.Servers[0];
        using var client = new EtcdClient(cluster.Url(1, ""));
        using var watch = await WatchAsync(client, Strict);
        await watch.NextAsync();

        server.Context.Gate.Suspend(true);

        await EndsResumablyAsync(watch);
        Assert.Equal(Retry, await EtcdClient.FailureOfAsync(client.PutAsync(Put, Go, Strict)));
        Assert.Equal(NoLeader, await EtcdClient.FailureOfAsync(client.PutAsync(Put)));
        Assert.Equal(NoLeader, await EtcdClient.FailureOfAsync(client.RangeAsync(LocalRead, Go)));
        await ServesOperatorsAsync(cluster, client);
        await KeepsOtherCallersErrorsAsync(cluster, server);
        server.Context.Gate.Suspend(false);
        Assert.Empty((await client.RangeAsync(LocalRead, Go)).Kvs);

        server.Context.Gate.Close("it was asked to");
        Assert.Equal(Retry, await EtcdClient.FailureOfAsync(client.PutAsync(Put, Go)));
    }

    [Theory]
    [InlineData(null, false, GrpcStatusCode.ResourceExhausted)]
    [InlineData("a snapshot", true, GrpcStatusCode.ResourceExhausted)]
    [InlineData("a snapshot", false, GrpcStatusCode.Unavailable)]
    public void Of_all_overloads_only_an_installation_sends_a_read_on(string? cause, bool isJson, GrpcStatusCode code)
    {
        using var context = FakeKvorum.Context(new FakeKvorum());
        var method = new RangeMethod(new EtcdNode(context), "etcdserverpb.KV", isStream: false);
        using var call = new GrpcCall(new DefaultHttpContext(), null, isJson, null, context)
        {
            Referral = isJson ? null : new Referral(context),
        };

        Assert.Equal(code, EtcdErrors.StatusOf(new OverloadedException("it") { Cause = cause }, method, call).Code);
    }

    private static async Task ServesOperatorsAsync(TestCluster cluster, EtcdClient client)
    {
        var list = await client.Grpc.UnaryAsync(
            "/etcdserverpb.Cluster/MemberList", new V3.MemberListRequest(), V3.MemberListResponse.Parser, Go);
        Assert.NotEmpty(list.Members);
        Assert.Equal(200, (await cluster.GetAsync(1, "/livez")).Status);
    }

    private static async Task KeepsOtherCallersErrorsAsync(TestCluster cluster, KvorumServer server)
    {
        using var body = new StringContent("""{"key":"aw=="}""") { Headers = { { ClientVersions.Header, "3.5" } } };
        using var gateway = await cluster.Http.PostAsync(cluster.Url(1, "/v3/kv/put"), body);
        Assert.Contains(EtcdErrors.NoLeaderText, await gateway.Content.ReadAsStringAsync());
        using var rest = await cluster.Http.PutAsync(cluster.Url(1, "/v1/kv/k"), body);
        Assert.Contains("no-leader", await rest.Content.ReadAsStringAsync());
        await Assert.ThrowsAsync<NoLeaderException>(() => server.Context.Gate.ForServer()
            .ProposeAsync(new Kv.Put(Put.Key.Memory, default), TimeSpan.FromMilliseconds(100), GrpcClient.Cancel));
    }

    private static async Task<GrpcStream<V3.WatchResponse>> WatchAsync(EtcdClient client, (string, string) metadata)
    {
        var watch = await client.WatchAsync(metadata);
        await watch.WriteAsync(new V3.WatchRequest { CreateRequest = new() { Key = Put.Key } });
        return watch;
    }

    private static async Task EndsResumablyAsync(GrpcStream<V3.WatchResponse> watch)
    {
        var (code, detail) = await EtcdClient.FailureOfAsync(watch.NextAsync());
        Assert.Equal(GrpcStatusCode.Unavailable, code);
        Assert.Contains("retry on another member", detail);
    }
}
