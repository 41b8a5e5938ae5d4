using Kvorum.Kv;
using Kvorum.Node;
using Kvorum.Protocol.Grpc;
using Kvorum.Server.Doctor;
using Kvorum.Server.Grpc;
using Kvorum.Server.Rest;
using V3 = Kvorum.Protocol.Etcd;

namespace Kvorum.Server.Etcd;

/// <summary>etcd's Maintenance service: how a member is, and what an operator does to it.</summary>
internal sealed class MaintenanceService(EtcdNode node, Func<SelfReport> health)
{
    private const string Name = "etcdserverpb.Maintenance";

    public IEnumerable<GrpcMethod> Methods() =>
    [
        GrpcMethod.Unary(Name, "Status", V3.StatusRequest.Parser, Status),
        GrpcMethod.Unary(Name, "Alarm", V3.AlarmRequest.Parser, AlarmAsync),
        GrpcMethod.Unary(Name, "Defragment", V3.DefragmentRequest.Parser, Defragment),
        GrpcMethod.Unary(Name, "Hash", V3.HashRequest.Parser, HashAsync),
        GrpcMethod.Unary(Name, "HashKV", V3.HashKVRequest.Parser, HashKvAsync),
        GrpcMethod.Unary(Name, "MoveLeader", V3.MoveLeaderRequest.Parser, MoveLeaderAsync),
        GrpcMethod.Unary(Name, "Downgrade", V3.DowngradeRequest.Parser, Downgrade),
    ];

    private ValueTask<V3.StatusResponse> Status(V3.StatusRequest request, GrpcCall call)
    {
        // Before the status, so that an alarm which is raised in between is told in etcd's words.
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

    /// <summary>Answers the alarms that stand, or the one that was raised or lifted.</summary>
    private async ValueTask<V3.AlarmResponse> AlarmAsync(V3.AlarmRequest request, GrpcCall call)
    {
        if (!Enum.IsDefined(request.Action) || !Enum.IsDefined(request.Alarm))
        {
            // An unknown action must not lift an alarm, nor an unknown alarm be cut to the number of a known one.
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
        else if (request.Alarm is not V3.AlarmType.None) // Of no kind there is none to raise or lift.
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

    /// <summary>As etcd writes it, the space at its end too: clients look for parts of it.</summary>
    private static string TextOf(Alarm alarm) =>
        (alarm.Node == 0 ? "" : $"memberID:{alarm.Node} ") + $"alarm:{StatusRoutes.NameOf(alarm.Kind)} ";

    /// <summary>The engine gives memory back by itself.</summary>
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
            CompactRevision = result.CompactedRevision == 0 ? -1 : result.CompactedRevision, // As etcd: none yet.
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

    /// <summary>There is no older version to go back to.</summary>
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
