using Medallion.Threading;

namespace Kvorum.Client;

/// <summary>A held lock, semaphore ticket, read lock or write lock. Dispose it to release. Thread-safe.</summary>
/// <remarks>As with other DistributedLock providers, a handle that is garbage-collected is released.</remarks>
public sealed class KvorumDistributedLockHandle : IDistributedSynchronizationHandle
{
    private readonly LockSession _session;
    private readonly Ticket _ticket;
    private int _isDisposed;

    internal KvorumDistributedLockHandle(LockSession session, Ticket ticket)
    {
        _session = session;
        _ticket = ticket;
    }

    ~KvorumDistributedLockHandle()
    {
        Ticket.SignalLoss([_ticket]);
        _ = _session.LeaveAsync(_ticket);
    }

    /// <summary>
    /// A fencing token that is higher than that of every earlier holder of this lock. Send it to the protected
    /// resource, which should reject any token lower than the highest it has seen. Semaphores and read locks have
    /// several valid tokens at once.
    /// </summary>
    public long FencingToken => _ticket.Token;

    /// <summary>A condition for your own transactions that is true exactly while this handle holds the lock.</summary>
    public Condition IsHeld => Condition.CreateRevision(_ticket.Key, _ticket.Token);

    /// <summary>
    /// Is cancelled when the lock is lost, but not when it is released. If the lease was not renewed in time, the token
    /// is cancelled before the cluster admits another holder, unless this process is paused. A busy thread pool does
    /// not delay that. If someone deletes the lock's key or revokes its lease, the token is cancelled only when a watch
    /// reports the deletion, by which time another holder may have the lock. The first access to this property starts
    /// that watch.
    /// </summary>
    /// <exception cref="ObjectDisposedException">The handle was released.</exception>
    public CancellationToken HandleLostToken
    {
        get
        {
            ObjectDisposedException.ThrowIf(Volatile.Read(ref _isDisposed) != 0, this);
            _session.Monitor(_ticket);
            return _ticket.Lost;
        }
    }

    /// <inheritdoc cref="DisposeAsync"/>
    public void Dispose()
    {
        GC.SuppressFinalize(this);
        ReleaseAsync().GetAwaiter().GetResult();
    }

    /// <summary>
    /// Releases the handle. If the cluster is unavailable, this returns after the client's timeout without an error,
    /// and the release is retried until it succeeds or the lease expires.
    /// </summary>
    public ValueTask DisposeAsync()
    {
        GC.SuppressFinalize(this);
        return new ValueTask(ReleaseAsync());
    }

    private Task ReleaseAsync()
    {
        Volatile.Write(ref _isDisposed, 1);
        return _session.LeaveAsync(_ticket);
    }
}
