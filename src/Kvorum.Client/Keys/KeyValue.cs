namespace Kvorum.Client;

/// <summary>A key with its value, as of one revision of the store.</summary>
/// <param name="CreateRevision">The revision that created the key, or created it again after a delete.</param>
/// <param name="ModRevision">The revision that last wrote the key.</param>
/// <param name="Version">The number of writes since the key was created, starting at 1; 0 for a deleted key.</param>
/// <param name="LeaseId">The lease that the key is attached to; 0 for none.</param>
public sealed record KeyValue(
    Bytes Key, Bytes Value, long CreateRevision, long ModRevision, long Version, long LeaseId)
{
    /// <summary>The value as text.</summary>
    public string Text => Value.ToString();

    public override string ToString() => $"{Key} = {Value} (revision {ModRevision})";
}
