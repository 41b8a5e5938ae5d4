using Medallion.Threading;

namespace Kvorum.Client;

/// <summary>A lock with one holder at a time. Thread-safe.</summary>
/// <remarks>See <see cref="KvorumDistributedSynchronizationProvider"/> for ordering and failures.</remarks>
public sealed class KvorumDistributedLock : IDistributedLock
{
    private readonly Admission _admission;

    /// <inheritdoc cref="KvorumDistributedSynchronizationProvider.CreateLock"/>
    public KvorumDistributedLock(
        string name, KvorumClient client, Action<KvorumDistributedSynchronizationOptionsBuilder>? options = null)
        : this(name, KvorumDistributedSynchronizationOptionsBuilder.SessionOf(client, options))
    {
    }

    internal KvorumDistributedLock(string name, LockSession session) =>
        _admission = new Admission(session, "lock", name);

    /// <inheritdoc/>
    public string Name => _admission.Name;

    /// <inheritdoc cref="IDistributedLock.TryAcquire"/>
    public KvorumDistributedLockHandle? TryAcquire(
        TimeSpan timeout = default, CancellationToken cancellationToken = default) =>
        _admission.TryAcquire(timeout, cancellationToken);

    /// <inheritdoc cref="IDistributedLock.Acquire"/>
    public KvorumDistributedLockHandle Acquire(
        TimeSpan? timeout = null, CancellationToken cancellationToken = default) =>
        _admission.Acquire(timeout, cancellationToken);

    /// <inheritdoc cref="IDistributedLock.TryAcquireAsync"/>
    public ValueTask<KvorumDistributedLockHandle?> TryAcquireAsync(
        TimeSpan timeout = default, CancellationToken cancellationToken = default) =>
        new(_admission.TryAcquireAsync(timeout, cancellationToken));

    /// <inheritdoc cref="IDistributedLock.AcquireAsync"/>
    public ValueTask<KvorumDistributedLockHandle> AcquireAsync(
        TimeSpan? timeout = null, CancellationToken cancellationToken = default) =>
        new(_admission.AcquireAsync(timeout, cancellationToken));

    IDistributedSynchronizationHandle? IDistributedLock.TryAcquire(
        TimeSpan timeout, CancellationToken cancellationToken) => TryAcquire(timeout, cancellationToken);

    IDistributedSynchronizationHandle IDistributedLock.Acquire(
        TimeSpan? timeout, CancellationToken cancellationToken) => Acquire(timeout, cancellationToken);

    ValueTask<IDistributedSynchronizationHandle?> IDistributedLock.TryAcquireAsync(
        TimeSpan timeout, CancellationToken cancellationToken) =>
        Admission.AsOptionalAsync(TryAcquireAsync(timeout, cancellationToken));

    ValueTask<IDistributedSynchronizationHandle> IDistributedLock.AcquireAsync(
        TimeSpan? timeout, CancellationToken cancellationToken) =>
        Admission.AsRequiredAsync(AcquireAsync(timeout, cancellationToken));
}
