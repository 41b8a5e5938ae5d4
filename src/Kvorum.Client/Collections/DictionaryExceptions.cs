namespace Kvorum.Client;

/// <summary>
/// A stored value cannot be deserialized as the requested type. It is left unchanged; overwrite or delete the key.
/// </summary>
public sealed class KvorumUnreadableValueException(string key, long revision, string message, Exception? inner = null)
    : KvorumClientException(message, inner)
{
    /// <summary>The full key in the cluster, including the collection's name.</summary>
    public string Key { get; } = key;

    /// <summary>The revision that wrote the value.</summary>
    public long Revision { get; } = revision;

    public override bool IsSafeToRetry => true;
}

/// <summary>An update kept conflicting with other writers of the key, and was not written.</summary>
public sealed class KvorumContentionException(string message) : KvorumClientException(message)
{
    public override bool IsSafeToRetry => true;
}
