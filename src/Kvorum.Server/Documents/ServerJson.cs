using System.Buffers;
using System.Text.Json;
using System.Text.Json.Nodes;
using System.Text.Json.Serialization;

namespace Kvorum.Server.Documents;

/// <summary>Reads and writes the server's JSON documents with source-generated code, without reflection.</summary>
/// <remarks>
/// Fields are written in declaration order. When reading, a constructor parameter without a default value is required,
/// and unknown fields are ignored. If the JSON lacks an <c>init</c> property, the generated code sets it to zero or
/// null and ignores its initializer. So declare an optional field as a parameter with a default value, or as a property
/// with a setter.
/// </remarks>
[JsonSourceGenerationOptions(
    GenerationMode = JsonSourceGenerationMode.Metadata, PropertyNamingPolicy = JsonKnownNamingPolicy.CamelCase,
    UseStringEnumConverter = true, IgnoreReadOnlyProperties = true, RespectNullableAnnotations = true,
    RespectRequiredConstructorParameters = true,
    // Allow comments and trailing commas, because operators may edit member.json by hand.
    ReadCommentHandling = JsonCommentHandling.Skip, AllowTrailingCommas = true)]
[JsonSerializable(typeof(ChangePlan))]
[JsonSerializable(typeof(ChangeResult))]
[JsonSerializable(typeof(JsonArray))]
// Needed to serialize a NodeReport that was received from another node: the values in its Members are JsonElements.
[JsonSerializable(typeof(JsonElement))]
[JsonSerializable(typeof(JsonNode))]
[JsonSerializable(typeof(JsonObject))]
[JsonSerializable(typeof(LeaderReport))]
[JsonSerializable(typeof(Listing<LockReport>))]
[JsonSerializable(typeof(Listing<QueueReport>))]
[JsonSerializable(typeof(MemberMetadata))]
[JsonSerializable(typeof(MembersReport))]
[JsonSerializable(typeof(MigrationReport))]
[JsonSerializable(typeof(NodesResponse))]
[JsonSerializable(typeof(ScheduledComparison))]
[JsonSerializable(typeof(StatusDocument))]
[JsonSerializable(typeof(UpgradeReport))]
[JsonSerializable(typeof(RevisionTime))]
internal sealed partial class ServerJson : JsonSerializerContext
{
    private static ServerJson? _snakeCase;

    /// <param name="feature">The context of a feature's own document.</param>
    /// <exception cref="JsonException">The text is not valid JSON for type <c>T</c>.</exception>
    public static T Read<T>(ReadOnlySpan<byte> json, JsonSerializerContext? feature = null) =>
        (T?)JsonSerializer.Deserialize(json, typeof(T), feature ?? ContextOf(typeof(T)))
        ?? throw new JsonException("Expected an object, found null.");

    /// <summary>Serializes a value, with the escaping that the writer's options specify.</summary>
    public static void Write<T>(Utf8JsonWriter json, T value) =>
        JsonSerializer.Serialize(json, value, typeof(T), ContextOf(typeof(T)));

    public static void Write<T>(Utf8JsonWriter json, string name, T value)
    {
        json.WritePropertyName(name);
        Write(json, value);
    }

    public static byte[] ToBytes<T>(T document, bool isIndented = false)
    {
        var buffer = new ArrayBufferWriter<byte>();
        using var json = new Utf8JsonWriter(buffer, new JsonWriterOptions { Indented = isIndented });
        Write(json, document);
        return buffer.WrittenSpan.ToArray();
    }

    /// <summary>Merges the fields of all <paramref name="documents"/>, in order, into one JSON object.</summary>
    public static JsonObject ToObject(params object[] documents) => ToObject(ContextOf, documents);

    /// <summary>Merges a feature's own documents.</summary>
    public static JsonObject ToObject(Func<Type, JsonSerializerContext> contextOf, object[] documents) => new(
        documents.Select(document => JsonSerializer.SerializeToNode(
                document, document.GetType(), contextOf(document.GetType())))
            .OfType<JsonObject>().SelectMany(fields => fields)
            .Select(pair => KeyValuePair.Create(pair.Key, pair.Value?.DeepClone())));

    /// <summary>
    /// Returns the serializer context for a type: snake_case names for the status documents, and camelCase for all
    /// others.
    /// </summary>
    private static ServerJson ContextOf(Type type) => type == typeof(StatusDocument) || type == typeof(BackupStatus)
        || type == typeof(ArchiveStatus) || type == typeof(NodesResponse)
        ? LazyInitializer.EnsureInitialized(
            ref _snakeCase, () => new(new(Default.Options) { PropertyNamingPolicy = JsonNamingPolicy.SnakeCaseLower }))
        : Default;
}
