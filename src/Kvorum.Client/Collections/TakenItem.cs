namespace Kvorum.Client;

/// <summary>
/// An item reserved from a <see cref="DistributedQueue{T}"/>. <see cref="CompleteAsync"/> removes it. It returns to the
/// queue if it is disposed without that, or if this process fails. The reservation has the guarantees of a lock.
/// </summary>
public sealed class TakenItem<T> : HeldLock
{
    private readonly Bytes _item;

    internal TakenItem(KvorumClient client, LockPlace place, Bytes item, T value)
        : base(client, place, isWatched: false)
    {
        _item = item;
        Value = value;
    }

    public T Value { get; }

    /// <summary>
    /// Removes the item from the queue, and runs the given steps in the same transaction. Their effects therefore
    /// happen once, however often the item was taken.
    /// </summary>
    /// <exception cref="KvorumLockLostException">
    /// The item returned to the queue, and another consumer may have it; nothing was changed.
    /// </exception>
    public Task CompleteAsync(IReadOnlyList<Step>? steps = null, CancellationToken cancel = default) =>
        CommitAsync(
            new Transaction().Then(Step.Delete(_item), Step.Delete(Key)).Then([.. steps ?? []]), options: null, cancel);
}
