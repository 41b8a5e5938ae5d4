using Kvorum.Protocol.Grpc;
using Kvorum.Protocol.Health;
using Kvorum.Server.Health;
using Kvorum.Server.Load;
using Kvorum.Server.Requests;
using ServingStatus = Kvorum.Protocol.Health.HealthCheckResponse.Types.ServingStatus;

namespace Kvorum.Server.Api.Grpc;

/// <summary>
/// The standard gRPC health service. It reports SERVING while the node runs and the server is not stopping.
/// </summary>
/// <remarks>It ignores whether there is a leader, because restarting nodes does not restore a quorum.</remarks>
internal sealed class HealthService(ServerContext context, IReadOnlySet<string> services)
{
    private const string Name = "grpc.health.v1.Health";

    private static readonly TimeSpan WatchInterval = TimeSpan.FromSeconds(1);

    /// <summary>The longest time for which a client that does not read can delay the end of its stream.</summary>
    private static readonly TimeSpan LastMessageTimeout = TimeSpan.FromSeconds(1);

    private readonly Readiness _readiness = new(context);

    public IEnumerable<GrpcMethod> Methods() =>
    [
        GrpcMethod.Unary(Name, "Check", Need.Nothing, HealthCheckRequest.Parser, Check, use: MemoryUse.Operations),
        GrpcMethod.Stream<HealthCheckRequest, HealthCheckResponse>(
            Name, "Watch", Need.Nothing, HealthCheckRequest.Parser, WatchAsync, hasOneRequest: true),
    ];

    private ValueTask<HealthCheckResponse> Check(HealthCheckRequest request, GrpcCall call) =>
        IsKnown(request.Service)
            ? new ValueTask<HealthCheckResponse>(new HealthCheckResponse { Status = Current() })
            : throw new GrpcException(GrpcStatusCode.NotFound, "unknown service");

    /// <summary>Sends the current status and then each change, until the server stops.</summary>
    private async Task WatchAsync(
        MessageReader<HealthCheckRequest> requests, MessageWriter<HealthCheckResponse> responses, GrpcCall call)
    {
        var request = await requests.ReadOnlyAsync().ConfigureAwait(false);
        call.Memory.KeepBody();
        ServingStatus? sent = null;
        while (!call.Cancel.IsCancellationRequested)
        {
            await SendIfChangedAsync(call.Cancel).ConfigureAwait(false);
            await Task.Delay(WatchInterval, context.Time, call.Cancel)
                .ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        }

        // A stopping server cancels the call, so its NOT_SERVING needs another token.
        using var timeout = new CancellationTokenSource(LastMessageTimeout, context.Time);
        await SendIfChangedAsync(timeout.Token).ConfigureAwait(false);
        throw new OperationCanceledException(call.Cancel);

        async Task SendIfChangedAsync(CancellationToken cancel)
        {
            var status = IsKnown(request.Service) ? Current() : ServingStatus.ServiceUnknown;
            if (status != sent)
            {
                sent = status;
                responses.Add(new HealthCheckResponse { Status = status });
                await responses.FlushAsync(cancel).ConfigureAwait(false);
            }
        }
    }

    private bool IsKnown(string service) => service.Length == 0 || services.Contains(service);

    private ServingStatus Current() =>
        _readiness.Live().Holds && !context.Lifetime.IsDraining ? ServingStatus.Serving : ServingStatus.NotServing;
}
