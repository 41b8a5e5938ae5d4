using System.Security.Cryptography;

namespace Kvorum.Client;

/// <content>The shared lease, and the fence against late transactions.</content>
internal sealed partial class LockSession
{
    /// <summary>Part of every key. It changes when a lease is lost, whose keys may remain for a while.</summary>
    private string _owner = NewOwner();

    private Lease? _lease;

    /// <summary>Revokes the lease after a time to live without holders or waiters.</summary>
    private ITimer? _idle;

    /// <summary>
    /// Every transaction requires that the session's own key is unchanged. Rewriting that key after an unknown outcome
    /// stops the late transaction, which could otherwise delete a reused key, or put one that nobody deletes.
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

                (lease, key) = (_lease, $"{KeyPrefix}session/{_owner}");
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
    /// While puts are refused, as under the NOSPACE alarm, there is no fence, but releases must still happen. A delete
    /// that names its key's revision does no harm when it is late.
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
        var lease = await _client.GrantLeaseAsync(_ttl, new LeaseOptions { EndsWithClient = true })
            .ConfigureAwait(false);
        lock (_gate)
        {
            _lease = lease;
            _idle = TimeProvider.System.CreateTimer(
                _ => RevokeIfIdle(lease), state: null, Timeout.InfiniteTimeSpan, Timeout.InfiniteTimeSpan);
        }

        lease.Lost.Register(() => Lose(lease));
        return lease;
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
        (_lease, _fence, _idle) = (null, null, null);
        Detach(() => lease.DisposeAsync().AsTask());
    }
}
