using Kvorum.Server.Api.Grpc;
using V3 = Kvorum.Protocol.Etcd;

namespace Kvorum.Server.Api.Etcd;

/// <summary>etcd's Watch service: many watchers on one stream.</summary>
internal sealed class WatchService(EtcdNode node)
{
    private const string Name = "etcdserverpb.Watch";

    private readonly SharedEvents _events =
        new(Math.Min(node.Context.Budget.BytesMax / 16, WatchStreamLimits.SharedEventBytesMax));

    public IEnumerable<GrpcMethod> Methods()
    {
        yield return GrpcMethod.Stream<V3.WatchRequest, V3.WatchResponse>(
            Name, "Watch", Need.History, V3.WatchRequest.Parser, WatchAsync);
    }

    private async Task WatchAsync(
        MessageReader<V3.WatchRequest> requests, MessageWriter<V3.WatchResponse> responses, GrpcCall call)
    {
        using var guard = node.GuardLeaderIfAsked(call);
        using var stream = new WatchStream(node, new WatchWriter(node, _events, responses, call), call);
        using var impairment = node.GuardAgainstImpairment(call, stream.OnCompacted);
        node.Context.Gate.GrpcCalls.AddWatchStreams(1);
        try
        {
            await stream.RunAsync(requests).ConfigureAwait(false);
        }
        finally
        {
            node.Context.Gate.GrpcCalls.AddWatchStreams(-1);
        }
    }
}
