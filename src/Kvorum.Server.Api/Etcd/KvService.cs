using System.Globalization;
using Kvorum.Kv;
using Kvorum.Node;
using Kvorum.Protocol.Grpc;
using Kvorum.Server.Api.Grpc;
using Kvorum.Server.Requests;
using V3 = Kvorum.Protocol.Etcd;

namespace Kvorum.Server.Api.Etcd;

/// <summary>etcd's KV service: ranges, writes, transactions, compaction.</summary>
internal sealed class KvService(EtcdNode node)
{
    private const string Name = "etcdserverpb.KV";

    public IEnumerable<GrpcMethod> Methods()
    {
        yield return new RangeMethod(node, Name, isStream: false);
        yield return new RangeMethod(node, Name, isStream: true);
        yield return GrpcMethod.Unary(Name, "Put", Need.Leader, V3.PutRequest.Parser, PutAsync);
        yield return GrpcMethod.Unary(Name, "DeleteRange", Need.Leader, V3.DeleteRangeRequest.Parser, DeleteRangeAsync);
        yield return GrpcMethod.Unary(Name, "Txn", Need.LocalState, V3.TxnRequest.Parser, TxnAsync);
        yield return GrpcMethod.Unary(Name, "Compact", Need.Leader, V3.CompactionRequest.Parser, CompactAsync);
    }

    private async ValueTask<V3.PutResponse> PutAsync(V3.PutRequest request, GrpcCall call)
    {
        var ttlSeconds = TtlSecondsOf(call);
        if (ttlSeconds > 0)
        {
            request.Lease = 0;
            request.IgnoreLease = false;
        }

        var put = EtcdMapping.ToPut(request);
        put = ttlSeconds > 0 ? put with { TtlSeconds = ttlSeconds } : put;
        var result = await ProposeAsync(put, request.CalculateSize(), call).ConfigureAwait(false);
        return EtcdMapping.ToPutResponse(result, node.Header(result.Revision));
    }

    private async ValueTask<V3.DeleteRangeResponse> DeleteRangeAsync(V3.DeleteRangeRequest request, GrpcCall call)
    {
        var delete = EtcdMapping.ToDeleteRange(request);
        var result = await ProposeAsync(delete, request.CalculateSize(), call).ConfigureAwait(false);
        return EtcdMapping.ToDeleteResponse(result, node.Header(result.Revision));
    }

    private async ValueTask<V3.TxnResponse> TxnAsync(V3.TxnRequest request, GrpcCall call)
    {
        var txn = EtcdMapping.ToTxn(request, call.Limits.TxnOperations);

        // A request with a deduplication session goes through the log even if it is read-only, so that a retry gets the
        // same response.
        var isRead = txn.IsReadOnly && SessionOf(call) is null;
        var consistency = node.ConsistencyOf(isRead && EtcdMapping.IsSerializable(request));
        await call.WaitOrReferAsync(needsLeader: consistency is not Consistency.Local).ConfigureAwait(false);
        var result = isRead
            ? await ReadAsync(txn, request, consistency, call).ConfigureAwait(false)
            : await ProposeAsync(txn, request.CalculateSize(), call).ConfigureAwait(false);
        return EtcdMapping.ToTxnResponse(result, request, node.Header(result.Revision));
    }

    private async ValueTask<V3.CompactionResponse> CompactAsync(V3.CompactionRequest request, GrpcCall call)
    {
        var result = await ProposeAsync(new Compact(request.Revision), 0, call).ConfigureAwait(false);
        return new V3.CompactionResponse { Header = node.Header(result.Revision) };
    }

    private async Task<CommandResult> ReadAsync(Txn txn, V3.TxnRequest request, Consistency consistency, GrpcCall call)
    {
        node.RequireLeaderIfAsked(call);
        RequireSize(request.CalculateSize(), call);
        var result = await call.ReadAsync(txn, consistency).ConfigureAwait(false);
        EtcdErrors.Check(result.Status);
        return result;
    }

    private async Task<CommandResult> ProposeAsync(Command command, int requestBytes, GrpcCall call)
    {
        node.RequireLeaderIfAsked(call);
        RequireSize(requestBytes, call);
        var stamped = SessionOf(call) is { } session ? command with { Session = session } : command;
        var result = await call.ProposeAsync(stamped).ConfigureAwait(false);
        EtcdErrors.Check(result.Status);
        return result.IsDetailDropped
            ? throw EtcdErrors.Unknown($"kvorum: {OversizedResponse.Applied(result)}")
            : result;
    }

    /// <summary>Parses the key's time to live from the call's metadata; returns 0 if none is given.</summary>
    private static long TtlSecondsOf(GrpcCall call) => call.Metadata(KvorumMetadata.Ttl) is not { } text ? 0
        : !long.TryParse(text, NumberStyles.None, CultureInfo.InvariantCulture, out var seconds) || seconds == 0
        ? throw new GrpcException(
            GrpcStatusCode.InvalidArgument, $"{KvorumMetadata.Ttl}: expected seconds, 1 or more, found '{text}'")
        : seconds > LeaseGrant.TtlSecondsMax
        ? throw new GrpcException(GrpcStatusCode.OutOfRange, "etcdserver: too large lease TTL")
        : Math.Max(seconds, call.TtlSecondsMin);

    private static void RequireSize(int requestBytes, GrpcCall call)
    {
        if (requestBytes > call.Limits.RequestBytes)
        {
            throw EtcdErrors.RequestTooLarge();
        }
    }

    /// <summary>
    /// Parses the deduplication metadata; null if there is none. A request with kvorum-session (32 hexadecimal digits)
    /// and kvorum-sequence (1, 2, …) takes effect once, however often it is sent.
    /// </summary>
    private static SessionStamp? SessionOf(GrpcCall call)
    {
        var session = call.Metadata(KvorumMetadata.Session);
        var sequence = call.Metadata(KvorumMetadata.Sequence);
        if (session is null && sequence is null)
        {
            return null;
        }

        if (!UInt128.TryParse(session, NumberStyles.AllowHexSpecifier, CultureInfo.InvariantCulture, out var client)
            || !ulong.TryParse(sequence, NumberStyles.None, CultureInfo.InvariantCulture, out var number)
            || number == 0)
        {
            throw new GrpcException(
                GrpcStatusCode.InvalidArgument,
                $"{KvorumMetadata.Session} and {KvorumMetadata.Sequence}: expected both, as up to 32 hexadecimal "
                + $"digits and a positive integer, found '{session}' and '{sequence}'");
        }

        return new SessionStamp(client, number);
    }
}
