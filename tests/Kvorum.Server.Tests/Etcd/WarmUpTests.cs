using Kvorum.Node;
using Kvorum.Protocol.Grpc;
using Kvorum.Server.Api.Etcd;
using Kvorum.Server.Api.Grpc;
using Kvorum.Server.Requests;
using Kvorum.Server.Tests.Health;
using Kvorum.Server.Tests.Hosting;
using Microsoft.AspNetCore.Http;
using Microsoft.Extensions.Time.Testing;
using V3 = Kvorum.Protocol.Etcd;

namespace Kvorum.Server.Tests.Etcd;

/// <summary>Whose calls wait for a node that has not caught up since its start, and for how long.</summary>
public sealed class WarmUpTests
{
    private static readonly (string, string) Go = (ClientVersions.Header, "3.5");
    private static readonly NodeStatus Behind =
        FakeKvorum.Leading with { Role = NodeRole.Follower, Phase = StartPhase.CatchingUp };

    private readonly FakeTimeProvider _time = new();
    private readonly FakeKvorum _node = new() { Status = Behind };

    [Theory]
    [InlineData("warm")]
    [InlineData("impaired")]
    [InlineData("stream")]
    [InlineData("other client")]
    [InlineData("requires the missing leader")]
    public void A_call_does_not_wait(string because)
    {
        _node.Status = because switch
        {
            "warm" => Behind with { Phase = StartPhase.Warm, Leader = null },
            "impaired" => Behind with { Impairment = Impairment.ApplyStalled, IsRefusing = true },
            "requires the missing leader" => Behind with { Leader = null },
            _ => Behind,
        };
        using var context = FakeKvorum.Context(_node, time: _time);
        using var call = NewCall(context, deadline: null, because);

        Assert.True(call.BeforeAskingLeaderAsync().IsCompletedSuccessfully);
    }

    [Theory]
    [InlineData(null, 5_000)]
    [InlineData(30_000, 5_000)]
    [InlineData(2_000, 1_800)]
    [InlineData(200, 100)]
    public async Task A_Go_call_is_sent_on_in_time_for_a_retry(int? deadlineMs, int waitMs)
    {
        using var context = FakeKvorum.Context(_node, time: _time);
        using var call = NewCall(context, deadlineMs is { } ms ? TimeSpan.FromMilliseconds(ms) : null);
        var waiting = call.BeforeAskingLeaderAsync();

        await AdvanceAsync(waitMs - 1);
        Assert.False(waiting.IsCompleted);
        await AdvanceAsync(1);

        await Assert.ThrowsAsync<ReferredException>(() => waiting.WaitAsync(Wait.Usual, GrpcClient.Cancel));
    }

    [Theory]
    [InlineData(Impairment.ApplyStalled, false)]
    [InlineData(Impairment.FarBehind, true)]
    public async Task Only_a_slow_replay_keeps_a_waiting_call(Impairment impairment, bool isReleased)
    {
        using var context = FakeKvorum.Context(_node, time: _time);
        using var call = NewCall(context, deadline: null);
        var waiting = call.BeforeAskingLeaderAsync();

        _node.Status = Behind with { Impairment = impairment, IsRefusing = true };
        await AdvanceAsync(1_000);

        Assert.Equal(isReleased, waiting.IsCompletedSuccessfully);
    }

    /// <summary>etcd's Go client gives up a single renewal after exactly that text.</summary>
    [Theory]
    [InlineData(false, "", false)]
    [InlineData(true, "", true)]
    [InlineData(false, "other client", true)]
    [InlineData(false, "requires the missing leader", true)]
    public void A_Go_renewal_is_not_told_no_leader_during_the_warm_up(bool isWarm, string kind, bool isTold)
    {
        _node.Status = Behind with { Leader = null, Phase = isWarm ? StartPhase.Warm : StartPhase.CatchingUp };
        using var context = FakeKvorum.Context(_node, time: _time);
        using var call = NewCall(context, deadline: null, kind);
        var renewal = EtcdMethods.Of("Lease/LeaseKeepAlive");

        var (_, detail) = EtcdErrors.StatusOf(new NoLeaderException(), renewal, call);

        Assert.Equal(isTold, detail == EtcdErrors.NoLeaderText);
    }

    [Fact]
    public async Task A_write_waits_for_a_late_quorum_without_a_second_attempt()
    {
        await using var cluster = new TestCluster(nodes: 2);
        var patient = cluster.Options(1) with { ElectionTimeout = Wait.Usual, RequestTimeout = 2 * Wait.Usual };
        var first = await cluster.StartAsync(patient);
        using var client = new EtcdClient(cluster.Url(1, ""));
        var put = client.PutAsync(new V3.PutRequest { Key = EtcdClient.Bytes("k") }, Go);
        var calls = first.Context.Gate.GrpcCalls;
        await Wait.UntilAsync("the write", Wait.Usual, () => calls.All().Any(method => method.Started > 0));

        await cluster.StartAsync(cluster.Options(2));

        Assert.Equal(2, (await put).Header.Revision);
    }

    [Fact]
    public async Task A_restarted_follower_of_an_idle_cluster_becomes_warm()
    {
        await using var cluster = new TestCluster(nodes: 3);
        await cluster.StartAllAsync();
        var follower = cluster.Servers.FindIndex(server => server.Context.Status.Role is NodeRole.Follower);
        await cluster.Servers[follower].StopAsync();

        var restarted = await cluster.StartAsync(cluster.Options(follower + 1));

        await Wait.UntilAsync("a warm follower", Wait.Usual, () => restarted.Context.Status.Phase is StartPhase.Warm);
    }

    private static GrpcCall NewCall(ServerContext context, TimeSpan? deadline, string kind = "")
    {
        var http = new DefaultHttpContext();
        http.Request.Headers[ClientVersions.Header] = kind is "other client" ? "" : "3.5";
        http.Request.Headers[KvorumMetadata.HasLeader] = kind is "requires the missing leader" ? "true" : "";
        var method = new RangeMethod(new EtcdNode(context), "etcdserverpb.KV", isStream: kind is "stream");
        return new GrpcCall(http, deadline, isJson: false, null, context) { Referral = new(context), Method = method };
    }

    /// <summary>On a thread of the pool, a call has set its next timer or has ended when Advance returns.</summary>
    private Task AdvanceAsync(int ms) => Task.Run(() => _time.Advance(TimeSpan.FromMilliseconds(ms)));
}
