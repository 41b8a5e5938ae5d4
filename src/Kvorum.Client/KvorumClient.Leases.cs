using Kvorum.Protocol.Grpc;
using V3 = Kvorum.Protocol.Etcd;

namespace Kvorum.Client;

/// <content>Leases, and watching.</content>
public sealed partial class KvorumClient
{
    /// <summary>
    /// How long the client waits before it again tries to send a put with a TTL as a single request, after the cluster
    /// has refused one as unsupported. In the meantime, it grants a separate lease for each such put.
    /// </summary>
    private static readonly TimeSpan TtlProbeInterval = TimeSpan.FromMinutes(1);

    private long _lackedTtlAt;

    /// <summary>Grants a lease and renews it until it is disposed.</summary>
    /// <param name="ttl">
    /// How long the lease lasts without a renewal, rounded up to whole seconds. The cluster's minimum is about 1.5
    /// election timeouts.
    /// </param>
    /// <param name="options">With <see cref="LeaseOptions"/>, disposing the client can also revoke the lease.</param>
    public Task<Lease> GrantLeaseAsync(
        TimeSpan ttl, CallOptions? options = null, CancellationToken cancellationToken = default) =>
        _leases.GrantRenewedAsync(ttl, options, cancellationToken);

    /// <summary>
    /// Grants a lease that the client does not renew, so its keys expire after <paramref name="ttl"/>.
    /// </summary>
    /// <returns>The lease's id.</returns>
    public Task<long> GrantFixedLeaseAsync(
        TimeSpan ttl, CallOptions? options = null, CancellationToken cancellationToken = default) =>
        _leases.GrantFixedAsync(ClientLeases.DrawId(), ttl, options, cancellationToken);

    /// <summary>Renews any lease once, including one that another client granted.</summary>
    /// <returns>
    /// The lease's new time to live; null if it does not exist. If etcd's <c>grpc-proxy</c> fails to renew the lease,
    /// it reports the remaining time instead.
    /// </returns>
    public async Task<TimeSpan?> RenewLeaseAsync(
        long id, CallOptions? options = null, CancellationToken cancellationToken = default)
    {
        var response = await _invoker.RepeatableAsync(
            EtcdMethods.LeaseKeepAlive, new V3.LeaseKeepAliveRequest { ID = id }, options?.Timeout, cancellationToken)
            .ConfigureAwait(false);
        return response.TTL > 0 ? TimeSpan.FromSeconds(response.TTL) : null;
    }

    /// <summary>Revokes a lease and deletes its keys.</summary>
    /// <returns>Whether the lease existed.</returns>
    public async Task<bool> RevokeLeaseAsync(
        long id, CallOptions? options = null, CancellationToken cancellationToken = default)
    {
        try
        {
            await _invoker.RepeatableAsync(
                EtcdMethods.LeaseRevoke, new V3.LeaseRevokeRequest { ID = id }, options?.Timeout, cancellationToken)
                .ConfigureAwait(false);
            return true;
        }
        catch (KvorumRefusedException e) when (e.Reason == nameof(GrpcStatusCode.NotFound))
        {
            return false;
        }
    }

    /// <summary>Reads a lease's time to live and keys.</summary>
    /// <returns>Null if the lease does not exist.</returns>
    public async Task<LeaseState?> FindLeaseAsync(
        long id, CallOptions? options = null, CancellationToken cancellationToken = default)
    {
        var request = new V3.LeaseTimeToLiveRequest { ID = id, Keys = true };
        var response = await _invoker.ReadAsync(
            EtcdMethods.LeaseTimeToLive, request, options?.Timeout, cancellationToken)
            .ConfigureAwait(false);
        return response.TTL < 0 ? null : new LeaseState(
            id, TimeSpan.FromSeconds(response.GrantedTTL), TimeSpan.FromSeconds(response.TTL),
            [.. response.Keys.Select(key => new Bytes(key.Memory))]);
    }

    /// <summary>Lists the ids of all leases in ascending order.</summary>
    public async Task<IReadOnlyList<long>> ListLeasesAsync(
        CallOptions? options = null, CancellationToken cancellationToken = default)
    {
        var response = await _invoker.ReadAsync(
            EtcdMethods.LeaseLeases, new V3.LeaseLeasesRequest(), options?.Timeout,
            cancellationToken).ConfigureAwait(false);
        return [.. response.Leases.Select(lease => lease.ID).Order()];
    }

    /// <summary>Streams the changes to a range of keys. The watch connects when it is enumerated.</summary>
    /// <example>
    /// <code>
    /// await foreach (var batch in client.Watch(KeyRange.Prefix("settings/")))
    /// {
    ///     foreach (var change in batch.Changes) Console.WriteLine(change);
    /// }
    /// </code>
    /// </example>
    public Watcher Watch(KeyRange range, WatchOptions? options = null) =>
        new(_invoker, range, options ?? new WatchOptions(), _options.PingInterval);

    /// <summary>Grants a lease that is not renewed, and whose id shows that it serves only this key.</summary>
    internal Task<long> GrantKeyLeaseAsync(Bytes key, TimeSpan ttl) =>
        _leases.GrantFixedAsync(KeyLease.Draw(key), ttl, options: null, CancellationToken.None);

    /// <summary>
    /// Revokes a key's former lease if a client created it for <see cref="PutOptions.Ttl"/>. Otherwise the unused lease
    /// would occupy the cluster's memory until it expires.
    /// </summary>
    internal async Task RevokeDetachedLeaseAsync(Bytes key, long leaseId, CancellationToken cancellationToken)
    {
        if (KeyLease.NeedsRevoke(key, leaseId))
        {
            await _leases.RevokeAsync(leaseId).WaitAsync(cancellationToken).ConfigureAwait(false);
        }
    }

    private async Task<long> PutForAsync(
        Bytes key, Bytes value, TimeSpan ttl, CallOptions options, CancellationToken cancellationToken)
    {
        ArgumentOutOfRangeException.ThrowIfLessThanOrEqual(ttl, TimeSpan.Zero);
        var lackedAt = Volatile.Read(ref _lackedTtlAt);
        if (lackedAt == 0 || Time.GetElapsedTime(lackedAt) >= TtlProbeInterval)
        {
            // The TTL is sent as gRPC metadata. Also set both Lease and IgnoreLease, an invalid combination, so that a
            // server which ignores the metadata refuses the put instead of storing a key that never expires.
            var request = new V3.PutRequest { Key = Messages.ToPb(key), Value = Messages.ToPb(value), Lease = 1 };
            request.IgnoreLease = true;
            try
            {
                var method = EtcdMethods.PutFor((long)Math.Ceiling(ttl.TotalSeconds));
                var response = await _invoker.WriteAsync(method, request, options.Timeout, cancellationToken)
                    .ConfigureAwait(false);
                return response.Header.Revision;
            }
            catch (KvorumRefusedException e) when (e.Causes is FailureCauses.TtlUnsupported)
            {
                Volatile.Write(ref _lackedTtlAt, Math.Max(1, Time.GetTimestamp()));
            }
        }

        return await GrantAndPutAsync(key, value, ttl, options, cancellationToken).ConfigureAwait(false);
    }

    private async Task<long> GrantAndPutAsync(
        Bytes key, Bytes value, TimeSpan ttl, CallOptions options, CancellationToken cancellationToken)
    {
        var lease = await _leases.GrantFixedAsync(KeyLease.Draw(key), ttl, options, cancellationToken)
            .ConfigureAwait(false);
        var before = Step.List(KeyRange.Of(key), new ListOptions { IsKeysOnly = true });
        var put = new Transaction().Then(before, Step.Put(key, value, lease));
        try
        {
            var done = await CommitAsync(put, options, cancellationToken).ConfigureAwait(false);

            // Get the key's previous lease from the result of the first step. That result may be missing if the
            // transaction was retried, and then no lease is revoked.
            var left = done.Steps is [{ Item: { } old }, ..] ? old.LeaseId : 0;
            await RevokeDetachedLeaseAsync(key, left, cancellationToken).ConfigureAwait(false);
            return done.Revision;
        }
        catch (KvorumRefusedException)
        {
            await _leases.RevokeAsync(lease).WaitAsync(cancellationToken).ConfigureAwait(false);
            throw;
        }
    }
}
