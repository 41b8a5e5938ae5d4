using Kvorum.Protocol.Grpc;
using Kvorum.Protocol.Health;
using Status = Kvorum.Protocol.Health.HealthCheckResponse.Types.ServingStatus;

namespace Kvorum.Server.Grpc;

/// <summary>
/// The standard gRPC health service. It reports SERVING while the node runs and the server is not stopping.
/// </summary>
/// <remarks>It ignores whether there is a leader, because restarting nodes does not restore a quorum.</remarks>
internal sealed class HealthService(ServerContext context, IReadOnlySet<string> services)
{
    private const string Name = "grpc.health.v1.Health";

    private readonly Readiness _readiness = new(context);

    public IEnumerable<GrpcMethod> Methods() =>
    [
        GrpcMethod.Unary(Name, "Check", HealthCheckRequest.Parser, Check),
        GrpcMethod.Stream<HealthCheckRequest, HealthCheckResponse>(
            Name, "Watch", HealthCheckRequest.Parser, WatchAsync, hasOneRequest: true),
    ];

    private ValueTask<HealthCheckResponse> Check(HealthCheckRequest request, GrpcCall call) =>
        IsKnown(request.Service)
            ? new ValueTask<HealthCheckResponse>(new HealthCheckResponse { Status = Current() })
            : throw new GrpcException(GrpcStatusCode.NotFound, "unknown service");

    /// <summary>Sends the current status once, and keeps the stream open until the server stops.</summary>
    private async Task WatchAsync(
        MessageReader<HealthCheckRequest> requests, MessageWriter<HealthCheckResponse> responses, GrpcCall call)
    {
        var request = await requests.ReadOnlyAsync().ConfigureAwait(false);
        call.Memory.KeepBody();
        responses.Add(new HealthCheckResponse
        {
            Status = IsKnown(request.Service) ? Current() : Status.ServiceUnknown,
        });
        await responses.FlushAsync(call.Cancel).ConfigureAwait(false);
        await Task.Delay(Timeout.InfiniteTimeSpan, context.Time, call.Cancel).ConfigureAwait(false);
    }

    private bool IsKnown(string service) => service.Length == 0 || services.Contains(service);

    private Status Current() =>
        _readiness.Live().Holds && !context.Lifetime.IsDraining ? Status.Serving : Status.NotServing;
}
