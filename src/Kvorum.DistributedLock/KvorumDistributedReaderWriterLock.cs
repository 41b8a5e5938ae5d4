using Medallion.Threading;

namespace Kvorum.Client;

/// <summary>A lock for many readers or one writer. New readers queue behind a waiting writer. Thread-safe.</summary>
/// <remarks>See <see cref="KvorumDistributedSynchronizationProvider"/> for ordering and failures.</remarks>
public sealed class KvorumDistributedReaderWriterLock : IDistributedReaderWriterLock
{
    private readonly Admission _reading;
    private readonly Admission _writing;

    /// <inheritdoc cref="KvorumDistributedSynchronizationProvider.CreateReaderWriterLock"/>
    public KvorumDistributedReaderWriterLock(
        string name, KvorumClient client, Action<KvorumDistributedSynchronizationOptionsBuilder>? options = null)
        : this(name, KvorumDistributedSynchronizationOptionsBuilder.SessionOf(client, options))
    {
    }

    internal KvorumDistributedReaderWriterLock(string name, LockSession session)
    {
        _writing = new Admission(session, "reader-writer-lock", name);
        _reading = _writing with { IsReader = true };
    }

    /// <inheritdoc/>
    public string Name => _writing.Name;

    /// <inheritdoc cref="IDistributedReaderWriterLock.TryAcquireReadLock"/>
    public KvorumDistributedLockHandle? TryAcquireReadLock(
        TimeSpan timeout = default, CancellationToken cancellationToken = default) =>
        _reading.TryAcquire(timeout, cancellationToken);

    /// <inheritdoc cref="IDistributedReaderWriterLock.AcquireReadLock"/>
    public KvorumDistributedLockHandle AcquireReadLock(
        TimeSpan? timeout = null, CancellationToken cancellationToken = default) =>
        _reading.Acquire(timeout, cancellationToken);

    /// <inheritdoc cref="IDistributedReaderWriterLock.TryAcquireReadLockAsync"/>
    public ValueTask<KvorumDistributedLockHandle?> TryAcquireReadLockAsync(
        TimeSpan timeout = default, CancellationToken cancellationToken = default) =>
        new(_reading.TryAcquireAsync(timeout, cancellationToken));

    /// <inheritdoc cref="IDistributedReaderWriterLock.AcquireReadLockAsync"/>
    public ValueTask<KvorumDistributedLockHandle> AcquireReadLockAsync(
        TimeSpan? timeout = null, CancellationToken cancellationToken = default) =>
        new(_reading.AcquireAsync(timeout, cancellationToken));

    /// <inheritdoc cref="IDistributedReaderWriterLock.TryAcquireWriteLock"/>
    public KvorumDistributedLockHandle? TryAcquireWriteLock(
        TimeSpan timeout = default, CancellationToken cancellationToken = default) =>
        _writing.TryAcquire(timeout, cancellationToken);

    /// <inheritdoc cref="IDistributedReaderWriterLock.AcquireWriteLock"/>
    public KvorumDistributedLockHandle AcquireWriteLock(
        TimeSpan? timeout = null, CancellationToken cancellationToken = default) =>
        _writing.Acquire(timeout, cancellationToken);

    /// <inheritdoc cref="IDistributedReaderWriterLock.TryAcquireWriteLockAsync"/>
    public ValueTask<KvorumDistributedLockHandle?> TryAcquireWriteLockAsync(
        TimeSpan timeout = default, CancellationToken cancellationToken = default) =>
        new(_writing.TryAcquireAsync(timeout, cancellationToken));

    /// <inheritdoc cref="IDistributedReaderWriterLock.AcquireWriteLockAsync"/>
    public ValueTask<KvorumDistributedLockHandle> AcquireWriteLockAsync(
        TimeSpan? timeout = null, CancellationToken cancellationToken = default) =>
        new(_writing.AcquireAsync(timeout, cancellationToken));

    IDistributedSynchronizationHandle? IDistributedReaderWriterLock.TryAcquireReadLock(
        TimeSpan timeout, CancellationToken cancellationToken) => TryAcquireReadLock(timeout, cancellationToken);

    IDistributedSynchronizationHandle IDistributedReaderWriterLock.AcquireReadLock(
        TimeSpan? timeout, CancellationToken cancellationToken) => AcquireReadLock(timeout, cancellationToken);

    ValueTask<IDistributedSynchronizationHandle?> IDistributedReaderWriterLock.TryAcquireReadLockAsync(
        TimeSpan timeout, CancellationToken cancellationToken) =>
        Admission.AsOptionalAsync(TryAcquireReadLockAsync(timeout, cancellationToken));

    ValueTask<IDistributedSynchronizationHandle> IDistributedReaderWriterLock.AcquireReadLockAsync(
        TimeSpan? timeout, CancellationToken cancellationToken) =>
        Admission.AsRequiredAsync(AcquireReadLockAsync(timeout, cancellationToken));

    IDistributedSynchronizationHandle? IDistributedReaderWriterLock.TryAcquireWriteLock(
        TimeSpan timeout, CancellationToken cancellationToken) => TryAcquireWriteLock(timeout, cancellationToken);

    IDistributedSynchronizationHandle IDistributedReaderWriterLock.AcquireWriteLock(
        TimeSpan? timeout, CancellationToken cancellationToken) => AcquireWriteLock(timeout, cancellationToken);

    ValueTask<IDistributedSynchronizationHandle?> IDistributedReaderWriterLock.TryAcquireWriteLockAsync(
        TimeSpan timeout, CancellationToken cancellationToken) =>
        Admission.AsOptionalAsync(TryAcquireWriteLockAsync(timeout, cancellationToken));

    ValueTask<IDistributedSynchronizationHandle> IDistributedReaderWriterLock.AcquireWriteLockAsync(
        TimeSpan? timeout, CancellationToken cancellationToken) =>
        Admission.AsRequiredAsync(AcquireWriteLockAsync(timeout, cancellationToken));
}
