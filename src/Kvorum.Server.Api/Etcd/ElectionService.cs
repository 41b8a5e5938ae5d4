using Google.Protobuf;
using Kvorum.Kv;
using Kvorum.Node;
using Kvorum.Server.Api.Grpc;
using V3 = Kvorum.Protocol.Etcd;

namespace Kvorum.Server.Api.Etcd;

/// <summary>etcd's Election service: elects one leader per name, and publishes the leader's value.</summary>
internal sealed class ElectionService(EtcdNode node)
{
    private const string Name = "v3electionpb.Election";
    private const string MissingLeader = "\"leader\" field must be provided";
    private const string NotLeader = "election: not leader";

    public IEnumerable<GrpcMethod> Methods() =>
    [
        GrpcMethod.Unary(Name, "Campaign", Need.Leader, V3.CampaignRequest.Parser, CampaignAsync, isLongRunning: true),
        GrpcMethod.Unary(Name, "Proclaim", Need.Leader, V3.ProclaimRequest.Parser, ProclaimAsync),
        GrpcMethod.Unary(Name, "Leader", Need.Leader, V3.LeaderRequest.Parser, LeaderAsync),
        GrpcMethod.Stream<V3.LeaderRequest, V3.LeaderResponse>(
            Name, "Observe", Need.Leader, V3.LeaderRequest.Parser, ObserveAsync, hasOneRequest: true),
        GrpcMethod.Unary(Name, "Resign", Need.Leader, V3.ResignRequest.Parser, ResignAsync),
    ];

    private async ValueTask<V3.CampaignResponse> CampaignAsync(V3.CampaignRequest request, GrpcCall call)
    {
        using var guard = node.GuardLeaderIfAsked(call);
        using var impairment = node.GuardAgainstImpairment(call);
        var name = request.Name.Memory;
        var ownRow = await LockQueue.EnterAsync(name, request.Lease, request.Value.Memory, call).ConfigureAwait(false);
        var revision = await LockQueue.WaitAsync(name, ownRow, call).ConfigureAwait(false);
        return new V3.CampaignResponse
        {
            Header = node.Header(revision),
            Leader = new V3.LeaderKey
            {
                Name = request.Name,
                Key = UnsafeByteOperations.UnsafeWrap(ownRow.Key),
                Rev = ownRow.CreateRevision,
                Lease = ownRow.Lease,
            },
        };
    }

    private async ValueTask<V3.ProclaimResponse> ProclaimAsync(V3.ProclaimRequest request, GrpcCall call)
    {
        if (request.Leader is not { } leader)
        {
            throw EtcdErrors.Unknown(MissingLeader);
        }

        var revision = await PutAsync(leader.Key.Memory, leader.Rev, leader.Lease, request.Value, call)
            .ConfigureAwait(false);
        return new V3.ProclaimResponse { Header = node.Header(revision) };
    }

    private async ValueTask<V3.LeaderResponse> LeaderAsync(V3.LeaderRequest request, GrpcCall call)
    {
        var result = await call.ReadAsync(First(request.Name), Consistency.Linearizable).ConfigureAwait(false);
        return result.Rows.Count > 0
            ? new V3.LeaderResponse { Header = node.Header(result.Revision), Kv = EtcdMapping.ToPb(result.Rows[0]) }
            : throw EtcdErrors.Unknown("election: no leader");
    }

    private async ValueTask<V3.ResignResponse> ResignAsync(V3.ResignRequest request, GrpcCall call)
    {
        if (request.Leader is not { } leader)
        {
            throw EtcdErrors.Unknown(MissingLeader);
        }

        if (leader.Key.IsEmpty)
        {
            throw EtcdErrors.EmptyKey();
        }

        var delete = new TxnOperation { DeleteRange = new DeleteRange(leader.Key.Memory, default) };
        var result = await call.ProposeAsync(new Txn([IsStill(leader.Key.Memory, leader.Rev)], [delete], []))
            .ConfigureAwait(false);
        EtcdErrors.Check(result.Status);
        return new V3.ResignResponse { Header = node.Header(result.Revision) };
    }

    /// <summary>Streams the current leader, each value that it proclaims, and every later leader.</summary>
    private async Task ObserveAsync(
        MessageReader<V3.LeaderRequest> requests, MessageWriter<V3.LeaderResponse> responses, GrpcCall call)
    {
        using var guard = node.GuardLeaderIfAsked(call);
        using var impairment = node.GuardAgainstImpairment(call);
        var name = (await requests.ReadOnlyAsync().ConfigureAwait(false)).Name;
        call.Memory.KeepBody();
        if (call.AddWatcher() is { } excess)
        {
            throw new QuotaExceededException(excess);
        }

        while (true)
        {
            var (key, revision) = await SendLeaderAsync(responses, name, call).ConfigureAwait(false);
            if (key is null)
            {
                var queue = LockQueue.Prefix(name.Memory);
                using var entries = new KeyChanges(
                    call, new WatchOptions(queue.Key, queue.RangeEnd, revision + 1) { SkipsDeletes = true });
                await entries.NextAsync(call.Cancel).ConfigureAwait(false);
                continue;
            }

            await FollowAsync(responses, key, revision + 1, call).ConfigureAwait(false);
        }
    }

    /// <summary>Reads the current leader, and sends it to the observer if there is one.</summary>
    /// <returns>
    /// The leader's key (null if there is no leader) and the revision of the read. The value is not returned, so that
    /// it is not held in memory while the observer waits.
    /// </returns>
    private async Task<(byte[]? Key, long Revision)> SendLeaderAsync(
        MessageWriter<V3.LeaderResponse> responses, ByteString name, GrpcCall call)
    {
        var found = await call.ReadAsync(First(name), Consistency.Linearizable).ConfigureAwait(false);
        if (found.Rows is not [var leader])
        {
            return (null, found.Revision);
        }

        await SendAsync(responses, leader, found.Revision, call).ConfigureAwait(false);
        return (leader.Key, found.Revision);
    }

    /// <summary>Streams each new value of the leader's key until the key is deleted.</summary>
    private async Task FollowAsync(
        MessageWriter<V3.LeaderResponse> responses, byte[] key, long fromRevision, GrpcCall call)
    {
        using var changes = new KeyChanges(call, new WatchOptions(key, default, fromRevision));
        while (true)
        {
            var events = await changes.NextAsync(call.Cancel).ConfigureAwait(false);
            foreach (var change in events)
            {
                if (change.IsDelete)
                {
                    return;
                }

                await SendAsync(responses, change.Row, change.Revision, call).ConfigureAwait(false);
            }

            if (events.Count == 0)
            {
                return; // The revision was compacted, so the caller reads the current leader again.
            }
        }
    }

    private async Task SendAsync(
        MessageWriter<V3.LeaderResponse> responses, KeyValue row, long revision, GrpcCall call)
    {
        responses.Add(new V3.LeaderResponse { Header = node.Header(revision), Kv = EtcdMapping.ToPb(row) });
        await responses.FlushAsync(call.Cancel).ConfigureAwait(false);
    }

    /// <summary>
    /// Writes a new value to the election leader's key, or fails if that key no longer holds the leadership.
    /// </summary>
    private static async Task<long> PutAsync(
        ReadOnlyMemory<byte> key, long createRevision, long lease, ByteString value, GrpcCall call)
    {
        if (key.IsEmpty)
        {
            throw EtcdErrors.EmptyKey();
        }

        var put = new TxnOperation { Put = new Put(key, value.Memory) { Lease = lease } };
        var result = await call.ProposeAsync(new Txn([IsStill(key, createRevision)], [put], []))
            .ConfigureAwait(false);
        EtcdErrors.Check(result.Status);
        return result.Detail is TxnResult { Succeeded: true } ? result.Revision : throw EtcdErrors.Unknown(NotLeader);
    }

    private static Compare IsStill(ReadOnlyMemory<byte> key, long createRevision) =>
        new(key, CompareTarget.CreateRevision, CompareOperator.Equal) { Number = createRevision };

    private static RangeQuery First(ByteString name) => LockQueue.Prefix(name.Memory) with
    {
        SortOrder = SortOrder.Ascend,
        SortTarget = SortTarget.CreateRevision,
        Limit = 1,
    };
}
