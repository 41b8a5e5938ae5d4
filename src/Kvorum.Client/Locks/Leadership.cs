namespace Kvorum.Client;

/// <summary>
/// Leadership of an election, held until it is resigned or <see cref="HeldLock.Lost"/> fires. It has the guarantees of
/// a lock.
/// </summary>
public sealed class Leadership : HeldLock
{
    internal Leadership(KvorumClient client, LockOwnerKey ownerKey)
        : base(client, ownerKey)
    {
    }

    /// <summary>Changes the leader's published value.</summary>
    /// <exception cref="KvorumLockLostException">The leadership was lost; nothing was changed.</exception>
    public Task ProclaimAsync(
        Bytes value, CallOptions? options = null, CancellationToken cancellationToken = default) =>
        CommitAsync(new Transaction().Then(Step.Put(Key, value, LeaseId)), options, cancellationToken);

    /// <summary>Gives up the leadership, so that the next candidate is elected. Equivalent to disposing.</summary>
    public Task ResignAsync() => DisposeAsync().AsTask();
}
