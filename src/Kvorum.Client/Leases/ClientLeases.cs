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
    /// <summary>
    /// The maximum number of leases that can be queued for revocation. Further leases are left to expire.
    /// </summary>
    private const int WaitingMax = 10_000;

    private const int ClosingCallsMax = 64;

    private static readonly TimeSpan RetryPause = TimeSpan.FromSeconds(1);
    private static readonly Func<Task> Nothing = static () => Task.CompletedTask;

    private readonly Lock _lock = new();
    private readonly Queue<long> _waiting = [];

    /// <summary>The leases to revoke when the client is disposed.</summary>
    private readonly Dictionary<long, Ending> _ending = [];

    /// <summary>
    /// The leases that were deliberately not revoked when the client was disposed, so that they expire instead. Later
    /// attempts to revoke them do nothing.
    /// </summary>
    private readonly ConcurrentDictionary<long, bool> _expiring = new();

    /// <summary>The ids of the leases that the client's disposal has left to expire.</summary>
    public IEnumerable<long> Expiring => _expiring.Keys;

    /// <summary>Chooses a random lease id on the client, so that a retried grant creates no second lease.</summary>
    public static long DrawId() =>
        Math.Max(1, BitConverter.ToInt64(RandomNumberGenerator.GetBytes(sizeof(long))) & long.MaxValue);

    public async Task<Lease> GrantRenewedAsync(TimeSpan ttl, CallOptions? options, CancellationToken cancellationToken)
    {
        var id = DrawId();
        var asked = invoker.Time.GetTimestamp();
        var granted = await GrantAsync(id, ttl, options, cancellationToken).ConfigureAwait(false);
        var lease = new Lease(invoker, this, id, granted, asked) { IsIdle = (options as LeaseOptions)?.IsIdle };
        if (options is LeaseOptions { ProtectsWork: true })
        {
            lease.Protect(Nothing);
        }

        Assign(id, options is LeaseOptions { EndsWithClient: true } ? new(() => PrepareEndAsync(lease), lease) : null);
        return lease;
    }

    public async Task<long> GrantFixedAsync(
        long id, TimeSpan ttl, CallOptions? options, CancellationToken cancellationToken)
    {
        await GrantAsync(id, ttl, options, cancellationToken).ConfigureAwait(false);
        Assign(id, ending: null);
        return id;
    }

    /// <summary>
    /// Revokes a lease. If that does not succeed within the client's timeout, it is retried in the background.
    /// </summary>
    public async Task RevokeAsync(long id)
    {
        lock (_lock)
        {
            _ending.TryAdd(id, new(Nothing));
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

            _ending.TryAdd(id, new(Nothing));
            _waiting.Enqueue(id);
            if (_waiting.Count == 1)
            {
                // UnsafeQueueUserWorkItem does not flow the execution context, which keeps the revocations out of this
                // caller's trace.
                ThreadPool.UnsafeQueueUserWorkItem(first => _ = RevokeWaitingAsync(first), id, preferLocal: false);
            }
        }
    }

    /// <summary>Removes a lease from the set of leases to revoke when the client is disposed.</summary>
    public void Forget(long id)
    {
        lock (_lock)
        {
            _ending.Remove(id);
        }
    }

    /// <summary>Whether a lock, leadership or queue item is held, or its release is not yet confirmed.</summary>
    public bool HoldsLocks()
    {
        Ending[] ending;
        lock (_lock)
        {
            ending = [.. _ending.Values];
        }

        return ending.Any(one => one.Lease is { ProtectsWork: true });
    }

    /// <summary>
    /// Cancels the client's calls. For the leases that must end when the client is disposed, it notifies their owners
    /// and then revokes those that protect no running work. The task never fails.
    /// </summary>
    /// <param name="limit">How long the caller will wait for this task before it closes the connections.</param>
    public Task CloseAsync(TimeSpan limit)
    {
        invoker.BeginClosing();
        KeyValuePair<long, Ending>[] ending;
        lock (_lock)
        {
            ending = [.. _ending];
        }

        // Each lease has an action that must complete before the lease is revoked. Start all these actions, and first
        // revoke the leases whose action has already completed. That way, a hanging grant or callback delays no other
        // lease.
        var left = ending.Select(one => (Id: one.Key, Ready: one.Value.Prepare()))
            .OrderBy(one => !one.Ready.IsCompleted);
        var options = new ParallelOptions { MaxDegreeOfParallelism = ClosingCallsMax };
        return ending.Length == 0 ? Task.CompletedTask : Parallel.ForEachAsync(left.ToList(), options, async (one, _) =>
        {
            BackgroundCalls.Begin();
            await one.Ready.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            await TryRevokeAsync(one.Id, limit).ConfigureAwait(false);
        });
    }

    /// <summary>
    /// Notifies a lease's holder that the client is being disposed. A holder that has not begun the release may still
    /// be working, so its lease is left to expire.
    /// </summary>
    private Task PrepareEndAsync(Lease lease)
    {
        if (lease is { ProtectsWork: true, IsDisposed: false })
        {
            _expiring[lease.Id] = true;
        }

        return Task.WhenAll((lease.OnClosing ?? Nothing)(), lease.AnnounceReleaseAsync());
    }

    /// <param name="ending">Null if the lease may outlive the client.</param>
    /// <exception cref="ObjectDisposedException">The client is being disposed.</exception>
    private void Assign(long id, Ending? ending)
    {
        lock (_lock)
        {
            RequireOpen();
            _ending.Remove(id);
            if (ending is not null)
            {
                _ending.Add(id, ending);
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
    /// Grants a lease. Cancellation only stops the caller from waiting: the grant request continues, and the lease is
    /// revoked once it completes. If the request itself were cancelled, the revocation could overtake it, and the lease
    /// would be left behind.
    /// </summary>
    /// <returns>The time to live that was granted.</returns>
    private async Task<TimeSpan> GrantAsync(
        long id, TimeSpan ttl, CallOptions? options, CancellationToken cancellationToken)
    {
        ArgumentOutOfRangeException.ThrowIfLessThanOrEqual(ttl, TimeSpan.Zero);
        cancellationToken.ThrowIfCancellationRequested();
        var sent = new TaskCompletionSource<Task>();
        Assign(id, new(sent.Task.Unwrap));
        var granting = SendGrantAsync(id, (long)Math.Ceiling(ttl.TotalSeconds), options);
        sent.SetResult(granting);
        try
        {
            var granted = await granting.MayBeAbandoned().WaitAsync(cancellationToken).ConfigureAwait(false);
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

    /// <summary>
    /// Sends a LeaseGrant request. If this method throws, either the lease was not created or it will be revoked.
    /// </summary>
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
                exists = true; // An earlier attempt created the lease, since random 63-bit ids do not collide.
            }

            if (method.IsHedged)
            {
                // Do not ask the cluster for the granted TTL, because a hedged grant is too urgent to wait for another
                // request. It is safe to assume the requested TTL, because a node grants at least that much.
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

    /// <param name="Prepare">The action that must complete before the client's disposal revokes the lease.</param>
    /// <param name="Lease">The lease, if the client renews it.</param>
    private sealed record Ending(Func<Task> Prepare, Lease? Lease = null);
}
