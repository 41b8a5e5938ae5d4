using System.Diagnostics;
using Google.Protobuf;
using static Kvorum.Benchmarks.TenantCaller;
using V3 = Kvorum.Protocol.Etcd;

namespace Kvorum.Benchmarks;

/// <summary>etcd's calls on one connection to Kvorum or etcd, without authentication or retries.</summary>
/// <param name="onCall">Hears the latency of each call that succeeded. Watches are not calls.</param>
internal sealed class StoreCaller(string url, Action<TimeSpan>? onCall = null) : IDisposable
{
    public static readonly TimeSpan Limit = TimeSpan.FromMinutes(1);

    private readonly TenantCaller _caller = new(url, token: "", Limit);

    public static V3.RangeRequest Key(string key) => new() { Key = Bytes(key) };

    public static V3.RangeRequest Prefix(string prefix, long limit = 0) =>
        new() { Key = Bytes(prefix), RangeEnd = EndOf(prefix), Limit = limit };

    /// <summary>The one key of a prefix that comes first in this order.</summary>
    public static V3.RangeRequest First(string prefix, V3.RangeRequest.Types.SortTarget by, bool isDescending) =>
        new(Prefix(prefix, limit: 1))
        {
            SortTarget = by,
            SortOrder = isDescending ? V3.RangeRequest.Types.SortOrder.Descend : V3.RangeRequest.Types.SortOrder.Ascend,
        };

    public static V3.RequestOp Put(string key, string value, long lease = 0) =>
        new() { RequestPut = new() { Key = Bytes(key), Value = Bytes(value), Lease = lease } };

    public static V3.RequestOp Get(V3.RangeRequest range) => new() { RequestRange = range };

    public static V3.RequestOp Delete(string key) => new() { RequestDeleteRange = new() { Key = Bytes(key) } };

    /// <summary>320 bytes of JSON that compress about as well as an application's.</summary>
    public static string NewValue() => string.Concat(Enumerable.Repeat(
        $$"""{"id":"{{Random.Shared.NextInt64():x16}}","owner":"{{Random.Shared.NextInt64():x16}}","a":1,"b":2}""", 5));

    /// <returns>The revision of the write.</returns>
    public async Task<long> PutAsync(string key, string value, long lease = 0) =>
        (await CallAsync("KV/Put", Put(key, value, lease).RequestPut, V3.PutResponse.Parser)).Header.Revision;

    public Task<V3.RangeResponse> RangeAsync(V3.RangeRequest range) =>
        CallAsync("KV/Range", range, V3.RangeResponse.Parser);

    public Task<V3.TxnResponse> CommitAsync(V3.TxnRequest txn) => CallAsync("KV/Txn", txn, V3.TxnResponse.Parser);

    /// <returns>How many keys it deleted.</returns>
    public async Task<long> DeleteAsync(string key, string end = "") => (await CallAsync(
        "KV/DeleteRange", new V3.DeleteRangeRequest { Key = Bytes(key), RangeEnd = Bytes(end) },
        V3.DeleteRangeResponse.Parser)).Deleted;

    public async Task<long> RevisionAsync() => (await RangeAsync(Key("/"))).Header.Revision;

    public Task CompactAsync(long revision) =>
        CallAsync("KV/Compact", new V3.CompactionRequest { Revision = revision, Physical = true });

    public async Task<long> GrantAsync(long seconds) => (await CallAsync(
        "Lease/LeaseGrant", new V3.LeaseGrantRequest { TTL = seconds }, V3.LeaseGrantResponse.Parser)).ID;

    /// <returns>Whether the lease still exists.</returns>
    public async Task<bool> RenewAsync(long lease) => (await CallAsync(
        "Lease/LeaseKeepAlive", new V3.LeaseKeepAliveRequest { ID = lease }, V3.LeaseKeepAliveResponse.Parser)).TTL > 0;

    public Task RevokeAsync(long lease) => CallAsync("Lease/LeaseRevoke", new V3.LeaseRevokeRequest { ID = lease });

    /// <summary>Reads the whole response, and returns its first message.</summary>
    public async Task<byte[]> CallAsync(string method, IMessage request)
    {
        var start = Stopwatch.GetTimestamp();
        var response = await _caller.CallAsync(method, request);
        onCall?.Invoke(Stopwatch.GetElapsedTime(start));
        return response;
    }

    /// <summary>Watches on a new stream until so many events have come.</summary>
    /// <param name="counted">The kind of event that counts; by default both.</param>
    public async Task WatchAsync(
        V3.RangeRequest range, long from, long events, CancellationToken cancel,
        V3.Event.Types.EventType? counted = null)
    {
        var create = new V3.WatchCreateRequest { Key = range.Key, RangeEnd = range.RangeEnd, StartRevision = from };
        await foreach (var response in _caller.FollowAsync(create, cancel))
        {
            events -= response.Events.Count(change => change.Type == (counted ?? change.Type));
            if (events <= 0 || response.Canceled)
            {
                break;
            }
        }

        if (events > 0)
        {
            throw new IOException($"A watch ended with {events} events missing.");
        }
    }

    public void Dispose() => _caller.Dispose();

    private async Task<T> CallAsync<T>(string method, IMessage request, MessageParser<T> parser)
        where T : IMessage<T> => parser.ParseFrom(await CallAsync(method, request));
}
