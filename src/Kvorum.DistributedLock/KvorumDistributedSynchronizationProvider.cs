using Medallion.Threading;

namespace Kvorum.Client;

/// <summary>Creates locks, semaphores and reader-writer locks on a Kvorum cluster. Thread-safe.</summary>
/// <remarks>
/// <para>
/// Callers that share a client acquire in the order in which they asked, and clients take turns. Nothing is reentrant.
/// Names are case-sensitive, and each of the three kinds has its own names.
/// </para>
/// <para>
/// While the cluster is unavailable, an acquisition retries until its timeout has passed and its last request has
/// failed, and then throws <see cref="KvorumUnavailableException"/>. A missing permission or a full store throws
/// <see cref="KvorumRefusedException"/> at once. In both cases nothing is held, and it is safe to retry.
/// A cancelled or timed-out caller first removes its key, which can take the client's timeout during an outage.
/// </para>
/// </remarks>
/// <param name="client">Must stay open while locks are held.</param>
/// <param name="options">Checked immediately.</param>
public sealed class KvorumDistributedSynchronizationProvider(
    KvorumClient client, Action<KvorumDistributedSynchronizationOptionsBuilder>? options = null)
    : IDistributedLockProvider, IDistributedSemaphoreProvider, IDistributedReaderWriterLockProvider
{
    private readonly LockSession _session = KvorumDistributedSynchronizationOptionsBuilder.SessionOf(client, options);

    /// <summary>Creates a lock, without contacting the cluster.</summary>
    /// <param name="name">Any text of at most 1,024 bytes in UTF-8.</param>
    public KvorumDistributedLock CreateLock(string name) => new(name, _session);

    /// <summary>Creates a semaphore, without contacting the cluster.</summary>
    /// <param name="name">Any text of at most 1,024 bytes in UTF-8.</param>
    /// <param name="maxCount">The number of holders, at least 1. All users of the name must agree on it.</param>
    public KvorumDistributedSemaphore CreateSemaphore(string name, int maxCount) => new(name, maxCount, _session);

    /// <summary>Creates a reader-writer lock, without contacting the cluster.</summary>
    /// <param name="name">Any text of at most 1,024 bytes in UTF-8.</param>
    public KvorumDistributedReaderWriterLock CreateReaderWriterLock(string name) => new(name, _session);

    IDistributedLock IDistributedLockProvider.CreateLock(string name) => CreateLock(name);

    IDistributedSemaphore IDistributedSemaphoreProvider.CreateSemaphore(string name, int maxCount) =>
        CreateSemaphore(name, maxCount);

    IDistributedReaderWriterLock IDistributedReaderWriterLockProvider.CreateReaderWriterLock(string name) =>
        CreateReaderWriterLock(name);
}
