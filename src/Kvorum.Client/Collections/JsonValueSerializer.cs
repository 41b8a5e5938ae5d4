using System.Diagnostics.CodeAnalysis;
using System.Text.Json;
using System.Text.Json.Serialization.Metadata;

namespace Kvorum.Client;

/// <summary>Serializes values as JSON with System.Text.Json.</summary>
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

    /// <summary>Creates a serializer that uses reflection.</summary>
    /// <param name="options">
    /// Null for <see cref="JsonSerializerDefaults.Web"/> (camelCase names), which embedded nodes also use.
    /// </param>
    [RequiresUnreferencedCode(JsonReflection.Reason)]
    [RequiresDynamicCode(JsonReflection.Reason)]
    public JsonValueSerializer(JsonSerializerOptions? options = null) =>
        _type = (JsonTypeInfo<TValue>)(options ?? JsonReflection.Web()).GetTypeInfo(typeof(TValue));

    public Bytes Serialize(TValue value) => JsonSerializer.SerializeToUtf8Bytes(value, _type);

    public TValue Deserialize(Bytes bytes) =>
        JsonSerializer.Deserialize(bytes.Span, _type) ?? throw new JsonException("Expected a value, found null.");
}

internal static class JsonReflection
{
    public const string Reason =
        "Reflection-based JSON is incompatible with trimming. Pass the JsonTypeInfo of a source-generated context.";

    private static JsonSerializerOptions? _web;

    [RequiresUnreferencedCode(Reason)]
    [RequiresDynamicCode(Reason)]
    public static JsonSerializerOptions Web() =>
        _web ??= new(JsonSerializerDefaults.Web) { TypeInfoResolver = JsonSerializerOptions.Default.TypeInfoResolver };
}
