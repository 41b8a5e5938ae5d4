using System.Net;
using System.Net.WebSockets;
using System.Text.RegularExpressions;
using Kvorum.Protocol.Grpc;
using Kvorum.Server.Etcd;
using Kvorum.Server.Rest;
using Kvorum.Server.Tests.Etcd;
using Kvorum.Server.Tests.Lab;
using Kvorum.Server.Tests.Rest;
using Microsoft.Extensions.Logging.Abstractions;
using V3 = Kvorum.Protocol.Etcd;

namespace Kvorum.Server.Tests.Hosting;

public sealed class RequestGateTests
{
    [Fact]
    public async Task A_caller_refused_at_the_gate_is_refused_by_every_front_end()
    {
        await using var cluster = await LabCluster.StartAsync(nodes: 1);
        var (context, url) = (cluster.Servers[0].Context, cluster.Servers[0].ClientUrls[0]);
        var revision = context.Gate.Revision;
        context.Gate.Admits = caller => !IPAddress.Loopback.Equals(caller.Address);

        foreach (var route in RestRoute.All.Append(RestRoute.LabNews).Append(RestRoute.HostPath))
        {
            foreach (var path in Regex.Replace(route.Template, "{.*?}", "x").Split(", "))
            {
                foreach (var method in route.Allow.Split(", ").Except(["HEAD", "OPTIONS"]))
                {
                    using var response = await cluster.SendAsync(1, method, path);
                    await response.IsProblemAsync(403, "permission-denied");
                }
            }
        }

        using var grpc = new GrpcClient(url);
        foreach (var method in EtcdApi.Methods(context, NullLogger.Instance))
        {
            using var call = await grpc.OpenAsync(method.Path, V3.PutResponse.Parser);
            call.EndRequests();
            await IsDeniedAsync(call.ReadAsync);
        }

        using var json = await cluster.SendAsync(1, "POST", "/v3/kv/put", """{"key":"eA=="}""");
        Assert.Equal(HttpStatusCode.Forbidden, json.StatusCode);
        using var socket = new ClientWebSocket { Options = { CollectHttpResponseDetails = true } };
        await Assert.ThrowsAsync<WebSocketException>(
            () => socket.ConnectAsync(new Uri($"ws://{url.Authority}/v3/watch"), LabCluster.Cancel));
        Assert.Equal(HttpStatusCode.Forbidden, socket.HttpStatusCode);
        Assert.Equal(revision, context.Gate.Revision);

        context.Gate.Admits = caller => !IPAddress.IPv6Loopback.Equals(caller.Address);
        Assert.Equal(204, await cluster.PutAsync(1, "x", "admitted"));
    }

    [Fact]
    public async Task An_open_stream_is_checked_again_at_its_next_operation()
    {
        await using var cluster = await LabCluster.StartAsync(nodes: 1);
        using var grpc = new GrpcClient(cluster.Servers[0].ClientUrls[0]);
        using var call = await grpc.OpenAsync("/etcdserverpb.Lease/LeaseKeepAlive", V3.LeaseKeepAliveResponse.Parser);
        await call.WriteAsync(new V3.LeaseKeepAliveRequest { ID = 1 });
        await call.NextAsync();

        cluster.Servers[0].Context.Gate.Admits = caller => caller.FrontEnd is not FrontEnd.Grpc;
        await call.WriteAsync(new V3.LeaseKeepAliveRequest { ID = 1 });
        await IsDeniedAsync(call.ReadAsync);
    }

    private static async Task IsDeniedAsync(Func<Task> call) =>
        Assert.Equal(GrpcStatusCode.PermissionDenied, (await Assert.ThrowsAsync<GrpcException>(call)).Code);
}
