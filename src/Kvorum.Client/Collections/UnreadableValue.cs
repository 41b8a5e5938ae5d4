namespace Kvorum.Client;

/// <summary>
/// A placeholder for a value that could not be deserialized. It retains neither the bytes nor the exception.
/// </summary>
internal sealed record UnreadableValue(Bytes Key, long Revision, string Problem)
{
    public KvorumUnreadableValueException ToException(Exception? inner = null) => new(
        $"{Key}", Revision,
        $"Key '{Key}' (revision {Revision}): cannot deserialize the value: {Problem}",
        inner);
}
