namespace Kvorum.Client;

/// <summary>
/// The cluster refused a write that was conditional on holding a lock, because the lock is no longer held. Nothing was
/// changed.
/// </summary>
public sealed class KvorumLockLostException(string message) : KvorumClientException(message)
{
    public override bool IsSafeToRetry => true;
}
