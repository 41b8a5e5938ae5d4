using static Kvorum.Benchmarks.StoreCaller;
using SortTarget = Kvorum.Protocol.Etcd.RangeRequest.Types.SortTarget;
using V3 = Kvorum.Protocol.Etcd;

namespace Kvorum.Benchmarks;

/// <summary>A lock that makes the requests of the mutex in etcd's Go client.</summary>
internal sealed class EtcdMutex(StoreCaller caller, string prefix, long lease)
{
    /// <summary>The default time to live of that client's sessions.</summary>
    public const int LeaseSeconds = 60;

    private readonly string _key = $"{prefix}{lease:x}";

    public async Task LockAsync(CancellationToken cancel)
    {
        var owner = Get(First(prefix, SortTarget.Create, isDescending: false));
        var isNew = new V3.Compare
        {
            Key = TenantCaller.Bytes(_key),
            Target = V3.Compare.Types.CompareTarget.Create,
            CreateRevision = 0,
        };
        var queued = await caller.CommitAsync(new()
        {
            Compare = { isNew },
            Success = { Put(_key, "", lease), owner },
            Failure = { Get(Key(_key)), owner },
        });
        var place = queued.Succeeded ? queued.Header.Revision : queued.Responses[0].ResponseRange.Kvs[0].CreateRevision;
        if (queued.Responses[1].ResponseRange.Kvs[0].CreateRevision == place)
        {
            return;
        }

        var ahead = new V3.RangeRequest(First(prefix, SortTarget.Create, isDescending: true))
        {
            MaxCreateRevision = place - 1,
        };
        while (await caller.RangeAsync(ahead) is { Kvs: [var last] } found)
        {
            await caller.WatchAsync(
                new() { Key = last.Key }, found.Header.Revision, events: 1, cancel, V3.Event.Types.EventType.Delete);
        }

        if ((await caller.RangeAsync(Key(_key))).Count == 0)
        {
            throw new IOException("A lock's lease ended while it waited.");
        }
    }

    public Task UnlockAsync() => caller.DeleteAsync(_key);
}
