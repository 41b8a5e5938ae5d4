using System.Buffers.Binary;
using System.Security.Cryptography;
using Kvorum.Kv;
using Kvorum.Protocol.Grpc;
using Kvorum.Server.Api.Grpc;
using Kvorum.Server.Load;
using V3 = Kvorum.Protocol.Etcd;

namespace Kvorum.Server.Api.Etcd;

/// <summary>etcd's Lease service. Unlike in etcd, renewals are log entries, so any member accepts them.</summary>
internal sealed class LeaseService(EtcdNode node)
{
    private const string Name = "etcdserverpb.Lease";

    /// <summary>The maximum number of retries when a random lease id is already in use.</summary>
    private const int IdRetriesMax = 8;

    public IEnumerable<GrpcMethod> Methods()
    {
        yield return GrpcMethod.Unary(
            Name, "LeaseGrant", Need.Leader, V3.LeaseGrantRequest.Parser, GrantAsync, isRepeatedByGo: true);
        yield return GrpcMethod.Unary(
            Name, "LeaseRevoke", Need.Leader, V3.LeaseRevokeRequest.Parser, RevokeAsync, isRepeatedByGo: true);
        yield return GrpcMethod.Stream<V3.LeaseKeepAliveRequest, V3.LeaseKeepAliveResponse>(
            Name, "LeaseKeepAlive", Need.Leader, V3.LeaseKeepAliveRequest.Parser, KeepAliveAsync,
            use: MemoryUse.Renewals);
        yield return GrpcMethod.Unary(
            Name, "LeaseTimeToLive", Need.Leader, V3.LeaseTimeToLiveRequest.Parser, TimeToLiveAsync,
            isRepeatedByGo: true);
        yield return GrpcMethod.Unary(
            Name, "LeaseLeases", Need.Leader, V3.LeaseLeasesRequest.Parser, LeasesAsync, isRepeatedByGo: true);
    }

    private async ValueTask<V3.LeaseGrantResponse> GrantAsync(V3.LeaseGrantRequest request, GrpcCall call)
    {
        node.RequireLeaderIfAsked(call);
        if (request.TTL > LeaseGrant.TtlSecondsMax)
        {
            throw new GrpcException(GrpcStatusCode.OutOfRange, "etcdserver: too large lease TTL");
        }

        var ttl = Math.Max(request.TTL, call.TtlSecondsMin);
        for (var attempt = 0; ; attempt++)
        {
            var id = request.ID != 0 ? request.ID : NewRandomId();
            var result = await call.ProposeAsync(new LeaseGrant(id, ttl)).ConfigureAwait(false);
            if (result.Status is CommandStatus.LeaseExists && request.ID == 0 && attempt < IdRetriesMax)
            {
                continue;
            }

            EtcdErrors.Check(result.Status);
            return new V3.LeaseGrantResponse { Header = node.Header(result.Revision), ID = id, TTL = result.Count };
        }
    }

    private async ValueTask<V3.LeaseRevokeResponse> RevokeAsync(V3.LeaseRevokeRequest request, GrpcCall call)
    {
        node.RequireLeaderIfAsked(call);
        var result = await call.ProposeAsync(new LeaseRevoke(request.ID)).ConfigureAwait(false);
        EtcdErrors.Check(result.Status);
        return new V3.LeaseRevokeResponse { Header = node.Header(result.Revision) };
    }

    private async Task KeepAliveAsync(
        MessageReader<V3.LeaseKeepAliveRequest> requests, MessageWriter<V3.LeaseKeepAliveResponse> responses,
        GrpcCall call)
    {
        using var guard = node.GuardLeaderIfAsked(call);
        await new RenewalStream(node, responses, call).RunAsync(requests).ConfigureAwait(false);
    }

    private async ValueTask<V3.LeaseTimeToLiveResponse> TimeToLiveAsync(
        V3.LeaseTimeToLiveRequest request, GrpcCall call)
    {
        if (request.Keys)
        {
            await call.Memory.Response
                .GrowAsync(ListBytes(call, budgetDivisor: 32), MemoryCosts.WaiterBytes, call.Cancel)
                .ConfigureAwait(false);
        }

        var lease = await call.FindLeaseAsync(request.ID, request.Keys)
            .ConfigureAwait(false);
        var response = new V3.LeaseTimeToLiveResponse
        {
            Header = node.Header(node.Revision),
            ID = request.ID,
            TTL = lease?.SecondsLeft ?? -1,
            GrantedTTL = lease?.TtlSeconds ?? 0,
        };
        foreach (var key in lease?.Keys ?? [])
        {
            response.Keys.Add(Google.Protobuf.UnsafeByteOperations.UnsafeWrap(key));
        }

        return response;
    }

    private async ValueTask<V3.LeaseLeasesResponse> LeasesAsync(V3.LeaseLeasesRequest request, GrpcCall call)
    {
        var ids = await call.LeasesAsync(ListBytes(call, budgetDivisor: 8)).ConfigureAwait(false);
        var response = new V3.LeaseLeasesResponse { Header = node.Header(node.Revision) };
        foreach (var id in ids)
        {
            response.Leases.Add(new V3.LeaseStatus { ID = id });
        }

        return response;
    }

    /// <summary>
    /// Returns how much memory to reserve for a response that contains a list. The size of the list is not known in
    /// advance, so this is a fixed fraction of the memory budget.
    /// </summary>
    private static long ListBytes(GrpcCall call, int budgetDivisor) => call.Memory.Budget.BytesMax / budgetDivisor;

    /// <summary>Returns a cryptographically random, positive 63-bit lease id.</summary>
    public static long NewRandomId()
    {
        Span<byte> bytes = stackalloc byte[8];
        RandomNumberGenerator.Fill(bytes);
        return Math.Max(1, BinaryPrimitives.ReadInt64LittleEndian(bytes) & long.MaxValue);
    }
}
