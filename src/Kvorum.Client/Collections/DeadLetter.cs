namespace Kvorum.Client;

/// <summary>An item that left its queue after <see cref="DistributedQueue{T}.AttemptsMax"/> failed attempts.</summary>
public sealed class DeadLetter<T>
{
    private readonly T? _value;
    private readonly KvorumUnreadableValueException? _failure;

    internal DeadLetter(KeyValue stored, Func<T> decode)
    {
        Stored = stored;
        try
        {
            _value = decode();
        }
        catch (KvorumUnreadableValueException e)
        {
            _failure = e;
        }
    }

    /// <summary>The item's key in the cluster, under <c>NAME/dead/</c>. Deleting the key discards the item.</summary>
    public Bytes Key => Stored.Key;

    /// <exception cref="KvorumUnreadableValueException">
    /// The item cannot be deserialized. It can still be requeued.
    /// </exception>
    public T Value => _failure is null ? _value! : throw _failure; // _value is set unless decoding failed.

    /// <summary>
    /// The number of attempts to process the item; null if a consumer running release 0.4 moved it to the dead letters.
    /// </summary>
    public long? Attempts => QueueId.DeadAttemptsOf(Key.Span);

    internal KeyValue Stored { get; }
}
