namespace Kvorum.Client;

/// <summary>
/// An item that this consumer has reserved from a <see cref="DistributedQueue{T}"/>. <see cref="CompleteAsync"/>
/// removes the item from the queue. The item returns to the queue if it is disposed without being completed, or if this
/// process fails. The reservation gives the same guarantees as a lock.
/// </summary>
/// <remarks>
/// Disposing the item without completing it counts as a failed attempt. After the first failure, the item returns to
/// its position at once. After each further failure, it goes behind the waiting items and is delayed: by 2 s at first,
/// then twice as long each time, up to 5 minutes.
/// </remarks>
public sealed class TakenItem<T> : HeldLock
{
    private readonly KvorumClient _client;
    private readonly QueueWriter _writer;
    private readonly Reservation _own;
    private readonly int? _attemptsMax;
    private readonly Func<bool> _isStopping;
    private readonly Lazy<Task> _refund;
    private volatile bool _isCompleting;
    private volatile bool _isCompleted;
    private volatile bool _isReleased;

    internal TakenItem(
        KvorumClient client, QueueWriter writer, Reservation own, T value, int? attemptsMax, Func<bool> isStopping)
        : base(client, own.OwnerKey, isWatched: false)
    {
        _client = client;
        _writer = writer;
        _own = own;
        _attemptsMax = attemptsMax;
        _isStopping = isStopping;
        Value = value;
        _refund = new(RefundAsync);
        own.OwnerKey.Lease.Protect(() => _refund.Value);
    }

    public T Value { get; }

    /// <summary>
    /// The number of this attempt, starting at 1. An attempt is counted even if its consumer crashes, but not if it is
    /// interrupted by a graceful shutdown.
    /// </summary>
    public long Attempt => _own.Attempt;

    /// <summary>Whether the consumer has disposed the item, or has tried to complete it.</summary>
    internal bool IsSettled => _isCompleting || _isReleased;

    /// <summary>
    /// The condition that this consumer still holds the item. It compares the key's mod revision rather than its create
    /// revision, because the next consumer of an <see cref="ItemState.Held"/> item may overwrite the same key, which
    /// leaves the create revision unchanged.
    /// </summary>
    private protected override Condition HeldCondition => Condition.ModRevision(Key, Token);

    private protected override bool HasLeftKey => _isReleased && !_own.IsMarked;

    /// <summary>
    /// Removes the item from the queue, and runs the given steps in the same transaction. The steps therefore take
    /// effect only once, even if the item was taken several times.
    /// </summary>
    /// <exception cref="KvorumLockLostException">
    /// The item returned to the queue, and another consumer may have it; nothing was changed.
    /// </exception>
    public async Task CompleteAsync(IReadOnlyList<Step>? steps = null, CancellationToken cancel = default)
    {
        _isCompleting = true;

        // Always delete the item's marker key (under taken/). A consumer of an older release does not recognize the
        // Held state, so it may have reserved the same item by writing that key. Deleting the key makes that consumer's
        // CompleteAsync fail.
        var complete = new Transaction().Then(Step.Delete(_own.Item.Key), Step.Delete(_own.Marker))
            .Then([.. steps ?? []]);
        await CommitAsync(complete, options: null, cancel).ConfigureAwait(false);
        _isCompleted = true;
    }

    private protected override async Task BeforeReleaseAsync()
    {
        _isReleased = true;
        await EndAttemptAsync().ConfigureAwait(false);
        if (_client.IsClosing)
        {
            // Wait for RefundAsync, which records that this attempt does not count. Its write needs the lease, and the
            // closing client is about to revoke that lease.
            await _refund.Value.ConfigureAwait(false);
        }
    }

    /// <summary>
    /// If the application is shutting down gracefully and the item was not completed, records that this attempt does
    /// not count towards the item's number of attempts.
    /// </summary>
    private async Task RefundAsync()
    {
        BackgroundCalls.Begin();
        if (_isCompleted || !_isStopping() || _own.OwnerKey.Lease.IsReplaced)
        {
            return;
        }

        try
        {
            await _writer.RefundAsync(_own).ConfigureAwait(false);
        }
        catch (Exception e) when (e is KvorumClientException or ObjectDisposedException)
        {
            _client.Logger.FailureNotRecorded(Attempt, _own.Item.Key.ToString(), e.Message);
        }
    }

    private async Task EndAttemptAsync()
    {
        if (_isCompleted || Lost.IsCancellationRequested)
        {
            return;
        }

        await AnnounceReleaseAsync().ConfigureAwait(false);
        try
        {
            if (_isStopping())
            {
                await _writer.ReturnAsync(_own.Guard(), _own.Item, Attempt - 1).ConfigureAwait(false);
            }
            else if (Attempt > 1 || _attemptsMax == 1 || !_own.IsMarked)
            {
                await _writer.FailAsync(_own.Guard, _own.Item, Attempt, _attemptsMax).ConfigureAwait(false);
            }
            else
            {
                await _client.CommitAsync(_own.Guard().Then(Step.Delete(_own.Marker))).ConfigureAwait(false);
            }
        }
        catch (Exception e) when (e is KvorumClientException or ObjectDisposedException)
        {
            _client.Logger.FailureNotRecorded(Attempt, _own.Item.Key.ToString(), e.Message);
        }
    }
}
