using System.Globalization;
using Kvorum.Protocol.Etcd;
using Kvorum.Protocol.Grpc;

namespace Kvorum.Client;

/// <summary>The methods of etcd's interface that this library calls.</summary>
internal static class EtcdMethods
{
    public const string Auth = "etcdserverpb.Auth";

    public const string HealthCheckPath = "/grpc.health.v1.Health/Check";

    public const string LeaseService = "etcdserverpb.Lease";

    private const string Kv = "etcdserverpb.KV";
    private const string Cluster = "etcdserverpb.Cluster";
    private const string Maintenance = "etcdserverpb.Maintenance";

    public static readonly GrpcMethod<AuthenticateResponse> Authenticate =
        new(Auth, "Authenticate", AuthenticateResponse.Parser);

    public static readonly GrpcMethod<RangeResponse> Range = new(Kv, "Range", RangeResponse.Parser);

    public static readonly GrpcMethod<RangeResponse> UncountedRange =
        Range with { Metadata = (KvorumMetadata.SkipCount, "true") };

    public static readonly GrpcMethod<RangeStreamResponse> RangeStream =
        new(Kv, "RangeStream", RangeStreamResponse.Parser);

    public static readonly GrpcMethod<PutResponse> Put = new(Kv, "Put", PutResponse.Parser);

    public static readonly GrpcMethod<DeleteRangeResponse> DeleteRange =
        new(Kv, "DeleteRange", DeleteRangeResponse.Parser);

    public static readonly GrpcMethod<TxnResponse> Txn = new(Kv, "Txn", TxnResponse.Parser);

    public static readonly GrpcMethod<CompactionResponse> Compact = new(Kv, "Compact", CompactionResponse.Parser);

    public static readonly GrpcMethod<WatchResponse> Watch = new("etcdserverpb.Watch", "Watch", WatchResponse.Parser);

    public static readonly GrpcMethod<LeaseGrantResponse> LeaseGrant =
        new(LeaseService, "LeaseGrant", LeaseGrantResponse.Parser);

    public static readonly GrpcMethod<LeaseRevokeResponse> LeaseRevoke =
        new(LeaseService, "LeaseRevoke", LeaseRevokeResponse.Parser);

    public static readonly GrpcMethod<LeaseKeepAliveResponse> LeaseKeepAlive =
        new(LeaseService, "LeaseKeepAlive", LeaseKeepAliveResponse.Parser) { StaysOpen = true };

    public static readonly GrpcMethod<LeaseTimeToLiveResponse> LeaseTimeToLive =
        new(LeaseService, "LeaseTimeToLive", LeaseTimeToLiveResponse.Parser);

    public static readonly GrpcMethod<LeaseLeasesResponse> LeaseLeases =
        new(LeaseService, "LeaseLeases", LeaseLeasesResponse.Parser);

    public static readonly GrpcMethod<MemberListResponse> MemberList =
        new(Cluster, "MemberList", MemberListResponse.Parser);

    public static readonly GrpcMethod<MemberUpdateResponse> MemberUpdate =
        new(Cluster, "MemberUpdate", MemberUpdateResponse.Parser);

    public static readonly GrpcMethod<AlarmResponse> Alarm = new(Maintenance, "Alarm", AlarmResponse.Parser);

    public static readonly GrpcMethod<StatusResponse> Status = new(Maintenance, "Status", StatusResponse.Parser);

    public static readonly GrpcMethod<HashKVResponse> HashKv = new(Maintenance, "HashKV", HashKVResponse.Parser);

    public static readonly GrpcMethod<SnapshotResponse> Snapshot =
        new(Maintenance, "Snapshot", SnapshotResponse.Parser);

    public static GrpcMethod<PutResponse> PutFor(long ttlSeconds) =>
        Put with { Metadata = (KvorumMetadata.Ttl, ttlSeconds.ToString(CultureInfo.InvariantCulture)) };
}
