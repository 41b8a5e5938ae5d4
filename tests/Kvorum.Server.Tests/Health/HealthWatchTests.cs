using Kvorum.Protocol.Grpc;
using Kvorum.Protocol.Health;
using Kvorum.Server.Tests.Etcd;
using Kvorum.Server.Tests.Hosting;
using Kvorum.Server.Tests.Lab;
using ServingStatus = Kvorum.Protocol.Health.HealthCheckResponse.Types.ServingStatus;

namespace Kvorum.Server.Tests.Health;

public sealed class HealthWatchTests
{
    [Fact]
    public async Task A_stopping_server_says_so_before_it_ends_the_stream()
    {
        await using var cluster = new TestCluster(nodes: 1);
        await cluster.StartAllAsync();
        using var client = new EtcdClient(cluster.Url(1, "/"));
        using var known = await WatchAsync(client, "", ServingStatus.Serving);
        using var unknown = await WatchAsync(client, "none", ServingStatus.ServiceUnknown);

        cluster.Servers[0].Context.Lifetime.BeginDraining();

        Assert.Equal(ServingStatus.NotServing, (await known.NextAsync()).Status);
        Assert.Equal(GrpcStatusCode.Unavailable, (await EtcdClient.FailureOfAsync(known.ReadAsync())).Code);
        Assert.Equal(GrpcStatusCode.Unavailable, (await EtcdClient.FailureOfAsync(unknown.ReadAsync())).Code);
    }

    [Fact]
    public async Task An_open_stream_learns_that_the_node_runs_again()
    {
        await using var cluster = await LabCluster.StartAsync(nodes: 1);
        using var client = new EtcdClient(cluster.Servers[0].ClientUrls[0]);
        (await cluster.SendAsync(1, "POST", "/stop")).EnsureSuccessStatusCode();
        using var watch = await WatchAsync(client, "", ServingStatus.NotServing);

        (await cluster.SendAsync(1, "POST", "/start")).EnsureSuccessStatusCode();

        Assert.Equal(ServingStatus.Serving, (await watch.NextAsync()).Status);
    }

    private static async Task<GrpcStream<HealthCheckResponse>> WatchAsync(
        EtcdClient client, string service, ServingStatus first)
    {
        var watch = await client.Grpc.OpenAsync("/grpc.health.v1.Health/Watch", HealthCheckResponse.Parser);
        await watch.WriteAsync(new HealthCheckRequest { Service = service });
        watch.EndRequests();
        Assert.Equal(first, (await watch.NextAsync()).Status);
        return watch;
    }
}
