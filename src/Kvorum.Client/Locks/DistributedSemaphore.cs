namespace Kvorum.Client;

/// <summary>
/// A distributed semaphore that waiters enter in order of arrival. Thread-safe; each <see cref="AcquireAsync"/> is a
/// separate contender, even within one process.
/// </summary>
/// <remarks>
/// <para>At every revision the number of holders is within the limit, and the cluster refuses guarded writes
/// (<see cref="HeldLock.CommitAsync"/>) from former holders. A failed holder loses its slot after its time to
/// live.</para>
/// <para>A paused holder may not learn in time that it has lost its slot. All participants must use the same limit,
/// because one with a higher limit admits itself beyond the others'.</para>
/// <para>A release wakes every waiter for one small read, whereas a lock's release wakes only one.</para>
/// </remarks>
public sealed class DistributedSemaphore
{
    private readonly KvorumClient _client;
    private readonly LockQueue _queue;

    /// <param name="name">Holders and waiters have keys under <c>NAME/</c>. No lock may use this name.</param>
    /// <param name="holdersMax">The maximum number of holders: at least 1, and equal for all participants.</param>
    /// <param name="ttl">
    /// How long a failed holder keeps its slot. A live holder survives a pause or disconnection of about two thirds of
    /// this. Default <see cref="DistributedLock.DefaultTtl"/>; rounded up to whole seconds.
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
    /// Waits without a time limit and acquires a slot. Cancelling leaves the queue. A waiter that is paused or
    /// disconnected for longer than the time to live queues again. An outage does not end the wait.
    /// </summary>
    public async Task<HeldLock> AcquireAsync(CancellationToken cancel = default) =>
        // An infinite wait never returns null.
        (await TryAcquireAsync(Timeout.InfiniteTimeSpan, cancel).ConfigureAwait(false))!;

    /// <summary>Tries to acquire a slot within <paramref name="wait"/>. Zero acquires one only if it is free.</summary>
    /// <returns>The held slot, or null on timeout.</returns>
    /// <remarks>
    /// The wait ends on time even during an outage, except that each request gets at least a second. With a zero wait,
    /// the client's timeout applies to each request.
    /// </remarks>
    /// <exception cref="KvorumUnavailableException">The time ran out in an outage; nothing is held.</exception>
    public async Task<HeldLock?> TryAcquireAsync(TimeSpan wait, CancellationToken cancel = default) =>
        await _queue.AcquireAsync(value: null, wait, cancel).ConfigureAwait(false) is { } ownerKey
            ? new HeldLock(_client, ownerKey)
            : null;
}
