using Kvorum.Kv;
using Kvorum.Node;
using Kvorum.Protocol.Grpc;
using Kvorum.Server.Api.Grpc;
using Kvorum.Server.Documents;
using Kvorum.Server.Health;
using Kvorum.Server.Load;
using Kvorum.Server.Status;
using V3 = Kvorum.Protocol.Etcd;

namespace Kvorum.Server.Api.Etcd;

/// <summary>etcd's Maintenance service: member status, alarms, hashes and leadership transfer.</summary>
internal sealed class MaintenanceService(EtcdNode node, Func<SelfReport> health)
{
    private const string Name = "etcdserverpb.Maintenance";

    public IEnumerable<GrpcMethod> Methods() =>
    [
        GrpcMethod.Unary(Name, "Status", Need.Nothing, V3.StatusRequest.Parser, Status, use: MemoryUse.Operations),
        GrpcMethod.Unary(
            Name, "Alarm", Need.Leader, V3.AlarmRequest.Parser, AlarmAsync, isRepeatedByGo: true,
            use: MemoryUse.Operations),
        GrpcMethod.Unary(
            Name, "Defragment", Need.Nothing, V3.DefragmentRequest.Parser, Defragment, use: MemoryUse.Operations),
        GrpcMethod.Unary(Name, "Hash", Need.Nothing, V3.HashRequest.Parser, HashAsync, use: MemoryUse.Operations),
        GrpcMethod.Unary(Name, "HashKV", Need.Nothing, V3.HashKVRequest.Parser, HashKvAsync, use: MemoryUse.Operations),
        GrpcMethod.Unary(
            Name, "MoveLeader", Need.Nothing, V3.MoveLeaderRequest.Parser, MoveLeaderAsync, use: MemoryUse.Operations),
        GrpcMethod.Unary(
            Name, "Downgrade", Need.Nothing, V3.DowngradeRequest.Parser, Downgrade, use: MemoryUse.Operations),
    ];

    private ValueTask<V3.StatusResponse> Status(V3.StatusRequest request, GrpcCall call)
    {
        // Get the health report before the status. An alarm raised in between then shows up in the status, and is
        // reported in etcd's wording instead of the health report's.
        var report = health();
        var status = node.Status;
        var response = new V3.StatusResponse
        {
            Header = node.Header(node.Revision),
            Version = EtcdVersion.Server,
            StorageVersion = EtcdVersion.Storage,
            DbSize = status.EngineBytes,
            DbSizeInUse = status.DataBytes,
            DbSizeQuota = status.EngineBytesMax == long.MaxValue ? 0 : status.EngineBytesMax,
            Leader = status.Leader ?? 0,
            RaftIndex = status.CommitIndex,
            RaftTerm = status.Term,
            RaftAppliedIndex = status.AppliedIndex,
            IsLearner = Readiness.IsLearner(status),
        };
        if (status.Leader is null)
        {
            response.Errors.Add(EtcdErrors.NoLeaderText);
        }

        response.Errors.Add(status.Alarms.Select(TextOf));
        if (response.Errors.Count == 0)
        {
            response.Errors.Add(report.Failures);
        }

        return new ValueTask<V3.StatusResponse>(response);
    }

    /// <summary>Lists the active alarms, or raises or clears one and returns it.</summary>
    private async ValueTask<V3.AlarmResponse> AlarmAsync(V3.AlarmRequest request, GrpcCall call)
    {
        if (!Enum.IsDefined(request.Action) || !Enum.IsDefined(request.Alarm))
        {
            // An unknown action must not clear an alarm, and an unknown alarm type must not be cast to a known one.
            throw new GrpcException(
                GrpcStatusCode.InvalidArgument,
                $"kvorum: expected an action from 0 to 2 and an alarm from 0 to 2, found {(int)request.Action} and "
                + $"{(int)request.Alarm}");
        }

        var response = new V3.AlarmResponse();
        var isGet = request.Action is V3.AlarmRequest.Types.AlarmAction.Get;
        if (isGet)
        {
            var alarms = await call.AlarmsAsync()
                .ConfigureAwait(false);
            response.Alarms.Add(alarms.Select(ToPb)
                .Where(alarm => request.Alarm is V3.AlarmType.None || alarm.Alarm == request.Alarm));
        }
        else if (request.Alarm is not V3.AlarmType.None) // Raising or clearing NONE does nothing.
        {
            var alarm = new Alarm(request.MemberID, (AlarmKind)request.Alarm);
            var isRaised = request.Action is V3.AlarmRequest.Types.AlarmAction.Activate;
            var result = await call.ProposeAsync(new SetAlarm(alarm, isRaised)).ConfigureAwait(false);
            EtcdErrors.Check(result.Status);
            if (result.Count > 0)
            {
                response.Alarms.Add(ToPb(alarm));
            }
        }

        response.Header = node.Header(node.Revision);
        return response;
    }

    private static V3.AlarmMember ToPb(Alarm alarm) =>
        new() { MemberID = alarm.Node, Alarm = (V3.AlarmType)alarm.Kind };

    /// <summary>
    /// Formats an alarm exactly like etcd, including the trailing space, because clients match parts of the text.
    /// </summary>
    private static string TextOf(Alarm alarm) =>
        (alarm.Node == 0 ? "" : $"memberID:{alarm.Node} ") + $"alarm:{StatusRoutes.NameOf(alarm.Kind)} ";

    /// <summary>Does nothing, because the engine reclaims space automatically.</summary>
    private static ValueTask<V3.DefragmentResponse> Defragment(V3.DefragmentRequest request, GrpcCall call) =>
        new(new V3.DefragmentResponse());

    private async ValueTask<V3.HashResponse> HashAsync(V3.HashRequest request, GrpcCall call)
    {
        var result = await call.HashAsync(0).ConfigureAwait(false);
        EtcdErrors.Check(result.Status);
        return new V3.HashResponse { Header = node.Header(result.Revision), Hash = result.Hash };
    }

    private async ValueTask<V3.HashKVResponse> HashKvAsync(V3.HashKVRequest request, GrpcCall call)
    {
        var result = await call.HashAsync(request.Revision).ConfigureAwait(false);
        EtcdErrors.Check(result.Status);
        return new V3.HashKVResponse
        {
            Header = node.Header(result.Revision),
            Hash = result.Hash,
            // As in etcd, -1 means that nothing has been compacted.
            CompactRevision = result.CompactedRevision == 0 ? -1 : result.CompactedRevision,
            HashRevision = result.HashRevision,
        };
    }

    private async ValueTask<V3.MoveLeaderResponse> MoveLeaderAsync(V3.MoveLeaderRequest request, GrpcCall call)
    {
        var status = node.Status;
        if (status.Role is not NodeRole.Leader)
        {
            throw EtcdErrors.Failed("etcdserver: not leader");
        }

        if (!status.Members.Any(member => member.Node == request.TargetID && member.IsVoter))
        {
            throw EtcdErrors.Failed("etcdserver: bad leader transferee");
        }

        if (request.TargetID != status.Node)
        {
            await TransferAsync(request.TargetID, call).ConfigureAwait(false);
        }

        return new V3.MoveLeaderResponse();
    }

    private static async Task TransferAsync(ulong target, GrpcCall call)
    {
        try
        {
            await call.TransferLeadershipAsync(target)
                .ConfigureAwait(false);
        }
        catch (MemberChangeRefusedException refused)
        {
            throw new GrpcException(
                GrpcStatusCode.FailedPrecondition, "etcdserver: bad leader transferee", refused);
        }
    }

    /// <summary>Rejects every downgrade, because there is no older etcd version to return to.</summary>
    private static ValueTask<V3.DowngradeResponse> Downgrade(V3.DowngradeRequest request, GrpcCall call)
    {
        if (request.Action is V3.DowngradeRequest.Types.DowngradeAction.Cancel)
        {
            throw EtcdErrors.Failed("etcdserver: no inflight downgrade job");
        }

        throw new GrpcException(
            GrpcStatusCode.InvalidArgument,
            Version.TryParse(request.Version, out _)
                ? "etcdserver: invalid downgrade target version"
                : "etcdserver: wrong downgrade target version format");
    }
}
