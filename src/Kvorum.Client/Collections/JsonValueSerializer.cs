using System.Diagnostics.CodeAnalysis;
using System.Text.Json;
using System.Text.Json.Serialization.Metadata;

namespace Kvorum.Client;

/// <summary>Serializes values as JSON with System.Text.Json.</summary>
/// <remarks>
/// A value consists of its public properties and fields, except those marked <c>[JsonIgnore]</c> and the fields
/// marked <c>[NonSerialized]</c> or <c>[IgnoreDataMember]</c>. Each value is serialized once and then deserialized as a
/// check. It is refused if it comes back changed, or if it has a property that only other serializers would ignore.
/// </remarks>
public sealed class JsonValueSerializer<TValue> : IValueSerializer<TValue>
    where TValue : notnull
{
    /// <param name="type">
    /// The type's metadata from a source-generated <c>JsonSerializerContext</c>, such as <c>ShopJson.Default.Price</c>.
    /// </param>
    public JsonValueSerializer(JsonTypeInfo<TValue> type) => Json = ExactJson<TValue>.Of(type);

    /// <summary>Creates a serializer that uses reflection.</summary>
    /// <param name="options">
    /// Null for <see cref="JsonSerializerDefaults.Web"/> (camelCase names), which embedded nodes also use.
    /// </param>
    [RequiresUnreferencedCode(JsonReflection.Reason)]
    [RequiresDynamicCode(JsonReflection.Reason)]
    public JsonValueSerializer(JsonSerializerOptions? options = null)
    {
        options ??= JsonReflection.Web();
        options.MakeReadOnly(populateMissingResolver: true);
        Json = ExactJson<TValue>.Of(options.GetTypeInfo<TValue>());
    }

    /// <summary>
    /// Whether <see cref="Serialize"/> refuses a value that comes back changed, as when your own serializer calls it. A
    /// collection that is given this serializer follows its client's option instead. Default: true.
    /// </summary>
    public bool RefusesChangedValues { get; init; } = true;

    internal ExactJson<TValue> Json { get; }

    /// <exception cref="ArgumentException">
    /// The value would not survive a round trip. The message names the member and the remedy.
    /// </exception>
    public Bytes Serialize(TValue value) => Json.Write(value, RefusesChangedValues ? null : ChangedValuePolicy.Lenient);

    public TValue Deserialize(Bytes bytes) =>
        Json.Read(bytes.Span) ?? throw new JsonException("Expected a value, found null.");
}

internal static class JsonReflection
{
    public const string Reason =
        "Reflection-based JSON is incompatible with trimming. Pass the JsonTypeInfo of a source-generated context.";

    private static JsonSerializerOptions? _web;

    [RequiresUnreferencedCode(Reason)]
    [RequiresDynamicCode(Reason)]
    public static JsonTypeInfo<T> TypeOf<T>()
    {
        var options = Web();
        options.MakeReadOnly(); // Only read-only options cache their metadata.
        return options.GetTypeInfo<T>();
    }

    [RequiresUnreferencedCode(Reason)]
    [RequiresDynamicCode(Reason)]
    public static JsonSerializerOptions Web() =>
        _web ??= new(JsonSerializerDefaults.Web) { TypeInfoResolver = JsonSerializerOptions.Default.TypeInfoResolver };
}
