namespace Kvorum.Client;

/// <summary>
/// A distributed lock that waiters acquire in order of arrival. Thread-safe and not reentrant: each
/// <see cref="AcquireAsync"/> is a separate contender, even within one process.
/// </summary>
/// <remarks>
/// <para>At every revision the lock has at most one holder, even if nodes or processes fail, pause or are disconnected.
/// The cluster refuses guarded writes (<see cref="HeldLock.CommitAsync"/>) from former holders, and fencing tokens only
/// increase. A failed holder loses the lock after its time to live.</para>
/// <para>A paused holder may not learn in time that it has lost the lock. See <see cref="HeldLock"/> for how to guard
/// against that.</para>
/// <para><c>etcdctl lock</c> and etcd's Lock service share the same queue. They treat every key under <c>NAME/</c> as a
/// contender, so if you use them, store nothing else there and do not nest names such as <c>a</c> and
/// <c>a/b</c>.</para>
/// </remarks>
/// <example>
/// <code>
/// await using var held = await new DistributedLock(client, "reports").AcquireAsync(cancellationToken);
/// await held.PutAsync("last-report", "2026-03-01"); // Refused if the lock was lost.
/// </code>
/// </example>
public sealed class DistributedLock
{
    private readonly KvorumClient _client;
    private readonly LockQueue _queue;

    /// <param name="name">
    /// The lock's name. The holder and each waiter have a key under <c>NAME/</c>, whose value identifies their account,
    /// host and process.
    /// </param>
    /// <param name="ttl">
    /// How long the lock stays held after its holder crashes or is disconnected. A holder keeps the lock through a
    /// pause or disconnection of up to about two thirds of this time. It is rounded up to whole seconds, and defaults
    /// to <see cref="DefaultTtl"/>.
    /// </param>
    public DistributedLock(KvorumClient client, string name, TimeSpan? ttl = null)
    {
        ArgumentNullException.ThrowIfNull(client);
        ArgumentException.ThrowIfNullOrEmpty(name);
        ArgumentOutOfRangeException.ThrowIfLessThanOrEqual(ttl ?? DefaultTtl, TimeSpan.Zero, nameof(ttl));
        _client = client;
        _queue = new LockQueue(client, name, ttl ?? DefaultTtl, holdersMax: 1);
    }

    /// <summary>
    /// The default TTL of the lock's lease: 10 s. That is long enough to survive a leader election, or a process
    /// pause of up to about 6 s.
    /// </summary>
    public static TimeSpan DefaultTtl { get; } = TimeSpan.FromSeconds(10);

    internal Action<KeyValue> OnWaiting
    {
        init => _queue.OnWaiting = value;
    }

    /// <summary>
    /// Acquires the lock, waiting without a time limit. Cancelling the call removes the caller from the queue of
    /// waiters. A waiter that is paused or disconnected for longer than the TTL loses its place and rejoins the queue.
    /// The wait continues through a cluster outage.
    /// </summary>
    public async Task<HeldLock> AcquireAsync(CancellationToken cancellationToken = default) =>
        // An infinite wait never returns null.
        (await TryAcquireAsync(Timeout.InfiniteTimeSpan, cancellationToken).ConfigureAwait(false))!;

    /// <summary>
    /// Tries to acquire the lock within <paramref name="wait"/>. With a wait of zero, acquires the lock only if it is
    /// free.
    /// </summary>
    /// <returns>The held lock, or null on timeout.</returns>
    /// <remarks>
    /// The time limit applies even during a cluster outage, but a short wait can overrun: the first request is allowed
    /// at least 1.6 s, and each later one a second. The last check of a lock that is known to be held gets 250 ms. With
    /// a wait of zero, each request is limited by the client's timeout instead.
    /// </remarks>
    /// <exception cref="KvorumUnavailableException">
    /// The time ran out while the cluster was unavailable. The lock is not held.
    /// </exception>
    public async Task<HeldLock?> TryAcquireAsync(TimeSpan wait, CancellationToken cancellationToken = default) =>
        await _queue.AcquireAsync(value: null, wait, cancellationToken).ConfigureAwait(false) is { } ownerKey
            ? new HeldLock(_client, ownerKey)
            : null;
}
