namespace Kvorum.Client;

/// <summary>
/// Lets a number of programs in at a time, in the order in which they asked. Thread-safe; each <see
/// cref="AcquireAsync"/> is a holder of its own, also within one program.
/// </summary>
/// <remarks>
/// <para><b>Guaranteed</b>: at every revision of the store no more hold it than allowed, and guarded writes (<see
/// cref="HeldLock.CommitAsync"/>) of anybody else are refused. A holder that dies gives way after its time to live, one
/// that gives its place back at once.</para>
/// <para><b>Not guaranteed</b>: that a holder hears in time that it lost its place, if its machine stood still. And all
/// must mean the same number: who allows more lets more in.</para>
/// <para>A release wakes every waiter for one small read; a lock wakes one.</para>
/// </remarks>
public sealed class DistributedSemaphore
{
    private readonly KvorumClient _client;
    private readonly LockQueue _queue;

    /// <param name="name">Holders and waiters have keys below <c>NAME/</c>; a name that no lock has.</param>
    /// <param name="holdersMax">How many hold it at a time, from 1 on; the same for all that use it.</param>
    /// <param name="ttl">
    /// How long a holder that died keeps its place. A living one may be paused or cut off for about two thirds of
    /// it. Default <see cref="DistributedLock.DefaultTtl"/>; in whole seconds, rounded up.
    /// </param>
    public DistributedSemaphore(KvorumClient client, string name, int holdersMax, TimeSpan? ttl = null)
    {
        ArgumentNullException.ThrowIfNull(client);
        ArgumentException.ThrowIfNullOrEmpty(name);
        ArgumentOutOfRangeException.ThrowIfLessThan(holdersMax, 1);
        var lasts = ttl ?? DistributedLock.DefaultTtl;
        ArgumentOutOfRangeException.ThrowIfLessThanOrEqual(lasts, TimeSpan.Zero, nameof(ttl));
        _client = client;
        _queue = new LockQueue(client, name, lasts, holdersMax);
    }

    /// <summary>
    /// Waits until there is room, however long that takes. Whoever gives up leaves the queue first. A waiter that was
    /// paused, or cut off from the cluster, for longer than the time to live queues up anew.
    /// </summary>
    /// <exception cref="KvorumUnavailableException">The cluster could not be reached; no place is held.</exception>
    public async Task<HeldLock> AcquireAsync(CancellationToken cancel = default) =>
        (await TryAcquireAsync(Timeout.InfiniteTimeSpan, cancel).ConfigureAwait(false))!; // Null needs an end.

    /// <summary>Waits for room, but not longer than told; zero takes a place only if there is one.</summary>
    /// <returns>Null when all places were taken all the time.</returns>
    /// <exception cref="KvorumUnavailableException">The cluster could not be reached; no place is held.</exception>
    public async Task<HeldLock?> TryAcquireAsync(TimeSpan wait, CancellationToken cancel = default) =>
        await _queue.AcquireAsync(default, wait, cancel).ConfigureAwait(false) is { } place
            ? new HeldLock(_client, place)
            : null;
}
