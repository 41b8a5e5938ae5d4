using System.Globalization;
using System.Text;
using Kvorum.Kv;
using Kvorum.Node;
using Kvorum.Server.Api.Grpc;
using Kvorum.Server.Auth;

namespace Kvorum.Server.Api.Etcd;

/// <summary>
/// The wait queue of locks and elections. Each contender puts a leased key under the name, and the oldest key wins.
/// etcd's clients use the same recipe, so they can contend in the same queue.
/// </summary>
internal static class LockQueue
{
    /// <summary>
    /// The TTL of the lease that the server grants if the caller supplies no lease. That lease is never renewed.
    /// </summary>
    private const long OwnLeaseSeconds = 60;

    /// <summary>Puts the caller's key into the queue. A key that is there already keeps its position.</summary>
    /// <remarks>
    /// An existing key is written again on purpose, to change its mod revision. An earlier, abandoned call may still be
    /// about to delete the key through another node. That delete is conditional on the old mod revision, so it cannot
    /// remove the key after this retry has acquired the lock.
    /// </remarks>
    public static async Task<KeyValue> EnterAsync(
        ReadOnlyMemory<byte> name, long lease, ReadOnlyMemory<byte> value, GrpcCall call)
    {
        if (lease == 0)
        {
            lease = await GrantAsync(call).ConfigureAwait(false);
        }

        var suffix = "/" + lease.ToString("x", CultureInfo.InvariantCulture);
        byte[] key = [.. name.Span, .. Encoding.ASCII.GetBytes(suffix)];
        var read = new TxnOperation { Range = new RangeQuery(key, default) };
        var put = new TxnOperation { Put = new Put(key, value) { Lease = lease } };
        var result = await call.ProposeAsync(new Txn([], [put, read], [])).ConfigureAwait(false);
        EtcdErrors.Check(result.Status);
        var done = (TxnResult)result.Detail!; // Not null: a successful transaction has a result.
        // Keep the returned row counted in the memory budget, because the caller holds it for as long as it waits in
        // the queue.
        call.Memory.Overdraw(call.Memory.Response.Bytes);
        call.Memory.ReleaseResponse();
        return ((RangeResult)done.Results[^1]).Rows[0];
    }

    /// <summary>
    /// Waits until the caller's key is first in the queue. A cancelled or unauthorized caller leaves the queue.
    /// </summary>
    /// <returns>The revision at which the key was found to be first.</returns>
    public static async Task<long> WaitAsync(ReadOnlyMemory<byte> name, KeyValue ownRow, GrpcCall call)
    {
        try
        {
            while (true)
            {
                var before = await call.ReadStepAsync(
                    Prefix(name) with
                    {
                        CreateRevisionMax = ownRow.CreateRevision - 1,
                        SortOrder = SortOrder.Descend,
                        SortTarget = SortTarget.CreateRevision,
                        Limit = 1,
                        KeysOnly = true,
                    },
                    Consistency.Linearizable).ConfigureAwait(false);
                if (before.Rows.Count == 0)
                {
                    return await EnsureStillQueuedAsync(ownRow, call).ConfigureAwait(false);
                }

                await WaitForDeleteAsync(before.Rows[0].Key, before.Revision + 1, call).ConfigureAwait(false);
            }
        }
        catch (Exception e) when (e is OperationCanceledException or CallerRefusedException)
        {
            await LeaveAsync(name, ownRow, call).ConfigureAwait(false);
            throw;
        }
    }

    /// <summary>Every key of the queue.</summary>
    public static RangeQuery Prefix(ReadOnlyMemory<byte> name) => RangeQuery.Prefix((byte[])[.. name.Span, (byte)'/']);

    /// <summary>Waits until the key is deleted at or after the given revision, or that revision is compacted.</summary>
    private static async Task WaitForDeleteAsync(byte[] key, long fromRevision, GrpcCall call)
    {
        using var changes = new KeyChanges(call, new WatchOptions(key, default, fromRevision) { SkipsPuts = true });
        await changes.NextAsync(call.Cancel).ConfigureAwait(false);
    }

    private static async Task<long> GrantAsync(GrpcCall call)
    {
        var id = LeaseService.NewRandomId();
        var granted = await call.ProposeAsync(new LeaseGrant(id, OwnLeaseSeconds)).ConfigureAwait(false);
        EtcdErrors.Check(granted.Status);
        return id;
    }

    /// <summary>
    /// Checks that the caller's key still exists, because its lease may have expired during the wait.
    /// </summary>
    private static async Task<long> EnsureStillQueuedAsync(KeyValue ownRow, GrpcCall call)
    {
        var query = new RangeQuery(ownRow.Key, default) { KeysOnly = true };
        var found = await call.ReadStepAsync(query, Consistency.Linearizable)
            .ConfigureAwait(false);
        return found.Rows.Count > 0 && found.Rows[0].CreateRevision == ownRow.CreateRevision
            ? found.Revision
            : throw EtcdErrors.Unknown("mutex: session is expired");
    }

    /// <summary>
    /// Removes the caller from the queue by deleting its key. The key is kept if another call has written it since. It
    /// is also kept if an earlier call created it and it is first in the queue, because that earlier call may hold the
    /// lock.
    /// </summary>
    private static async Task LeaveAsync(ReadOnlyMemory<byte> name, KeyValue ownRow, GrpcCall call)
    {
        var queue = Prefix(name);
        var isUnchanged = new Compare(ownRow.Key, CompareTarget.ModRevision, CompareOperator.Equal)
        {
            Number = ownRow.ModRevision,
        };
        var isFirst = new Compare(queue.Key, CompareTarget.CreateRevision, CompareOperator.Greater)
        {
            RangeEnd = queue.RangeEnd,
            Number = ownRow.CreateRevision - 1,
        };
        var delete = new TxnOperation { DeleteRange = new DeleteRange(ownRow.Key, default) };
        var leave = ownRow.Version == 1 ? delete : new TxnOperation { Txn = new Txn([isFirst], [], [delete]) };
        try
        {
            await call.CleanUpAsync(new Txn([isUnchanged], [leave], [])).ConfigureAwait(false);
        }
        catch (KvorumException)
        {
            // The key will be deleted when its lease expires.
        }
    }
}
