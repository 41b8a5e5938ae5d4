using System.Security.Cryptography;

namespace Kvorum.Client;

/// <content>Manages the lease that the session's locks share, and the session's fence key. Transactions are conditional
/// on the fence key, so rewriting that key stops a delayed transaction from being applied.</content>
internal sealed partial class LockSession
{
    /// <summary>
    /// A random id that is part of every key of this session. It changes when the lease is lost, so that new keys
    /// cannot collide with old ones that have not expired yet.
    /// </summary>
    private string _owner = NewOwner();

    private Lease? _lease;

    /// <summary>Revokes the lease once there have been no holders or waiters for one TTL.</summary>
    private ITimer? _idle;

    /// <summary>
    /// The condition that every transaction includes: the session's fence key must be unchanged. When a transaction's
    /// outcome is unknown, the session rewrites the fence key, so that the transaction fails if it arrives late. A late
    /// transaction could otherwise delete a lock key that has been reused, or create a key that is never released.
    /// </summary>
    private Condition? _fence;

    private static string NewOwner() => RandomNumberGenerator.GetHexString(16, lowercase: true);

    private async ValueTask<(Lease Lease, Condition Fence)> PrepareAsync()
    {
        while (true)
        {
            Lease? lease;
            Bytes key;
            lock (_gate)
            {
                if (_lease is not null && _fence is not null)
                {
                    return (_lease, _fence);
                }

                lease = _lease;
                key = $"{KeyPrefix}session/{_owner}";
            }

            lease ??= await GrantAsync().ConfigureAwait(false);
            try
            {
                var revision = await _client.PutAsync(key, default, new PutOptions { LeaseId = lease.Id })
                    .ConfigureAwait(false);
                lock (_gate)
                {
                    _fence = lease == _lease ? Condition.ModRevision(key, revision) : null;
                }
            }
            catch (KvorumRefusedException e) when (e.Reason == "NotFound")
            {
                Lose(lease);
            }
            catch (KvorumRefusedException)
            {
                await ReleaseWithoutFenceAsync().ConfigureAwait(false);
                throw;
            }
        }
    }

    /// <summary>
    /// Deletes the keys of released locks without the usual condition on the session's fence key, which stops delayed
    /// transactions from being applied. This is needed when the fence key cannot be written because the cluster refuses
    /// puts, as under the NOSPACE alarm. Each delete is instead conditional on its key's create revision, so a delete
    /// that arrives late does no harm.
    /// </summary>
    private async Task ReleaseWithoutFenceAsync()
    {
        List<Ticket> released;
        lock (_gate)
        {
            released = [.. _queues.Values.SelectMany(queue => queue.Unreleased)];
        }

        foreach (var ticket in released)
        {
            var isOwn = Condition.CreateRevision(ticket.Key, ticket.Token);
            await _client.CommitAsync(new Transaction().If(isOwn).Then(Step.Delete(ticket.Key))).ConfigureAwait(false);
            lock (_gate)
            {
                ticket.IsReleased = true;
            }
        }
    }

    private async Task<Lease> GrantAsync()
    {
        var options = new LeaseOptions { EndsWithClient = true, ProtectsWork = true, IsHedged = true, IsIdle = IsIdle };
        var lease = await _client.GrantLeaseAsync(_ttl, options).ConfigureAwait(false);
        lock (_gate)
        {
            _lease = lease;
            _idle = TimeProvider.System.CreateTimer(
                _ => RevokeIfIdle(lease), state: null, Timeout.InfiniteTimeSpan, Timeout.InfiniteTimeSpan);
        }

        lease.Lost.Register(() => Lose(lease));
        return lease;
    }

    private bool IsIdle()
    {
        lock (_gate)
        {
            return !_queues.Values.Any(queue => queue.Holders().Any());
        }
    }

    private void RevokeIfIdle(Lease lease)
    {
        lock (_gate)
        {
            if (lease == _lease && _queues.Count == 0)
            {
                Drop(lease);
            }
        }
    }

    private void Lose(Lease lease)
    {
        lock (_gate)
        {
            if (lease != _lease)
            {
                return;
            }

            _owner = NewOwner();
            Ticket.SignalLoss(_queues.Values.SelectMany(queue => queue.Holders()));
            foreach (var queue in _queues.Values)
            {
                queue.Reset();
                Schedule(queue);
            }

            Drop(lease);
        }
    }

    private void Drop(Lease lease)
    {
        _idle?.Dispose();
        _lease = null;
        _fence = null;
        _idle = null;
        Detach(() => lease.DisposeAsync().AsTask());
    }
}
