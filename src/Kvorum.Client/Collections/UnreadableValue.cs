namespace Kvorum.Client;

/// <summary>What stands in the place of a value that could not be read. Its bytes and its stack are not kept.</summary>
internal sealed record UnreadableValue(Bytes Key, long Revision, string Problem)
{
    public KvorumUnreadableValueException ToException(Exception? inner = null) => new(
        $"{Key}", Revision,
        $"Key '{Key}' (revision {Revision}): cannot deserialize the value: {Problem}",
        inner);
}
