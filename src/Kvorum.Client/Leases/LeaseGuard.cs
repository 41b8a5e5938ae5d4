using System.Collections.Concurrent;
using V3 = Kvorum.Protocol.Etcd;

namespace Kvorum.Client;

/// <summary>
/// Protects a client's leases against thread pool starvation, which would delay their timers and renewals. While the
/// client has leases, a dedicated thread reports each expired lease as lost. If renewals are late and the thread pool
/// has a backlog, a second dedicated thread renews the leases. Thread-safe.
/// </summary>
internal sealed class LeaseGuard(RetryingInvoker invoker, KvorumClientOptions options)
{
    /// <summary>
    /// The maximum number of leases that are renewed in one blocking call. Each renewal request takes at most 16 bytes,
    /// and each response less than 100.
    /// </summary>
    private const int BatchMax = BlockingCall.FrameBytesMax / 32;

    /// <summary>
    /// A lease's renewal counts as late once less than this fraction of the TTL is left. Renewals are normally sent
    /// when two thirds of the TTL are left.
    /// </summary>
    private const double LateShare = 0.6;

    private static readonly TimeSpan CheckInterval = TimeSpan.FromMilliseconds(100);
    private static readonly TimeSpan AttemptMax = TimeSpan.FromSeconds(5);

    private readonly ConcurrentDictionary<Lease, bool> _leases = new();
    private readonly Lock _lock = new();
    private bool _isWatching;

    /// <summary>
    /// The number of failed attempts. It offsets the endpoint index, so that each retry uses the next endpoint.
    /// </summary>
    private int _failures;

    public void Add(Lease lease)
    {
        lock (_lock)
        {
            _leases[lease] = true;
            if (!_isWatching)
            {
                Start("Kvorum lease guard", Watch);
                _isWatching = true;
            }
        }
    }

    public void Remove(Lease lease) => _leases.TryRemove(lease, out _);

    /// <summary>Starts a background thread that does not inherit the caller's trace context.</summary>
    private static Thread Start(string name, Action work)
    {
        var thread = new Thread(() => work()) { Name = name, IsBackground = true };
        thread.UnsafeStart();
        return thread;
    }

    private void Watch()
    {
        for (Thread? renewing = null; ;)
        {
            var pause = CheckInterval;
            List<Lease> late = [];
            foreach (var (lease, _) in _leases)
            {
                var left = lease.Left;
                pause = left < pause ? left : pause;
                if (left == TimeSpan.Zero)
                {
                    Lose(lease, "it was not renewed in time");
                }
                else if (left < lease.Ttl * LateShare)
                {
                    late.Add(lease);
                }
            }

            // Renew on a dedicated thread only if the thread pool has a backlog. Otherwise the delay is caused by the
            // cluster, and the ordinary renewals are already retrying.
            if (late.Count > 0 && ThreadPool.PendingWorkItemCount > 0 && renewing is not { IsAlive: true }
                && !invoker.Closing.IsCancellationRequested)
            {
                renewing = Start("Kvorum lease renewal", () => Renew(late));
            }

            Thread.Sleep(pause + TimeSpan.FromMilliseconds(1));
            lock (_lock)
            {
                if (_leases.IsEmpty)
                {
                    _isWatching = false;
                    return;
                }
            }
        }
    }

    /// <summary>
    /// Signals the loss of a lease on a new thread, so that the holder's callbacks delay no other lease.
    /// </summary>
    private void Lose(Lease lease, string reason)
    {
        if (_leases.TryRemove(lease, out _))
        {
            Start("Kvorum lease loss", () => lease.LoseOnThisThread(reason));
        }
    }

    private void Renew(List<Lease> late)
    {
        var endpoints = invoker.Pool.Known;
        var endpoint = endpoints[(int)((uint)(invoker.Pool.Preferred + _failures) % endpoints.Length)];
        if (endpoint.Url == KvorumClientOptions.InProcessUrl)
        {
            _failures++;
            return; // Skip an embedded node. It runs on the same starved thread pool, so it could not respond.
        }

        foreach (var batch in late.OrderBy(lease => lease.Left).Chunk(BatchMax))
        {
            var limit = TimeSpan.FromTicks(
                Math.Clamp(batch[0].Left.Ticks / 2, Failover.AttemptMin.Ticks, AttemptMax.Ticks));
            string? problem;
            try
            {
                problem = Renew(endpoint, batch, invoker.Login.CurrentFor(endpoint), limit)
                    || (invoker.Login.TryLogInBlocking(endpoint, limit, out var token)
                        && Renew(endpoint, batch, token, limit))
                    ? null
                    : "the request was refused";
            }
            catch (Exception e)
            {
                problem = e.Message; // No exception may escape this thread, not even from a TLS callback.
            }

            if (problem is not null)
            {
                _failures++;
                invoker.Logger.BusyRenewalFailed(endpoint.Name, problem.TrimEnd('.'));
                return;
            }
        }
    }

    /// <returns>Whether every lease got a response.</returns>
    private bool Renew(Endpoint endpoint, Lease[] batch, string? token, TimeSpan limit)
    {
        var asked = invoker.Time.GetTimestamp();
        var sent = invoker.History.Now;
        var requests = batch.Select(lease => new V3.LeaseKeepAliveRequest { ID = lease.Id }).ToArray();
        var responses = BlockingCall.Run(endpoint, options.Tls, EtcdMethods.LeaseKeepAlive, requests, token, limit);

        // Match by id, because etcd's grpc-proxy responds in any order.
        foreach (var (lease, response) in batch.Join(responses, one => one.Id, one => one.ID, ValueTuple.Create))
        {
            if (response.Header is { } header)
            {
                invoker.History.Observe(sent, header.ClusterId, header.Revision, hints: default, isLinearizable: false);
            }

            if (response.TTL > 0)
            {
                lease.TryRecordRenewal(asked, response.TTL); // A lease that stays late is tried again.
            }
            else
            {
                Lose(lease, "it expired or was revoked");
            }
        }

        return responses.Count == batch.Length;
    }
}
