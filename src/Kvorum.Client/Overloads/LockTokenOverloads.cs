namespace Kvorum.Client;

/// <summary>
/// Overloads for locks and elections that take the cancellation token positionally, or as <c>cancellationToken</c>.
/// </summary>
/// <remarks>
/// The original methods name the token <c>cancel</c>, and some have optional parameters before it. These overloads use
/// an <c>in</c> parameter, so that overload resolution still prefers any other method that matches.
/// </remarks>
public static class LockTokenOverloads
{
    /// <inheritdoc cref="DistributedLock.AcquireAsync"/>
    public static Task<HeldLock> AcquireAsync(this DistributedLock shared, in CancellationToken cancellationToken) =>
        shared.AcquireAsync(cancel: cancellationToken);

    /// <inheritdoc cref="DistributedLock.TryAcquireAsync"/>
    public static Task<HeldLock?> TryAcquireAsync(
        this DistributedLock shared, TimeSpan wait, in CancellationToken cancellationToken) =>
        shared.TryAcquireAsync(wait, cancel: cancellationToken);

    /// <inheritdoc cref="DistributedSemaphore.AcquireAsync"/>
    public static Task<HeldLock> AcquireAsync(
        this DistributedSemaphore semaphore, in CancellationToken cancellationToken) =>
        semaphore.AcquireAsync(cancel: cancellationToken);

    /// <inheritdoc cref="DistributedSemaphore.TryAcquireAsync"/>
    public static Task<HeldLock?> TryAcquireAsync(
        this DistributedSemaphore semaphore, TimeSpan wait, in CancellationToken cancellationToken) =>
        semaphore.TryAcquireAsync(wait, cancel: cancellationToken);

    /// <inheritdoc cref="HeldLock.CommitAsync"/>
    public static Task<TransactionResult> CommitAsync(
        this HeldLock held, Transaction transaction, in CancellationToken cancellationToken) =>
        held.CommitAsync(transaction, cancel: cancellationToken);

    /// <inheritdoc cref="HeldLock.CommitAsync"/>
    public static Task<TransactionResult> CommitAsync(
        this HeldLock held, Transaction transaction, CallOptions? options, in CancellationToken cancellationToken) =>
        held.CommitAsync(transaction, options, cancel: cancellationToken);

    /// <inheritdoc cref="HeldLock.DeleteAsync"/>
    public static Task<bool> DeleteAsync(this HeldLock held, Bytes key, in CancellationToken cancellationToken) =>
        held.DeleteAsync(key, cancel: cancellationToken);

    /// <inheritdoc cref="HeldLock.DeleteAsync"/>
    public static Task<bool> DeleteAsync(
        this HeldLock held, Bytes key, CallOptions? options, in CancellationToken cancellationToken) =>
        held.DeleteAsync(key, options, cancel: cancellationToken);

    /// <inheritdoc cref="HeldLock.PutAsync"/>
    public static Task<long> PutAsync(
        this HeldLock held, Bytes key, Bytes value, in CancellationToken cancellationToken) =>
        held.PutAsync(key, value, cancel: cancellationToken);

    /// <inheritdoc cref="HeldLock.PutAsync"/>
    public static Task<long> PutAsync(
        this HeldLock held, Bytes key, Bytes value, CallOptions? options, in CancellationToken cancellationToken) =>
        held.PutAsync(key, value, options, cancel: cancellationToken);

    /// <inheritdoc cref="LeaderElection.CampaignAsync"/>
    public static Task<Leadership> CampaignAsync(
        this LeaderElection election, Bytes value, in CancellationToken cancellationToken) =>
        election.CampaignAsync(value, cancel: cancellationToken);

    /// <inheritdoc cref="LeaderElection.LeaderAsync"/>
    public static Task<KeyValue?> LeaderAsync(this LeaderElection election, in CancellationToken cancellationToken) =>
        election.LeaderAsync(cancel: cancellationToken);

    /// <inheritdoc cref="LeaderElection.LeaderAsync"/>
    public static Task<KeyValue?> LeaderAsync(
        this LeaderElection election, CallOptions? options, in CancellationToken cancellationToken) =>
        election.LeaderAsync(options, cancel: cancellationToken);

    /// <inheritdoc cref="LeaderElection.ObserveAsync"/>
    public static IAsyncEnumerable<KeyValue?> ObserveAsync(
        this LeaderElection election, in CancellationToken cancellationToken) =>
        election.ObserveAsync(cancel: cancellationToken);

    /// <inheritdoc cref="Leadership.ProclaimAsync"/>
    public static Task ProclaimAsync(this Leadership leadership, Bytes value, in CancellationToken cancellationToken) =>
        leadership.ProclaimAsync(value, cancel: cancellationToken);

    /// <inheritdoc cref="Leadership.ProclaimAsync"/>
    public static Task ProclaimAsync(
        this Leadership leadership, Bytes value, CallOptions? options, in CancellationToken cancellationToken) =>
        leadership.ProclaimAsync(value, options, cancel: cancellationToken);
}
