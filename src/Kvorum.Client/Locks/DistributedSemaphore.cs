namespace Kvorum.Client;

/// <summary>
/// A distributed semaphore that waiters enter in order of arrival. Thread-safe; each <see cref="AcquireAsync"/> is a
/// separate contender, even within one process.
/// </summary>
/// <remarks>
/// <para>At every revision the number of holders is within the limit, and the cluster refuses guarded writes
/// (<see cref="HeldLock.CommitAsync"/>) from former holders. A holder that crashes loses its slot when its lease
/// expires.</para>
/// <para>A paused holder may not learn in time that it has lost its slot. All participants must use the same limit,
/// because a participant with a higher limit would acquire a slot even when the others' limit has been reached.</para>
/// <para>Releasing a slot wakes all waiters, and each then makes one small read. Releasing a lock, in contrast, wakes
/// only one waiter.</para>
/// </remarks>
public sealed class DistributedSemaphore
{
    private readonly KvorumClient _client;
    private readonly LockQueue _queue;

    /// <param name="name">Holders and waiters have keys under <c>NAME/</c>. No lock may use this name.</param>
    /// <param name="holdersMax">The maximum number of holders: at least 1, and equal for all participants.</param>
    /// <param name="ttl">
    /// How long a holder keeps its slot after it has crashed. A running holder keeps its slot through a pause or
    /// disconnection of up to about two thirds of this time. The default is <see cref="DistributedLock.DefaultTtl"/>.
    /// It is rounded up to whole seconds.
    /// </param>
    public DistributedSemaphore(KvorumClient client, string name, int holdersMax, TimeSpan? ttl = null)
    {
        ArgumentNullException.ThrowIfNull(client);
        ArgumentException.ThrowIfNullOrEmpty(name);
        ArgumentOutOfRangeException.ThrowIfLessThan(holdersMax, 1);
        var lasts = ttl ?? DistributedLock.DefaultTtl;
        ArgumentOutOfRangeException.ThrowIfLessThanOrEqual(lasts, TimeSpan.Zero, nameof(ttl));
        _client = client;
        _queue = new LockQueue(client, name, lasts, holdersMax) { Kind = "semaphore" };
    }

    /// <summary>
    /// Waits without a time limit and acquires a slot. Cancelling the call removes the caller from the queue of
    /// waiters. A waiter that is paused or disconnected for longer than the lease's time to live joins the queue again.
    /// A cluster outage does not end the wait.
    /// </summary>
    public async Task<HeldLock> AcquireAsync(CancellationToken cancellationToken = default) =>
        // An infinite wait never returns null.
        (await TryAcquireAsync(Timeout.InfiniteTimeSpan, cancellationToken).ConfigureAwait(false))!;

    /// <summary>
    /// Tries to acquire a slot within <paramref name="wait"/>. With a zero wait, it succeeds only if a slot is free
    /// right away.
    /// </summary>
    /// <returns>The held slot, or null on timeout.</returns>
    /// <remarks>
    /// The wait ends on time even during an outage, except that each request gets at least a second. With a zero wait,
    /// the client's timeout applies to each request.
    /// </remarks>
    /// <exception cref="KvorumUnavailableException">The time ran out in an outage; nothing is held.</exception>
    public async Task<HeldLock?> TryAcquireAsync(TimeSpan wait, CancellationToken cancellationToken = default) =>
        await _queue.AcquireAsync(value: null, wait, cancellationToken).ConfigureAwait(false) is { } ownerKey
            ? new HeldLock(_client, ownerKey)
            : null;
}
