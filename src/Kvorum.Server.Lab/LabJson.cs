using System.Text.Json;
using System.Text.Json.Nodes;
using System.Text.Json.Serialization;
using Kvorum.Server.Documents;

namespace Kvorum.Server.Lab;

/// <summary>Reads and writes the lab's documents, by the conventions of <see cref="ServerJson"/>.</summary>
[JsonSourceGenerationOptions(
    GenerationMode = JsonSourceGenerationMode.Metadata, PropertyNamingPolicy = JsonKnownNamingPolicy.CamelCase,
    IgnoreReadOnlyProperties = true, RespectNullableAnnotations = true, RespectRequiredConstructorParameters = true)]
[JsonSerializable(typeof(JsonObject))]
[JsonSerializable(typeof(LabAddition))]
[JsonSerializable(typeof(LabDelivery))]
[JsonSerializable(typeof(LabState))]
[JsonSerializable(typeof(LabView))]
internal sealed partial class LabJson : JsonSerializerContext
{
    public static byte[] ToBytes(LabState state) => JsonSerializer.SerializeToUtf8Bytes(state, Default.LabState);

    /// <inheritdoc cref="ServerJson.ToObject(object[])"/>
    public static JsonObject ToObject(params object[] documents) => ServerJson.ToObject(_ => Default, documents);
}
