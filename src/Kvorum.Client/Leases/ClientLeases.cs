using System.Collections.Concurrent;
using System.Security.Cryptography;
using V3 = Kvorum.Protocol.Etcd;

namespace Kvorum.Client;

/// <summary>
/// Grants a client's leases, and revokes the unused ones. A revocation is retried in the background until the cluster
/// confirms it, and once more when the client is disposed. Thread-safe.
/// </summary>
internal sealed class ClientLeases(RetryingInvoker invoker)
{
    /// <summary>The most leases that wait for revocation. Any more are left to expire.</summary>
    private const int WaitingMax = 10_000;

    private const int ClosingCallsMax = 64;

    private static readonly TimeSpan RetryPause = TimeSpan.FromSeconds(1);
    private static readonly Func<Task> Nothing = static () => Task.CompletedTask;

    private readonly object _lock = new();
    private readonly Queue<long> _waiting = [];

    /// <summary>
    /// The leases to revoke when the client is disposed, each with an action that must complete before its revocation.
    /// </summary>
    private readonly Dictionary<long, Func<Task>> _ending = [];

    /// <summary>The leases that the client's disposal left to expire. Nothing revokes them afterwards.</summary>
    private readonly ConcurrentDictionary<long, bool> _expiring = new();

    private volatile bool _leavesLocks;

    /// <summary>Whether <see cref="LeaveLocksToExpire"/> was called.</summary>
    public bool LeavesLocks => _leavesLocks;

    /// <summary>Chooses a random lease id on the client, so that a retried grant creates no second lease.</summary>
    public static long DrawId() =>
        Math.Max(1, BitConverter.ToInt64(RandomNumberGenerator.GetBytes(sizeof(long))) & long.MaxValue);

    public async Task<Lease> GrantRenewedAsync(TimeSpan ttl, CallOptions? options, CancellationToken cancel)
    {
        var id = DrawId();
        var asked = invoker.Time.GetTimestamp();
        var granted = await GrantAsync(id, ttl, options, cancel).ConfigureAwait(false);
        var lease = new Lease(invoker, this, id, granted, asked);
        if (options is LeaseOptions { ProtectsWork: true })
        {
            lease.Protect(Nothing);
        }

        Assign(id, options is LeaseOptions { EndsWithClient: true } ? () => PrepareEndAsync(lease) : null);
        return lease;
    }

    public async Task<long> GrantFixedAsync(long id, TimeSpan ttl, CallOptions? options, CancellationToken cancel)
    {
        await GrantAsync(id, ttl, options, cancel).ConfigureAwait(false);
        Assign(id, beforeEnd: null);
        return id;
    }

    /// <summary>Revokes a lease. After the client's timeout, retries continue in the background.</summary>
    public async Task RevokeAsync(long id)
    {
        lock (_lock)
        {
            _ending.TryAdd(id, Nothing);
        }

        if (!await TryRevokeAsync(id).ConfigureAwait(false))
        {
            Abandon(id);
        }
    }

    /// <summary>Queues a lease for revocation in the background, where leases are revoked one at a time.</summary>
    public void Abandon(long id)
    {
        lock (_lock)
        {
            if (_waiting.Count == WaitingMax)
            {
                _ending.Remove(id);
                return;
            }

            _ending.TryAdd(id, Nothing);
            _waiting.Enqueue(id);
            if (_waiting.Count == 1)
            {
                // UnsafeQueueUserWorkItem does not flow the execution context, which keeps the revocations out of this
                // caller's trace.
                ThreadPool.UnsafeQueueUserWorkItem(first => _ = RevokeWaitingAsync(first), id, preferLocal: false);
            }
        }
    }

    /// <summary>Removes a lease from those that the client's disposal revokes.</summary>
    public void Forget(long id)
    {
        lock (_lock)
        {
            _ending.Remove(id);
        }
    }

    /// <inheritdoc cref="KvorumClient.LeaveLocksToExpire"/>
    public void LeaveLocksToExpire() => _leavesLocks = true;

    /// <summary>
    /// Cancels the client's calls, notifies the owners of the leases that end with the client, and then revokes those
    /// leases. The task never fails.
    /// </summary>
    /// <param name="limit">How long the caller waits before it closes the connections.</param>
    public Task CloseAsync(TimeSpan limit)
    {
        invoker.BeginClosing();
        KeyValuePair<long, Func<Task>>[] ending;
        lock (_lock)
        {
            ending = [.. _ending];
        }

        // Start every lease's preparation, and revoke first the leases whose preparation is complete. A hanging grant
        // or callback then delays no other lease.
        var left = ending.Select(one => (Id: one.Key, Ready: one.Value())).OrderBy(one => !one.Ready.IsCompleted);
        var options = new ParallelOptions { MaxDegreeOfParallelism = ClosingCallsMax };
        return ending.Length == 0 ? Task.CompletedTask : Parallel.ForEachAsync(left.ToList(), options, async (one, _) =>
        {
            BackgroundCalls.Begin();
            await one.Ready.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            await TryRevokeAsync(one.Id, limit).ConfigureAwait(false);
        });
    }

    /// <summary>Notifies a lease's holder that the client is being disposed.</summary>
    private Task PrepareEndAsync(Lease lease)
    {
        var onClosing = lease.OnClosing;
        if (onClosing is not null && _leavesLocks)
        {
            _expiring[lease.Id] = true;
        }

        return Task.WhenAll((onClosing ?? Nothing)(), lease.AnnounceReleaseAsync());
    }

    /// <param name="beforeEnd">
    /// The action to run before the client's disposal revokes the lease; null if the lease may outlive the client.
    /// </param>
    /// <exception cref="ObjectDisposedException">The client is being disposed.</exception>
    private void Assign(long id, Func<Task>? beforeEnd)
    {
        lock (_lock)
        {
            RequireOpen();
            _ending.Remove(id);
            if (beforeEnd is not null)
            {
                _ending.Add(id, beforeEnd);
            }
        }
    }

    private void RequireOpen()
    {
        if (invoker.Closing.IsCancellationRequested)
        {
            throw RetryingInvoker.Disposed();
        }
    }

    /// <summary>
    /// Grants a lease. Cancellation stops only the wait: the request continues, and the lease is revoked afterwards. If
    /// the request were cancelled, the revocation could arrive before it and leave the lease behind.
    /// </summary>
    /// <returns>The time to live that was granted.</returns>
    private async Task<TimeSpan> GrantAsync(long id, TimeSpan ttl, CallOptions? options, CancellationToken cancel)
    {
        ArgumentOutOfRangeException.ThrowIfLessThanOrEqual(ttl, TimeSpan.Zero);
        cancel.ThrowIfCancellationRequested();
        var sent = new TaskCompletionSource<Task>();
        Assign(id, sent.Task.Unwrap);
        var granting = SendGrantAsync(id, (long)Math.Ceiling(ttl.TotalSeconds), options);
        sent.SetResult(granting);
        try
        {
            var granted = await granting.MayBeAbandoned().WaitAsync(cancel).ConfigureAwait(false);
            RequireOpen();
            return granted;
        }
        catch (OperationCanceledException)
        {
            _ = AbandonAfterAsync(id, granting);
            throw;
        }
    }

    private async Task AbandonAfterAsync(long id, Task granting)
    {
        await granting.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        if (granting.IsCompletedSuccessfully)
        {
            Abandon(id);
        }
    }

    /// <summary>Sends a grant. If it fails, the lease does not exist or will be revoked.</summary>
    private async Task<TimeSpan> SendGrantAsync(long id, long seconds, CallOptions? options)
    {
        var timeout = options?.Timeout;
        var method = EtcdMethods.LeaseGrant with { IsHedged = options is LeaseOptions { IsHedged: true } };
        var exists = false;
        try
        {
            try
            {
                var grant = new V3.LeaseGrantRequest { TTL = seconds, ID = id };
                var response = await invoker.UntilClosedAsync(method, grant, timeout).ConfigureAwait(false);
                return TimeSpan.FromSeconds(response.TTL);
            }
            catch (KvorumRefusedException e) when (e.Causes is FailureCauses.LeaseExists)
            {
                exists = true; // Random 63-bit ids do not collide, so this grant was sent twice.
            }

            if (method.IsHedged)
            {
                // Do not read the granted TTL, because a hedged grant has no time for another request. Assuming the
                // requested TTL is safe, because a node grants at least that much.
                return TimeSpan.FromSeconds(seconds);
            }

            var find = new V3.LeaseTimeToLiveRequest { ID = id };
            var found = await invoker.ReadAsync(EtcdMethods.LeaseTimeToLive, find, timeout, CancellationToken.None)
                .ConfigureAwait(false);
            return found.TTL < 0
                ? throw new KvorumUnavailableException("The lease expired before its grant was confirmed.")
                : TimeSpan.FromSeconds(found.GrantedTTL);
        }
        catch (Exception e) when (exists || e is KvorumOutcomeUnknownException)
        {
            Abandon(id);
            throw;
        }
        catch
        {
            Forget(id);
            throw;
        }
    }

    private async Task RevokeWaitingAsync(long id)
    {
        BackgroundCalls.Begin();
        while (true)
        {
            while (!await TryRevokeAsync(id).ConfigureAwait(false))
            {
                await Task.Delay(RetryPause, invoker.Time, invoker.Closed)
                    .ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            }

            lock (_lock)
            {
                _waiting.Dequeue();
                if (!_waiting.TryPeek(out id))
                {
                    return;
                }
            }
        }
    }

    /// <returns>False if the revocation should be retried.</returns>
    private async Task<bool> TryRevokeAsync(long id, TimeSpan? timeout = null)
    {
        if (_expiring.ContainsKey(id))
        {
            return true;
        }

        try
        {
            await invoker.UntilClosedAsync(EtcdMethods.LeaseRevoke, new V3.LeaseRevokeRequest { ID = id }, timeout)
                .ConfigureAwait(false);
        }
        catch (Exception e) when (e is KvorumUnavailableException or KvorumOutcomeUnknownException)
        {
            return false;
        }
        catch (Exception e) when (e is KvorumClientException or ObjectDisposedException)
        {
            // The lease no longer exists, or a retry cannot succeed.
        }

        Forget(id);
        return true;
    }
}
