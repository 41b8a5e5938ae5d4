using Medallion.Threading;

namespace Kvorum.Client;

/// <summary>A semaphore with at most <see cref="MaxCount"/> holders at a time. Thread-safe.</summary>
/// <remarks>See <see cref="KvorumDistributedSynchronizationProvider"/> for ordering and failures.</remarks>
public sealed class KvorumDistributedSemaphore : IDistributedSemaphore
{
    private readonly Admission _admission;

    /// <inheritdoc cref="KvorumDistributedSynchronizationProvider.CreateSemaphore"/>
    public KvorumDistributedSemaphore(
        string name, int maxCount, KvorumClient client,
        Action<KvorumDistributedSynchronizationOptionsBuilder>? options = null)
        : this(name, maxCount, KvorumDistributedSynchronizationOptionsBuilder.SessionOf(client, options))
    {
    }

    internal KvorumDistributedSemaphore(string name, int maxCount, LockSession session)
    {
        ArgumentOutOfRangeException.ThrowIfLessThan(maxCount, 1);
        _admission = new Admission(session, "semaphore", name) { HoldersMax = maxCount };
    }

    /// <inheritdoc/>
    public string Name => _admission.Name;

    /// <inheritdoc/>
    public int MaxCount => _admission.HoldersMax;

    /// <inheritdoc cref="IDistributedSemaphore.TryAcquire"/>
    public KvorumDistributedLockHandle? TryAcquire(
        TimeSpan timeout = default, CancellationToken cancellationToken = default) =>
        _admission.TryAcquire(timeout, cancellationToken);

    /// <inheritdoc cref="IDistributedSemaphore.Acquire"/>
    public KvorumDistributedLockHandle Acquire(
        TimeSpan? timeout = null, CancellationToken cancellationToken = default) =>
        _admission.Acquire(timeout, cancellationToken);

    /// <inheritdoc cref="IDistributedSemaphore.TryAcquireAsync"/>
    public ValueTask<KvorumDistributedLockHandle?> TryAcquireAsync(
        TimeSpan timeout = default, CancellationToken cancellationToken = default) =>
        new(_admission.TryAcquireAsync(timeout, cancellationToken));

    /// <inheritdoc cref="IDistributedSemaphore.AcquireAsync"/>
    public ValueTask<KvorumDistributedLockHandle> AcquireAsync(
        TimeSpan? timeout = null, CancellationToken cancellationToken = default) =>
        new(_admission.AcquireAsync(timeout, cancellationToken));

    IDistributedSynchronizationHandle? IDistributedSemaphore.TryAcquire(
        TimeSpan timeout, CancellationToken cancellationToken) => TryAcquire(timeout, cancellationToken);

    IDistributedSynchronizationHandle IDistributedSemaphore.Acquire(
        TimeSpan? timeout, CancellationToken cancellationToken) => Acquire(timeout, cancellationToken);

    ValueTask<IDistributedSynchronizationHandle?> IDistributedSemaphore.TryAcquireAsync(
        TimeSpan timeout, CancellationToken cancellationToken) =>
        Admission.AsOptionalAsync(TryAcquireAsync(timeout, cancellationToken));

    ValueTask<IDistributedSynchronizationHandle> IDistributedSemaphore.AcquireAsync(
        TimeSpan? timeout, CancellationToken cancellationToken) =>
        Admission.AsRequiredAsync(AcquireAsync(timeout, cancellationToken));
}
