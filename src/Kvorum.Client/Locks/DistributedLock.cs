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
/// await using var held = await new DistributedLock(client, "reports").AcquireAsync(cancel);
/// await held.PutAsync("last-report", "2026-03-01"); // Refused if the lock was lost.
/// </code>
/// </example>
public sealed class DistributedLock
{
    private readonly KvorumClient _client;
    private readonly LockQueue _queue;

    /// <param name="name">
    /// Holders and waiters have keys below <c>NAME/</c>, whose values name their account, host and process.
    /// </param>
    /// <param name="ttl">
    /// How long a failed holder keeps the lock. A live holder survives a pause or disconnection of about two thirds of
    /// this. Default <see cref="DefaultTtl"/>; rounded up to whole seconds.
    /// </param>
    public DistributedLock(KvorumClient client, string name, TimeSpan? ttl = null)
    {
        ArgumentNullException.ThrowIfNull(client);
        ArgumentException.ThrowIfNullOrEmpty(name);
        ArgumentOutOfRangeException.ThrowIfLessThanOrEqual(ttl ?? DefaultTtl, TimeSpan.Zero, nameof(ttl));
        _client = client;
        _queue = new LockQueue(client, name, ttl ?? DefaultTtl, holdersMax: 1);
    }

    /// <summary>10 s, which outlasts a leader election and a long process pause.</summary>
    public static TimeSpan DefaultTtl { get; } = TimeSpan.FromSeconds(10);

    internal Action<KeyValue> OnWaiting
    {
        init => _queue.OnWaiting = value;
    }

    /// <summary>
    /// Waits without a time limit and acquires the lock. Cancelling leaves the queue. A waiter that is paused or
    /// disconnected for longer than the time to live queues again. An outage does not end the wait.
    /// </summary>
    public async Task<HeldLock> AcquireAsync(CancellationToken cancel = default) =>
        // An infinite wait never returns null.
        (await TryAcquireAsync(Timeout.InfiniteTimeSpan, cancel).ConfigureAwait(false))!;

    /// <summary>
    /// Tries to acquire the lock within <paramref name="wait"/>. Zero acquires it only if it is free.
    /// </summary>
    /// <returns>The held lock, or null on timeout.</returns>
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
