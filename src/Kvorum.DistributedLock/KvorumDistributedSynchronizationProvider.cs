using Medallion.Threading;

namespace Kvorum.Client;

/// <summary>Creates locks, semaphores and reader-writer locks on a Kvorum cluster. Thread-safe.</summary>
/// <remarks>
/// <para>
/// Callers that share a client acquire a lock in the order of their requests, and competing clients take turns. Nothing
/// is reentrant. Names are case-sensitive. Locks, semaphores and reader-writer locks have separate namespaces.
/// </para>
/// <para>
/// While the cluster is unavailable, an acquisition retries, and returns at most a second after its timeout or
/// cancellation. It times out as usual if the lock was known to be held, and otherwise throws
/// <see cref="KvorumUnavailableException"/>. A timeout of zero means one attempt, within the client's timeout. A
/// missing permission or a full store throws <see cref="KvorumRefusedException"/> at once. In every case nothing is
/// held, and it is safe to retry.
/// </para>
/// </remarks>
/// <param name="client">Must stay open while locks are held.</param>
/// <param name="options">Configures the options, which are validated immediately.</param>
public sealed class KvorumDistributedSynchronizationProvider(
    KvorumClient client, Action<KvorumDistributedSynchronizationOptionsBuilder>? options = null)
    : IDistributedLockProvider, IDistributedSemaphoreProvider, IDistributedReaderWriterLockProvider
{
    private readonly LockSession _session = KvorumDistributedSynchronizationOptionsBuilder.SessionOf(client, options);

    /// <summary>Creates a lock, without contacting the cluster.</summary>
    /// <param name="name">Any text.</param>
    public KvorumDistributedLock CreateLock(string name) => new(name, _session);

    /// <summary>Creates a semaphore, without contacting the cluster.</summary>
    /// <param name="name">Any text.</param>
    /// <param name="maxCount">The number of holders, at least 1. All users of the name must agree on it.</param>
    public KvorumDistributedSemaphore CreateSemaphore(string name, int maxCount) => new(name, maxCount, _session);

    /// <summary>Creates a reader-writer lock, without contacting the cluster.</summary>
    /// <param name="name">Any text.</param>
    public KvorumDistributedReaderWriterLock CreateReaderWriterLock(string name) => new(name, _session);

    IDistributedLock IDistributedLockProvider.CreateLock(string name) => CreateLock(name);

    IDistributedSemaphore IDistributedSemaphoreProvider.CreateSemaphore(string name, int maxCount) =>
        CreateSemaphore(name, maxCount);

    IDistributedReaderWriterLock IDistributedReaderWriterLockProvider.CreateReaderWriterLock(string name) =>
        CreateReaderWriterLock(name);
}
