namespace Kvorum.Client;

/// <summary>Converts values to and from bytes. Implementations must be thread-safe.</summary>
/// <example>
/// <code>
/// sealed class GuidSerializer : IValueSerializer&lt;Guid&gt;
/// {
///     public Bytes Serialize(Guid value) => value.ToByteArray();
///     public Guid Deserialize(Bytes bytes) => new(bytes.Span);
/// }
/// </code>
/// </example>
public interface IValueSerializer<TValue>
    where TValue : notnull
{
    /// <summary>Converts a value to bytes. An exception propagates to the writer, and nothing is written.</summary>
    Bytes Serialize(TValue value);

    /// <summary>
    /// Converts bytes to a value. Any exception marks the stored value as unreadable, and leaves it unchanged.
    /// </summary>
    TValue Deserialize(Bytes bytes);
}
