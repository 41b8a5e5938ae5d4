using V3 = Kvorum.Protocol.Etcd;

namespace Kvorum.Client;

/// <content>Read operations used on the source cluster when its data is migrated to another cluster.</content>
public sealed partial class KvorumClient
{
    /// <summary>The cluster's id and its newest revision, confirmed by a quorum.</summary>
    internal async Task<(ulong Cluster, long Revision)> ReadPositionAsync(CancellationToken cancel)
    {
        var request = new V3.RangeRequest { Key = Messages.ToPb(KeyRange.All.From), CountOnly = true };
        var response = await _invoker.ReadAsync(EtcdMethods.Range, request, timeout: null, cancel)
            .ConfigureAwait(false);
        return (response.Header.ClusterId, response.Header.Revision);
    }

    /// <summary>
    /// Reads the TTL, in seconds, with which a lease was granted. This works even if the TTL has run out but the lease
    /// has not been revoked yet. Returns 0 if the lease does not exist.
    /// </summary>
    internal async Task<long> ReadGrantedSecondsAsync(long id, CancellationToken cancel) =>
        (await _invoker.ReadAsync(
            EtcdMethods.LeaseTimeToLive, new V3.LeaseTimeToLiveRequest { ID = id }, timeout: null, cancel)
            .ConfigureAwait(false)).GrantedTTL;
}
