namespace Kvorum.Client;

/// <summary>
/// A lock that one program at a time holds, in the order in which they asked. Thread-safe; each <see
/// cref="AcquireAsync"/> is a holder of its own, also within one program.
/// </summary>
/// <remarks>
/// <para><b>Guaranteed</b>: at every revision of the store at most one holds the lock, whatever nodes and programs die,
/// are paused or cut off; guarded writes (<see cref="HeldLock.CommitAsync"/>) of anybody else are refused. Tokens only
/// rise. A holder that dies gives way after its time to live, one that gives the lock back at once.</para>
/// <para><b>Not guaranteed</b>: that a holder hears in time that it lost the lock, if its machine stood still. See <see
/// cref="HeldLock"/> for what to do about it.</para>
/// <para>
/// Keys and queue are those of <c>etcdctl lock</c> and of etcd's Lock service, so all of them exclude each other. These
/// take every key below <c>NAME/</c> for a holder, though: where they are used, too, keep other keys out of there, and
/// do not call one lock <c>a</c> and another <c>a/b</c>.
/// </para>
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

    /// <param name="name">Holders and waiters have keys below <c>NAME/</c>.</param>
    /// <param name="ttl">
    /// How long a holder that died keeps the others out. A living one may be paused or cut off for about two thirds of
    /// it. Default <see cref="DefaultTtl"/>; in whole seconds, rounded up.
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
    /// 10 s: several times what the cluster needs to replace a dead leader, and what a long pause of a program takes.
    /// </summary>
    public static TimeSpan DefaultTtl { get; } = TimeSpan.FromSeconds(10);

    internal Action<KeyValue> OnWaiting
    {
        init => _queue.OnWaiting = value;
    }

    /// <summary>
    /// Waits until it is one's turn, however long that takes. Whoever gives up leaves the queue first. A waiter that
    /// was paused, or cut off from the cluster, for longer than the time to live queues up anew.
    /// </summary>
    /// <exception cref="KvorumUnavailableException">The cluster could not be reached; the lock is not held.</exception>
    public async Task<HeldLock> AcquireAsync(CancellationToken cancel = default) =>
        (await TryAcquireAsync(Timeout.InfiniteTimeSpan, cancel).ConfigureAwait(false))!; // Null needs an end.

    /// <summary>Waits for one's turn, but not longer than told; zero takes the lock only if it is free.</summary>
    /// <returns>Null when somebody else had it all the time.</returns>
    /// <exception cref="KvorumUnavailableException">The cluster could not be reached; the lock is not held.</exception>
    public async Task<HeldLock?> TryAcquireAsync(TimeSpan wait, CancellationToken cancel = default) =>
        await _queue.AcquireAsync(default, wait, cancel).ConfigureAwait(false) is { } place
            ? new HeldLock(_client, place)
            : null;
}
