namespace Kvorum.Client;

/// <summary>
/// Converts a collection's values to and from bytes. If a value cannot be deserialized, the exception includes the
/// value's key.
/// </summary>
internal sealed class ValueCodec<T>
    where T : notnull
{
    private readonly IValueSerializer<T> _serializer;
    private readonly ChangedValuePolicy? _policy;

    public ValueCodec(IValueSerializer<T> serializer, ChangedValuePolicy? policy)
    {
        ArgumentNullException.ThrowIfNull(serializer);
        _serializer = serializer;
        _policy = policy;
    }

    public Bytes Encode(T value) =>
        value is null ? throw new ArgumentNullException(nameof(value))
        : _serializer is JsonValueSerializer<T> serializer ? (Bytes)serializer.Json.Write(value, _policy)
        : _serializer.Serialize(value);

    /// <param name="isStored">
    /// True if the set element will be stored. False if it is only looked up or removed; the check that it survives a
    /// JSON round trip is then skipped.
    /// </param>
    public MemberBytes EncodeMember(T member, bool isStored) =>
        member is not null && _serializer is JsonValueSerializer<T> serializer
            ? serializer.Json.WriteMember(member, isStored, _policy)
            : new MemberBytes(Encode(member!)); // Encode refuses null.

    /// <param name="value">
    /// The bytes to deserialize: the stored value or, for a set, the key suffix that encodes the member.
    /// </param>
    /// <param name="key">The key that holds the value.</param>
    /// <param name="revision">The revision that wrote the value.</param>
    /// <exception cref="KvorumUnreadableValueException">The value cannot be deserialized.</exception>
    public T Decode(Bytes value, Bytes key, long revision)
    {
        try
        {
            return _serializer.Deserialize(value);
        }
        catch (Exception e)
        {
            throw new UnreadableValue(key, revision, e.Message).ToException(e);
        }
    }
}
