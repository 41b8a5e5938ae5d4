namespace Kvorum.Client;

/// <summary>
/// An item reserved from a <see cref="DistributedQueue{T}"/>. <see cref="CompleteAsync"/> removes it. It returns to the
/// queue if it is disposed without that, or if this process fails. The reservation has the guarantees of a lock.
/// </summary>
/// <remarks>
/// Disposing it without completing it counts as a failed attempt. The item returns at once after its first, after 2 s
/// after its second, and after twice as long each further time, up to 5 minutes. Other items pass it meanwhile.
/// </remarks>
public sealed class TakenItem<T> : HeldLock
{
    private const int DelaySecondsMax = 300;

    private readonly KvorumClient _client;
    private readonly QueuedItem _item;
    private readonly Bytes? _deadKey;
    private readonly CancellationToken _stopping;
    private volatile bool _isCompleted;
    private volatile bool _isDelayed;

    /// <param name="deadKey">Where the item goes if this attempt fails; null unless it is the last.</param>
    internal TakenItem(
        KvorumClient client, LockPlace place, QueuedItem item, T value, Bytes? deadKey, CancellationToken stopping)
        : base(client, place, isWatched: false)
    {
        _client = client;
        _item = item;
        _deadKey = deadKey;
        _stopping = stopping;
        Value = value;
    }

    public T Value { get; }

    /// <summary>
    /// The number of this attempt, from 1. It is not counted if its consumer crashes, loses its lease or is stopping.
    /// </summary>
    public long Attempt => _item.Attempt;

    /// <summary>After a failure the key is written again, and stays for the delay.</summary>
    private protected override Condition HeldCondition => Condition.ModRevision(Key, Token);

    private protected override bool HasLeftKey => _isDelayed;

    /// <summary>
    /// Removes the item from the queue, and runs the given steps in the same transaction. Their effects therefore
    /// happen once, however often the item was taken.
    /// </summary>
    /// <exception cref="KvorumLockLostException">
    /// The item returned to the queue, and another consumer may have it; nothing was changed.
    /// </exception>
    public async Task CompleteAsync(IReadOnlyList<Step>? steps = null, CancellationToken cancel = default)
    {
        var complete = new Transaction().Then(Step.Delete(_item.Key), Step.Delete(Key)).Then([.. steps ?? []]);
        await CommitAsync(complete, options: null, cancel).ConfigureAwait(false);
        _isCompleted = true;
    }

    private protected override async Task BeforeReleaseAsync()
    {
        if (_isCompleted || Lost.IsCancellationRequested || _stopping.IsCancellationRequested)
        {
            return;
        }

        try
        {
            var failure = new Transaction().If(IsHeld, Condition.ModRevision(_item.Key, _item.ModRevision))
                .Then(await FailureStepsAsync().ConfigureAwait(false));
            await _client.CommitAsync(failure).ConfigureAwait(false);
        }
        catch (Exception e) when (e is KvorumClientException or ObjectDisposedException)
        {
            // The item returns uncounted when the lease ends.
        }
    }

    /// <summary>
    /// Writing the item again raises its version, which is the attempt count, and keeps its place. The reservation
    /// moves to a lease that ends with the delay, so consumers of every release wait for it.
    /// </summary>
    private async Task<Step[]> FailureStepsAsync()
    {
        if (_deadKey is { } dead)
        {
            return [Step.Delete(_item.Key), Step.Delete(Key), Step.Put(dead, _item.Value)];
        }

        var count = Step.Put(_item.Key, _item.Value, _item.LeaseId);
        if (Attempt == 1)
        {
            return [count, Step.Delete(Key)];
        }

        _isDelayed = true;
        var delay = TimeSpan.FromSeconds(Math.Min(Math.Pow(2, Attempt - 1), DelaySecondsMax));
        return [count, Step.Put(Key, default, await _client.GrantFixedLeaseAsync(delay).ConfigureAwait(false))];
    }
}
