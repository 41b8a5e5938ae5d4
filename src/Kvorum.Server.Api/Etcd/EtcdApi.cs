using Kvorum.Server.Api.Etcd.Json;
using Kvorum.Server.Api.Grpc;
using Kvorum.Server.Documents;
using Kvorum.Server.Requests;
using Kvorum.Server.Settings;
using Microsoft.AspNetCore.Builder;
using Microsoft.Extensions.Logging;

namespace Kvorum.Server.Api.Etcd;

/// <summary>All of etcd's services on one node.</summary>
internal static class EtcdApi
{
    /// <summary>Adds middleware that handles gRPC and JSON gateway calls, and passes other requests on.</summary>
    public static void UseEtcd(
        this IApplicationBuilder app, ServerContext context, Func<SelfReport> health, ILogger logger)
    {
        var counters = context.Gate.GrpcCalls;
        var methods = Methods(context, health, logger).ConvertAll(
            method => new CountedMethod(method, counters.Of(method.Service, method.Name, method.Kind)));
        var host = new GrpcHost(methods, context, logger);
        var gateway = new JsonGateway(methods, context, logger);
        app.UseWhen(
            http => EtcdPaths.IsUpgrade(http.Request),
            upgrades => upgrades.UseWebSockets(new WebSocketOptions
            {
                KeepAliveInterval = ServerLimits.WebSocketPingInterval,
                KeepAliveTimeout = ServerLimits.WebSocketPingInterval,
            }));
        app.Use(next => http =>
            GrpcHost.IsCall(http.Request) ? host.HandleAsync(http)
            : EtcdPaths.IsGateway(http.Request.Path.Value) ? gateway.HandleAsync(http)
            : next(http));
    }

    public static List<GrpcMethod> Methods(ServerContext context, Func<SelfReport> health, ILogger logger)
    {
        var node = new EtcdNode(context);
        List<GrpcMethod> methods =
        [
            .. new KvService(node).Methods(),
            .. new LeaseService(node).Methods(),
            .. new WatchService(node).Methods(),
            .. new ClusterService(node).Methods(),
            .. new MaintenanceService(node, health).Methods(),
            .. new SnapshotService(node, logger).Methods(),
            .. new AuthService(node).Methods(),
            .. new LockService(node).Methods(),
            .. new ElectionService(node).Methods(),
        ];
        methods.AddRange(new HealthService(context, Services(methods)).Methods());
        methods.AddRange(new ReflectionService(Services(methods)).Methods());
        return methods;
    }

    private static SortedSet<string> Services(List<GrpcMethod> methods) =>
        new(methods.Select(method => method.Service), StringComparer.Ordinal);
}
