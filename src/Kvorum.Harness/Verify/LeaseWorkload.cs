using System.Globalization;
using Kvorum.Client;

namespace Kvorum.Harness.Verify;

/// <summary>
/// A workload that uses leases and locks throughout a test run, and checks their behaviour. The checks do not depend on
/// timing, so a slow machine cannot make them fail.
/// </summary>
internal sealed class LeaseWorkload(KvorumClient client, RunStatistics statistics, CancellationToken cancel)
{
    private static readonly TimeSpan ShortTtl = TimeSpan.FromSeconds(3);
    private static readonly TimeSpan LongTtl = TimeSpan.FromSeconds(30);
    private static readonly TimeSpan Pause = TimeSpan.FromMilliseconds(500);

    private HeldLock? _longLock;

    public Task[] Start() => [RepeatAsync(ExpireLeaseAsync), RepeatAsync(ContendAsync), RepeatAsync(ContendAsync)];

    /// <summary>
    /// Checks that the long-lived lock, which is held from one test round to the next, and its lease still exist.
    /// Losing the lock is an anomaly unless the cluster had an outage.
    /// </summary>
    /// <returns>True if the lock was still held; false if a new lock had to be acquired.</returns>
    public async Task<bool> KeepLongLockAsync(TimeSpan roundStart)
    {
        if (_longLock is { } held)
        {
            var result = await Eventually.GetAsync(
                "a lock check", () => client.CommitAsync(new Transaction().If(held.IsHeld), null, cancel), cancel);
            if (result.Succeeded && !held.Lost.IsCancellationRequested)
            {
                return true;
            }

            if (!statistics.HadOutageSince(roundStart - LongTtl))
            {
                throw new AnomalyException("lock", $"{held} was lost although the cluster was available.");
            }

            await held.DisposeAsync();
        }

        _longLock = await Eventually.GetAsync(
            "an uncontended lock",
            () => new DistributedLock(client, $"held/{Guid.NewGuid():N}", LongTtl)
                .TryAcquireAsync(TimeSpan.Zero, cancel),
            cancel);
        return false;
    }

    private async Task RepeatAsync(Func<Task> action)
    {
        while (true)
        {
            try
            {
                await action();
            }
            catch (KvorumClientException)
            {
                // Requests are expected to fail during faults. A separate check fails the run if these workloads make
                // no progress after the last fault.
            }

            await Task.Delay(Pause, cancel);
        }
    }

    /// <summary>
    /// Checks that a leased key exists for at least one TTL after its renewal was sent, and then disappears.
    /// </summary>
    private async Task ExpireLeaseAsync()
    {
        var validFrom = statistics.Elapsed;
        var id = await client.GrantFixedLeaseAsync(ShortTtl, null, cancel);
        var key = $"lease/{id:x}";
        await client.PutAsync(key, "leased", new PutOptions { LeaseId = id }, cancel);
        await Task.Delay(ShortTtl * 2 / 3, cancel);
        var sent = statistics.Elapsed;
        validFrom = await client.RenewLeaseAsync(id, null, cancel) is null ? validFrom : sent;
        await Eventually.GetAsync(
            $"{key} to expire", () => client.GetAsync(key, null, cancel), cancel, item => item is null);
        var lifetime = statistics.Elapsed - validFrom;
        if (lifetime < ShortTtl)
        {
            throw new AnomalyException(
                "lease", $"{key} expired after {lifetime.TotalSeconds:F2} s of its {ShortTtl.TotalSeconds} s TTL.");
        }

        statistics.Count(Coverage.LeaseExpiries);
    }

    /// <summary>
    /// Acquires a contended lock. Checks that fencing tokens increase, and that no other holder writes while it is
    /// held.
    /// </summary>
    private async Task ContendAsync()
    {
        await using var held = await new DistributedLock(client, "lock", ShortTtl).AcquireAsync(cancel);
        var before = await SwapAsync();
        await Task.Delay(Pause * 2, cancel);
        var between = await SwapAsync();
        if (before >= held.Token || between != held.Token)
        {
            throw new AnomalyException("lock", $"the holder of {held} read token {before} and then {between}.");
        }

        statistics.Count(Coverage.LockAcquisitions);

        async Task<long> SwapAsync()
        {
            var swap = new Transaction().Then(Step.Get("token"), Step.Put("token", $"{held.Token}"));
            var result = await held.CommitAsync(swap, null, cancel);
            return long.Parse(result.Steps[0].Item?.Text ?? "0", CultureInfo.InvariantCulture);
        }
    }
}
