namespace Kvorum.Client;

/// <summary>
/// An item that this consumer has reserved from a <see cref="DistributedQueue{T}"/>. <see cref="CompleteAsync"/>
/// removes the item from the queue. The item returns to the queue if it is disposed without being completed, or if this
/// process fails. The reservation gives the same guarantees as a lock.
/// </summary>
/// <remarks>
/// Disposing the item without completing it counts as a failed attempt. After the first failure, the item returns to
/// its position at once. After each further failure, it goes behind the waiting items and is delayed: by 2 s at first,
/// then twice as long each time, up to 5 minutes. <see cref="QueueWorkerOptions"/> can set other delays.
/// </remarks>
public sealed class TakenItem<T> : HeldLock
{
    /// <summary>Null for an item of <see cref="TakenItem.ForTest"/>.</summary>
    private readonly ItemAttempt? _attempt;

    private readonly Lazy<Task> _refund = new(Task.CompletedTask);
    private volatile bool _isCompleting;
    private volatile bool _isCompleted;
    private volatile bool _isReleased;

    internal TakenItem(KvorumClient client, ItemAttempt attempt, T value)
        : base(client, attempt.Own.OwnerKey, isWatched: false)
    {
        _attempt = attempt;
        Value = value;
        Attempt = attempt.Own.Attempt;
        _refund = new(() => _isCompleted ? Task.CompletedTask : attempt.RefundAsync());
        attempt.Own.OwnerKey.Lease.Protect(() => _refund.Value);
    }

    internal TakenItem(T value, long attempt, CancellationToken lost)
        : base(lost)
    {
        Value = value;
        Attempt = attempt;
    }

    public T Value { get; }

    /// <summary>
    /// The number of this attempt, starting at 1. An attempt is counted even if its consumer crashes, but not if it is
    /// interrupted by a graceful shutdown.
    /// </summary>
    public long Attempt { get; }

    /// <summary>Whether <see cref="CompleteAsync"/> has succeeded.</summary>
    public bool IsCompleted => _isCompleted;

    /// <summary>Whether a completion had an unknown outcome.</summary>
    internal bool MayBeCompleted { get; private set; }

    internal ItemAttempt Record => _attempt ?? throw NoCluster();

    /// <summary>Whether the consumer has disposed the item, or has tried to complete it.</summary>
    internal bool IsSettled => _isCompleting || _isReleased;

    /// <summary>
    /// The condition that this consumer still holds the item. It compares the key's mod revision rather than its create
    /// revision, because the next consumer of an <see cref="ItemState.Held"/> item may overwrite the same key, which
    /// leaves the create revision unchanged.
    /// </summary>
    private protected override Condition HeldCondition => Condition.ModRevision(Key, Token);

    private protected override bool HasLeftKey => _isReleased && _attempt is { Own.IsMarked: false };

    /// <summary>
    /// Removes the item from the queue, and runs the given steps in the same transaction. The steps therefore take
    /// effect only once, even if the item was taken several times.
    /// </summary>
    /// <exception cref="KvorumLockLostException">
    /// This consumer no longer holds the item, and this call changed nothing. The item may have returned to the queue,
    /// or an earlier call, such as one with an unknown outcome, may have completed it.
    /// </exception>
    public async Task CompleteAsync(IReadOnlyList<Step>? steps = null, CancellationToken cancellationToken = default)
    {
        _isCompleting = true;
        if (_attempt is null)
        {
            cancellationToken.ThrowIfCancellationRequested();
            if (_isCompleted || _isReleased || Lost.IsCancellationRequested)
            {
                throw LostException();
            }

            _isCompleted = true;
            return;
        }

        // Always delete the item's marker key (under taken/). A consumer of an older release does not recognize the
        // Held state, so it may have reserved the same item by writing that key. Deleting the key makes that consumer's
        // CompleteAsync fail.
        var complete = new Transaction().Then(Step.Delete(_attempt.Own.Item.Key), Step.Delete(_attempt.Own.Marker))
            .Then([.. steps ?? []]);
        try
        {
            await CommitAsync(complete, options: null, cancellationToken).ConfigureAwait(false);
            _isCompleted = true;
        }
        catch (KvorumOutcomeUnknownException)
        {
            MayBeCompleted = true;
            throw;
        }
    }

    private protected override async Task BeforeReleaseAsync()
    {
        _isReleased = true;
        if (_attempt is null)
        {
            return;
        }

        if (!_isCompleted && !Lost.IsCancellationRequested)
        {
            await AnnounceReleaseAsync().ConfigureAwait(false);
            await _attempt.EndAsync().ConfigureAwait(false);
        }

        if (Client.IsClosing)
        {
            // Wait for the refund, which records that this attempt does not count. Its write needs the lease, which
            // this disposal may be about to revoke.
            await _refund.Value.ConfigureAwait(false);
        }
    }
}

/// <summary>Creates items for unit tests of queue handlers.</summary>
public static class TakenItem
{
    /// <summary>
    /// Creates an item that needs no node. <see cref="TakenItem{T}.CompleteAsync"/> sets
    /// <see cref="TakenItem{T}.IsCompleted"/>, but runs no steps. The item's other writes throw
    /// <see cref="InvalidOperationException"/>.
    /// </summary>
    /// <param name="attempt">The number of the attempt, at least 1.</param>
    /// <param name="lost">
    /// The item's <see cref="HeldLock.Lost"/>. Once it fires, a completion throws
    /// <see cref="KvorumLockLostException"/>.
    /// </param>
    public static TakenItem<T> ForTest<T>(T value, long attempt = 1, CancellationToken lost = default)
    {
        ArgumentNullException.ThrowIfNull(value);
        ArgumentOutOfRangeException.ThrowIfLessThan(attempt, 1);
        return new TakenItem<T>(value, attempt, lost);
    }
}
