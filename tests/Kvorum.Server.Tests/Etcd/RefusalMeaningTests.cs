using Kvorum.Kv;
using Kvorum.Node;
using Kvorum.Protocol.Grpc;
using Kvorum.Server.Api.Grpc;
using Kvorum.Server.Auth;
using Kvorum.Server.Load;
using Kvorum.Server.Tests.Health;
using Kvorum.Server.Tests.Hosting;
using Kvorum.Server.Tests.Tenants;
using Microsoft.AspNetCore.Http;
using V3 = Kvorum.Protocol.Etcd;

namespace Kvorum.Server.Tests.Etcd;

/// <summary>Refusals, judged by the rules of etcd's Go client, which <see cref="GoClientTests"/> runs.</summary>
public sealed class RefusalMeaningTests
{
    private const string NoLeader = "etcdserver: no leader";

    private static readonly GrpcMethod Watch = EtcdMethods.Of("Watch/Watch");
    private static readonly GrpcMethod KeepAlive = EtcdMethods.Of("Lease/LeaseKeepAlive");

    private static readonly Exception[] Passing =
    [
        new NoLeaderException(), new AuthUnknownException(), new OverloadedException("memory"),
        new NodeImpairedException(Impairment.FarBehind), new NodeStoppedException("asked"), new ReadTimeoutException(),
        new ProposalDroppedException(), new OutcomeUnknownException("it timed out"), new InsufficientMemoryException(),
    ];

    public static MatrixTheoryData<bool, bool> Situations => new([false, true], [false, true]);

    [Theory]
    [MemberData(nameof(Situations))]
    public void A_passing_failure_ends_a_watch_only_if_it_requires_a_leader_and_there_is_none(
        bool requiresLeader, bool hasLeader) => Assert.All(Passing, failure =>
        {
            var (code, detail) = StatusOf(failure, Watch, requiresLeader, hasLeader);
            var mustEnd = failure is NoLeaderException or AuthUnknownException && requiresLeader && !hasLeader;
            Assert.Equal((GrpcStatusCode.Unavailable, mustEnd), (code, detail == NoLeader));
        });

    [Fact]
    public void Renewals_hear_of_no_leader_only_while_there_is_none()
    {
        Assert.All(Passing, failure => Assert.NotEqual(NoLeader, StatusOf(failure, KeepAlive, true, true).Detail));
        Assert.Equal(NoLeader, StatusOf(new NoLeaderException(), KeepAlive, false, false).Detail);
    }

    /// <summary>The client repeats even a write after these, while its own deadline has not passed.</summary>
    [Fact]
    public void An_unknown_outcome_never_invites_a_second_write() => Assert.All(
        Passing.Where(failure => failure is not KvorumException { IsSafeToRetry: true }).Select(EtcdErrors.StatusOf),
        status => Assert.False(
            status.Code is GrpcStatusCode.Canceled or GrpcStatusCode.DeadlineExceeded
            || status.Detail == EtcdErrors.RetryWriteText));

    [Fact]
    public void Only_the_quota_that_passes_by_itself_asks_for_a_retry() => Assert.All(
        Enum.GetValues<QuotaResource>(), resource =>
        {
            var (_, detail) = EtcdErrors.StatusOf(new QuotaExceededException(new QuotaExcess(resource, "a", 1, 1)));
            Assert.StartsWith("kvorum: quota exceeded: ", detail, StringComparison.Ordinal);
            Assert.Equal(
                resource is QuotaResource.RequestsPerSecond,
                detail.EndsWith("etcdserver: too many requests", StringComparison.Ordinal));
        });

    [Theory]
    [InlineData(1, true)]
    [InlineData(30, false)]
    public void A_stream_is_not_ended_before_its_callers_deadline(int days, bool isEnded)
    {
        var time = new TestClock { HoldsTimers = true };
        using var context = FakeKvorum.Context(new FakeKvorum(), time: time);
        using var call = new GrpcCall(
            new DefaultHttpContext(), TimeSpan.FromDays(days), isJson: false, CancellationToken.None, context);
        time.FireTimers();
        Assert.Equal(isEnded, call.EndReason is not null);
    }

    [Theory]
    [InlineData(null, 9_000, false, GrpcStatusCode.Canceled)]
    [InlineData(5_000, 4_899, false, GrpcStatusCode.Canceled)]
    [InlineData(100, 89, false, GrpcStatusCode.Canceled)]
    [InlineData(5_000, 5_000, true, GrpcStatusCode.Canceled)]
    [InlineData(5_000, 4_901, false, GrpcStatusCode.DeadlineExceeded)]
    [InlineData(5_000, 9_000, false, GrpcStatusCode.DeadlineExceeded)]
    [InlineData(100, 91, false, GrpcStatusCode.DeadlineExceeded)]
    public void A_reset_call_counts_as_failed_only_at_its_deadline(
        int? timeoutMilliseconds, int elapsedMilliseconds, bool waitsByDesign, GrpcStatusCode counted)
    {
        var time = new TestClock { HoldsTimers = true };
        using var context = FakeKvorum.Context(new FakeKvorum(), time: time);
        using var call = new GrpcCall(
            new DefaultHttpContext(), timeoutMilliseconds * TimeSpan.FromMilliseconds(1), isJson: false,
            waitsByDesign ? CancellationToken.None : null, context);
        time.Advance(TimeSpan.FromMilliseconds(elapsedMilliseconds));

        Assert.Equal(counted, call.CountedStatus(GrpcStatusCode.Canceled));
        Assert.Equal(GrpcStatusCode.Ok, call.CountedStatus(GrpcStatusCode.Ok));
    }

    [Fact]
    public async Task A_streams_first_watcher_without_memory_is_resumed_and_a_later_one_spares_the_others()
    {
        await using var cluster = await TenantCluster.StartAsync(enables: false);
        var client = await cluster.ConnectAsync(null);
        var (working, empty) = (await client.WatchAsync(), await client.OpenAsync());
        await empty.WriteAsync(new V3.WatchRequest { ProgressRequest = new() });
        await empty.NextAsync();

        // A pool beyond its limit would close the connection, so a little stays free and the keys are large.
        var bytes = cluster.Budget.LimitOf(Pool.Connections) - cluster.Budget.BytesOf(Pool.Connections) - 200_000;
        var key = new string('k', 400_000);
        cluster.Budget.Overdraw(MemoryUse.Streams, bytes);

        Assert.Equal(
            GrpcStatusCode.Unavailable, (await EtcdClient.FailureOfAsync(TenantClient.CreateAsync(empty, key))).Code);
        Assert.Contains("memory", (await TenantClient.CreateAsync(working, key)).CancelReason);

        cluster.Budget.Release(MemoryUse.Streams, bytes);
        await client.PutAsync("app/w");
        Assert.Single((await working.NextAsync()).Events);
    }

    [Fact]
    public async Task A_renewal_that_a_migration_refuses_does_not_report_the_lease_as_gone()
    {
        await using var cluster = new TestCluster(nodes: 1);
        await cluster.StartAllAsync();
        var node = cluster.Servers[0].Node;
        await node.WaitForAsync(status => status.ClusterVersion == ClusterVersion.Latest);
        var begin = new SetMigration(new Migration(Source: 1, MigrationPhase.Copying, Revision: 1));
        Assert.Equal(CommandStatus.Ok, (await node.ProposeAsync(begin, Wait.Usual, GrpcClient.Cancel)).Status);
        using var client = new EtcdClient(cluster.Url(1, "/"));
        using var renewals = await client.KeepAliveAsync();

        await renewals.WriteAsync(new V3.LeaseKeepAliveRequest { ID = 7 });

        Assert.Contains("migration", (await EtcdClient.FailureOfAsync(renewals.NextAsync())).Detail);
    }

    private static (GrpcStatusCode Code, string Detail) StatusOf(
        Exception failure, GrpcMethod method, bool requiresLeader, bool hasLeader)
    {
        using var context = FakeKvorum.Context(
            new FakeKvorum { Status = FakeKvorum.Leading with { Leader = hasLeader ? 1 : null } });
        var http = new DefaultHttpContext();
        http.Request.Headers[KvorumMetadata.HasLeader] = requiresLeader ? "true" : null;
        using var call = new GrpcCall(http, timeout: null, isJson: false, draining: null, context);
        return EtcdErrors.StatusOf(failure, method, call);
    }
}
