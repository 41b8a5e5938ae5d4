using V3 = Kvorum.Protocol.Etcd;

namespace Kvorum.Client;

/// <content>Reads that a migration makes on its source cluster.</content>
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

    /// <summary>Reads a lease's granted TTL in seconds, even if it is overdue; 0 if the lease does not exist.</summary>
    internal async Task<long> ReadGrantedSecondsAsync(long id, CancellationToken cancel) =>
        (await _invoker.ReadAsync(
            EtcdMethods.LeaseTimeToLive, new V3.LeaseTimeToLiveRequest { ID = id }, timeout: null, cancel)
            .ConfigureAwait(false)).GrantedTTL;
}
