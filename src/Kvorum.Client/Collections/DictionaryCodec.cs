using System.Text;

namespace Kvorum.Client;

/// <summary>Converts a dictionary's keys and values to and from those in the cluster.</summary>
internal sealed class DictionaryCodec<TValue>
    where TValue : notnull
{
    private static readonly UTF8Encoding Utf8 = new(encoderShouldEmitUTF8Identifier: false, throwOnInvalidBytes: true);

    private readonly IValueSerializer<TValue> _serializer;
    private readonly ValueCodec<TValue> _values;
    private readonly byte[] _prefix;

    public DictionaryCodec(string name, IValueSerializer<TValue> serializer, ChangedValuePolicy? policy = null)
    {
        ArgumentNullException.ThrowIfNull(serializer);
        ArgumentException.ThrowIfNullOrEmpty(name);
        if (name.EndsWith('/'))
        {
            throw new ArgumentException($"Name: expected no trailing '/', found '{name}'.", nameof(name));
        }

        Name = name;
        _serializer = serializer;
        _values = new ValueCodec<TValue>(serializer, policy);
        _prefix = Encode($"{name}/", nameof(name));
        Range = KeyRange.Prefix(_prefix);
    }

    public string Name { get; }

    /// <summary>The range that holds the dictionary's keys.</summary>
    public KeyRange Range { get; }

    /// <summary>Converts a dictionary key to the full key in the cluster, <c>NAME/KEY</c>.</summary>
    public Bytes KeyOf(string key)
    {
        ArgumentException.ThrowIfNullOrEmpty(key);
        return Encode($"{Name}/{key}", nameof(key));
    }

    /// <summary>
    /// Converts a full key in the cluster back to the dictionary key. If its bytes are not valid UTF-8, returns U+FFFD
    /// followed by the bytes in hexadecimal.
    /// </summary>
    public string NameOf(Bytes key, out bool isForeign)
    {
        var own = key.Span[_prefix.Length..];
        isForeign = own.IsEmpty;
        try
        {
            return Utf8.GetString(own);
        }
        catch (DecoderFallbackException)
        {
            isForeign = true;
            return $"\uFFFD{Convert.ToHexString(own)}";
        }
    }

    public Bytes Encode(TValue value) => _values.Encode(value);

    /// <exception cref="KvorumUnreadableValueException">The value cannot be deserialized.</exception>
    public StoredValue<TValue> Decode(KeyValue found) => TryDecode(found, out var problem)
        ?? throw new UnreadableValue(found.Key, found.ModRevision, problem?.Message ?? "").ToException(problem);

    /// <returns>Null if the value cannot be deserialized.</returns>
    public StoredValue<TValue>? TryDecode(KeyValue found, out Exception? problem)
    {
        problem = null;
        try
        {
            return new StoredValue<TValue>(_serializer.Deserialize(found.Value), found.ModRevision, found.LeaseId);
        }
        catch (Exception e)
        {
            problem = e; // One unreadable value must not stop the dictionary's local copy from updating.
            return null;
        }
    }

    private static byte[] Encode(string text, string parameter)
    {
        try
        {
            return Utf8.GetBytes(text);
        }
        catch (EncoderFallbackException e)
        {
            throw new ArgumentException($"Expected valid Unicode, found '{text}'.", parameter, e);
        }
    }
}
