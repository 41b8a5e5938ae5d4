using V3 = Kvorum.Protocol.Etcd;

namespace Kvorum.Client;

/// <content>Read operations used on the source cluster when its data is migrated to another cluster.</content>
public sealed partial class KvorumClient
{
    /// <summary>The cluster's id and its newest revision, confirmed by a quorum.</summary>
    internal async Task<(ulong Cluster, long Revision)> ReadPositionAsync(CancellationToken cancellationToken)
    {
        var request = new V3.RangeRequest { Key = Messages.ToPb(KeyRange.All.From), CountOnly = true };
        var response = await _invoker.ReadAsync(EtcdMethods.Range, request, timeout: null, cancellationToken)
            .ConfigureAwait(false);
        return (response.Header.ClusterId, response.Header.Revision);
    }

    /// <summary>
    /// Reads a lease's granted and remaining TTL, in seconds. This works even if the TTL has run out but the lease has
    /// not been revoked yet. The granted TTL is 0 if the lease does not exist.
    /// </summary>
    internal async Task<(long Granted, long Remaining)> ReadLeaseSecondsAsync(
        long id, CancellationToken cancellationToken)
    {
        var response = await _invoker.ReadAsync(
            EtcdMethods.LeaseTimeToLive, new V3.LeaseTimeToLiveRequest { ID = id }, timeout: null, cancellationToken)
            .ConfigureAwait(false);
        return (response.GrantedTTL, response.TTL);
    }
}
