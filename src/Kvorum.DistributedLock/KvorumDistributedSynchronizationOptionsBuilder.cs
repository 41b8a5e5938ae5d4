using System.Text;

namespace Kvorum.Client;

/// <summary>Options of locks, semaphores and reader-writer locks.</summary>
public sealed class KvorumDistributedSynchronizationOptionsBuilder
{
    private const int KeyPrefixBytesMax = 1024;

    private TimeSpan _expiry = DistributedLock.DefaultTtl;
    private string _keyPrefix = "distributed-lock/";

    private KvorumDistributedSynchronizationOptionsBuilder()
    {
    }

    /// <summary>
    /// How long a failed holder keeps its lock. The lease is renewed every third of this time, so a live holder
    /// survives a disconnection of about two thirds of it. Default 10 s.
    /// </summary>
    /// <param name="expiry">Above zero and at most one day; rounded up to whole seconds.</param>
    public KvorumDistributedSynchronizationOptionsBuilder Expiry(TimeSpan expiry)
    {
        _expiry = expiry > TimeSpan.Zero && expiry <= TimeSpan.FromDays(1)
            ? expiry
            : throw new ArgumentOutOfRangeException(
                nameof(expiry), $"Expiry: expected more than zero and at most one day, found {expiry}.");
        return this;
    }

    /// <summary>
    /// Where the keys are stored; the user needs permission to read and write there. Locks with different prefixes
    /// do not exclude each other. Default <c>distributed-lock/</c>.
    /// </summary>
    /// <param name="keyPrefix">1 to 1,024 bytes. A missing final slash is added.</param>
    public KvorumDistributedSynchronizationOptionsBuilder KeyPrefix(string keyPrefix)
    {
        ArgumentNullException.ThrowIfNull(keyPrefix);
        if (Encoding.UTF8.GetByteCount(keyPrefix) is (0 or > KeyPrefixBytesMax) and var size)
        {
            throw new ArgumentException(
                $"KeyPrefix: expected 1 to {KeyPrefixBytesMax} bytes, found {size}.", nameof(keyPrefix));
        }

        _keyPrefix = keyPrefix.EndsWith('/') ? keyPrefix : $"{keyPrefix}/";
        return this;
    }

    internal static LockSession SessionOf(
        KvorumClient client, Action<KvorumDistributedSynchronizationOptionsBuilder>? options)
    {
        ArgumentNullException.ThrowIfNull(client);
        var builder = new KvorumDistributedSynchronizationOptionsBuilder();
        options?.Invoke(builder);
        return LockSession.Of(client, builder._keyPrefix, builder._expiry);
    }
}
