using Kvorum.Protocol.Etcd;
using Kvorum.Protocol.Grpc;
using Kvorum.Server.Tests.Hosting;
using static Kvorum.Server.Tests.Etcd.EtcdClient;
using Action = Kvorum.Protocol.Etcd.AlarmRequest.Types.AlarmAction;

namespace Kvorum.Server.Tests.Etcd;

/// <summary>etcd's alarms, on a separate node because an alarm would fail the requests of other tests.</summary>
public sealed class EtcdAlarmTests : IAsyncLifetime
{
    private static readonly (GrpcStatusCode, string) NoSpace =
        (GrpcStatusCode.ResourceExhausted, "etcdserver: mvcc: database space exceeded");

    private static readonly (GrpcStatusCode, string) Corrupt = (GrpcStatusCode.DataLoss, "etcdserver: corrupt cluster");

    private readonly TestCluster _cluster = new(nodes: 1);
    private EtcdClient _etcd = new(new Uri("http://unused"));

    public ValueTask InitializeAsync() => StartAsync(null);

    public async ValueTask DisposeAsync()
    {
        _etcd.Dispose();
        await _cluster.DisposeAsync();
    }

    [Fact]
    public async Task The_space_alarm_refuses_puts_while_other_requests_succeed()
    {
        await _etcd.PutAsync("a", "1");
        var lease = (await _etcd.GrantAsync(600)).ID;
        var self = (await _etcd.StatusAsync()).Header.MemberId;
        var raised = await AlarmAsync(Action.Activate, self, AlarmType.Nospace);
        Assert.Equal((self, AlarmType.Nospace), (raised.Alarms[0].MemberID, raised.Alarms[0].Alarm));
        Assert.Equal(raised.Alarms, (await AlarmAsync(Action.Activate, self, AlarmType.Nospace)).Alarms);
        Assert.Equal(raised.Alarms, (await AlarmAsync(Action.Get)).Alarms);
        Assert.Equal(raised.Alarms, (await AlarmAsync(Action.Get, 0, AlarmType.Nospace)).Alarms);
        Assert.Empty((await AlarmAsync(Action.Get, 0, AlarmType.Corrupt)).Alarms);
        foreach (var (action, alarm) in new[] { ((Action)3, AlarmType.Nospace), (Action.Activate, (AlarmType)258) })
        {
            var (code, _) = await FailureOfAsync(AlarmAsync(action, self, alarm));
            Assert.Equal(GrpcStatusCode.InvalidArgument, code);
        }

        var put = new RequestOp { RequestPut = new PutRequest { Key = Bytes("a") } };
        Assert.Equal(NoSpace, await FailureOfAsync(_etcd.PutAsync("a", "2")));
        Assert.Equal(NoSpace, await FailureOfAsync(_etcd.TxnAsync(new TxnRequest { Failure = { put } })));
        Assert.Equal(NoSpace, await FailureOfAsync(_etcd.GrantAsync(600)));

        Assert.Equal("1", Text(Assert.Single((await _etcd.GetAsync("a")).Kvs).Value));
        await _etcd.RevokeAsync(lease);
        Assert.Equal(1, (await _etcd.DeleteAsync("a")).Deleted);
        await _etcd.CompactAsync(await _etcd.RevisionAsync());
        await _etcd.Grpc.UnaryAsync(
            "/etcdserverpb.Maintenance/Defragment", new DefragmentRequest(), DefragmentResponse.Parser);

        Assert.Equal(raised.Alarms, (await AlarmAsync(Action.Deactivate, self, AlarmType.Nospace)).Alarms);
        Assert.Empty((await AlarmAsync(Action.Deactivate, self, AlarmType.Nospace)).Alarms);
        Assert.Empty((await AlarmAsync(Action.Get)).Alarms);
        await _etcd.PutAsync("a", "3");
    }

    [Fact]
    public async Task The_corruption_alarm_refuses_reads_and_writes()
    {
        var lease = (await _etcd.GrantAsync(600)).ID;
        await AlarmAsync(Action.Activate, 0, AlarmType.Corrupt);
        var range = new RequestOp { RequestRange = new RangeRequest { Key = Bytes("a") } };
        Assert.Equal(Corrupt, await FailureOfAsync(_etcd.GetAsync("a")));
        var serializable = new RangeRequest { Key = Bytes("a"), Serializable = true };
        Assert.Equal(Corrupt, await FailureOfAsync(_etcd.RangeAsync(serializable)));
        Assert.Equal(Corrupt, await FailureOfAsync(_etcd.TxnAsync(new TxnRequest { Success = { range } })));
        Assert.Equal(Corrupt, await FailureOfAsync(_etcd.PutAsync("a", "2")));
        Assert.Equal(Corrupt, await FailureOfAsync(_etcd.DeleteAsync("a")));
        Assert.Equal(Corrupt, await FailureOfAsync(_etcd.CompactAsync(1)));
        Assert.Equal(Corrupt, await FailureOfAsync(_etcd.GrantAsync(600)));
        Assert.Equal(Corrupt, await FailureOfAsync(_etcd.RevokeAsync(lease)));
        Assert.Equal(["alarm:CORRUPT "], await ErrorsAsync(count: 1));
        Assert.Equal(200, (await _cluster.GetAsync(1, "/livez")).Status); // A restart would change nothing.
        var (status, body) = await _cluster.GetAsync(1, "/readyz");
        Assert.Equal(503, status);
        Assert.Contains("[-]data_corruption failed: alarm activated: CORRUPT\n", body, StringComparison.Ordinal);
        Assert.Equal(503, (await _cluster.GetAsync(1, "/readyz/data_corruption")).Status);
        Assert.Equal((200, "ok\n"), await _cluster.GetAsync(1, "/readyz?exclude=data_corruption"));
        Assert.Equal((200, "ok\n"), await _cluster.GetAsync(1, "/readyz/linearizable_read"));
        Assert.Single((await AlarmAsync(Action.Get)).Alarms);
        Assert.Single((await AlarmAsync(Action.Deactivate, 0, AlarmType.Corrupt)).Alarms);
        await _etcd.PutAsync("a", "2");
    }

    [Fact]
    public async Task Status_and_health_report_an_alarm()
    {
        var self = (await _etcd.StatusAsync()).Header.MemberId;
        await AlarmAsync(Action.Activate, self, AlarmType.Nospace);
        Assert.Equal([$"memberID:{self} alarm:NOSPACE "], await ErrorsAsync(count: 1));
        const string Ill = """{"health":"false","reason":"ALARM NOSPACE"}""";
        Assert.Equal((503, Ill), await _cluster.GetAsync(1, "/health"));
        Assert.Equal((503, Ill), await _cluster.GetAsync(1, "/health?serializable=true&exclude=CORRUPT"));
        const string Well = """{"health":"true","reason":""}""";
        Assert.Equal((200, Well), await _cluster.GetAsync(1, "/health?exclude=NOSPACE"));
        Assert.Equal((200, Well), await _cluster.GetAsync(1, "/health?exclude=CORRUPT&exclude=NOSPACE"));
        await AlarmAsync(Action.Deactivate, self, AlarmType.Nospace);
        Assert.Empty(await ErrorsAsync(count: 0));
        Assert.Equal((200, Well), await _cluster.GetAsync(1, "/health"));
    }

    [Fact]
    [Trait("Campaign", "sample")]
    public async Task A_state_that_outgrows_its_quota_raises_the_alarm_and_etcdctl_lifts_it()
    {
        await _cluster.Servers[0].StopAsync();
        const int Quota = 4 << 20;
        await StartAsync(Quota);
        Assert.Equal(Quota, (await _etcd.StatusAsync()).DbSizeQuota);
        var value = new string('x', 64 << 10);
        var written = 0;
        while (await TryPutAsync($"{written}", value))
        {
            written++;
            Assert.InRange(written, 0, 10_000);
        }

        Assert.InRange((await _etcd.StatusAsync()).DbSize, Quota, long.MaxValue);
        await _etcd.DeleteAsync("\0", "\0");
        await _etcd.CompactAsync(await _etcd.RevisionAsync());
        await _cluster.GetUntilAsync(1, "/metrics", page => long.Parse(
            page.Split("\netcd_mvcc_db_total_size_in_bytes ")[1].Split('\n')[0], null) < Quota);
        EtcdCtl.Require();
        var endpoint = $"127.0.0.1:{_cluster.ClientPort(1)}";
        var (exit, listed) = await EtcdCtl.TryRunAsync(endpoint, "", "alarm", "list");
        Assert.Equal((0, "memberID:", " alarm:NOSPACE \n"), (exit, listed[..9], listed[^16..]));
        Assert.Equal(0, (await EtcdCtl.TryRunAsync(endpoint, "", "alarm", "disarm")).Exit);
        await _etcd.PutAsync("a", "1");

        async Task<bool> TryPutAsync(string key, string text)
        {
            try
            {
                await _etcd.PutAsync(key, text);
                return true;
            }
            catch (GrpcException refused)
            {
                Assert.Equal(NoSpace, (refused.Code, refused.Detail));
                return false;
            }
        }
    }

    private async ValueTask StartAsync(long? quota)
    {
        await _cluster.StartAsync(_cluster.Options(1).WithNode(node =>
            node with { KeepsSpaceAlarm = true }) with
        { EngineBytesMax = quota });
        _etcd.Dispose();
        _etcd = new EtcdClient(_cluster.Url(1, "/"));
        await _etcd.RevisionAsync(); // Waits for the leader.
    }

    private Task<AlarmResponse> AlarmAsync(Action action, ulong member = 0, AlarmType alarm = AlarmType.None) =>
        _etcd.Grpc.UnaryAsync(
            "/etcdserverpb.Maintenance/Alarm", new AlarmRequest { Action = action, MemberID = member, Alarm = alarm },
            AlarmResponse.Parser);

    /// <summary>The errors of the status, which may be a moment old.</summary>
    private async Task<string[]> ErrorsAsync(int count)
    {
        var asked = TimeProvider.System.GetTimestamp();
        while (true)
        {
            var errors = (await _etcd.StatusAsync()).Errors;
            if (errors.Count == count || TimeProvider.System.GetElapsedTime(asked) > Peers.TestNode.Patience)
            {
                return [.. errors];
            }
        }
    }
}
