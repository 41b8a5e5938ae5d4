namespace Kvorum.Client;

/// <summary>An item that left its queue after <see cref="DistributedQueue{T}.AttemptsMax"/> failed attempts.</summary>
public sealed class DeadLetter<T>
{
    internal DeadLetter(KeyValue stored, T value)
    {
        Stored = stored;
        Value = value;
    }

    /// <summary>Its key in the cluster, under <c>NAME/dead/</c>. Deleting the key discards the item.</summary>
    public Bytes Key => Stored.Key;

    public T Value { get; }

    internal KeyValue Stored { get; }
}
