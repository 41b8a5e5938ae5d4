using Google.Protobuf;
using Kvorum.Kv;
using Kvorum.Server.Api.Grpc;
using V3 = Kvorum.Protocol.Etcd;

namespace Kvorum.Server.Api.Etcd;

/// <summary>etcd's Lock service, in which the server waits for a lock on the client's behalf.</summary>
internal sealed class LockService(EtcdNode node)
{
    private const string Name = "v3lockpb.Lock";

    public IEnumerable<GrpcMethod> Methods() =>
    [
        GrpcMethod.Unary(Name, "Lock", Need.Leader, V3.LockRequest.Parser, LockAsync, isLongRunning: true),
        GrpcMethod.Unary(Name, "Unlock", Need.Leader, V3.UnlockRequest.Parser, UnlockAsync),
    ];

    private async ValueTask<V3.LockResponse> LockAsync(V3.LockRequest request, GrpcCall call)
    {
        using var guard = node.GuardLeaderIfAsked(call);
        using var impairment = node.GuardAgainstImpairment(call);
        var name = request.Name.Memory;
        var ownRow = await LockQueue.EnterAsync(name, request.Lease, default, call).ConfigureAwait(false);
        var revision = await LockQueue.WaitAsync(name, ownRow, call).ConfigureAwait(false);
        return new V3.LockResponse
        {
            Header = node.Header(revision),
            Key = UnsafeByteOperations.UnsafeWrap(ownRow.Key),
        };
    }

    private async ValueTask<V3.UnlockResponse> UnlockAsync(V3.UnlockRequest request, GrpcCall call)
    {
        if (request.Key.IsEmpty)
        {
            throw EtcdErrors.EmptyKey();
        }

        var result = await call.ProposeAsync(new DeleteRange(request.Key.Memory, default)).ConfigureAwait(false);
        EtcdErrors.Check(result.Status);
        return new V3.UnlockResponse { Header = node.Header(result.Revision) };
    }
}
