namespace Kvorum.Client;

/// <summary>An item that left its queue after <see cref="DistributedQueue{T}.AttemptsMax"/> failed attempts.</summary>
public sealed class DeadLetter<T>
{
    private readonly T? _value;
    private readonly KvorumUnreadableValueException? _failure;

    internal DeadLetter(KeyValue stored, string? error, LetterErrors errors, Func<T> decode)
    {
        Stored = stored;
        Error = error;
        Errors = errors;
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

    /// <summary>
    /// Why the last attempt failed, in at most 1 KiB: usually the exception's type, and its message if
    /// <see cref="QueueWorkerOptions.StoresErrorMessages"/> is set. A worker with options stores it just after the
    /// letter. Null if none is stored, or the user may not read <c>NAME/errors/</c>.
    /// </summary>
    public string? Error { get; }

    internal KeyValue Stored { get; }

    /// <summary>The errors of the queue that the letter came from. Another queue may requeue it.</summary>
    internal LetterErrors Errors { get; }
}
