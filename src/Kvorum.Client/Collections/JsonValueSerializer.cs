using System.Diagnostics.CodeAnalysis;
using System.Text.Json;
using System.Text.Json.Serialization.Metadata;

namespace Kvorum.Client;

/// <summary>Values as JSON, by System.Text.Json.</summary>
public sealed class JsonValueSerializer<TValue> : IValueSerializer<TValue>
    where TValue : notnull
{
    private readonly JsonTypeInfo<TValue> _type;

    /// <param name="type">From a source-generated context, such as <c>ShopJson.Default.Price</c>.</param>
    public JsonValueSerializer(JsonTypeInfo<TValue> type)
    {
        ArgumentNullException.ThrowIfNull(type);
        _type = type;
    }

    /// <summary>Finds out by reflection how the type looks.</summary>
    /// <param name="options">
    /// Null for <see cref="JsonSerializerOptions.Web"/>, which nodes inside of programs use as well: names begin small.
    /// </param>
    [RequiresUnreferencedCode(JsonReflection.Reason)]
    [RequiresDynamicCode(JsonReflection.Reason)]
    public JsonValueSerializer(JsonSerializerOptions? options = null) =>
        _type = (JsonTypeInfo<TValue>)(options ?? JsonSerializerOptions.Web).GetTypeInfo(typeof(TValue));

    public Bytes Serialize(TValue value) => JsonSerializer.SerializeToUtf8Bytes(value, _type);

    public TValue Deserialize(Bytes bytes) =>
        JsonSerializer.Deserialize(bytes.Span, _type) ?? throw new JsonException("Expected a value, found null.");
}

internal static class JsonReflection
{
    public const string Reason =
        "Reflection-based JSON is incompatible with trimming. Pass the JsonTypeInfo of a source-generated context.";
}
