using System.Text.Json.Serialization;
using Kvorum.Server.Documents;

namespace Kvorum.Server.Backup.Snapshots;

/// <summary>
/// Reads and writes the JSON rows of etcd's database, by the conventions of <see cref="ServerJson"/>.
/// </summary>
[JsonSourceGenerationOptions(
    GenerationMode = JsonSourceGenerationMode.Metadata, PropertyNamingPolicy = JsonKnownNamingPolicy.CamelCase,
    IgnoreReadOnlyProperties = true, RespectNullableAnnotations = true, RespectRequiredConstructorParameters = true)]
[JsonSerializable(typeof(ConfStateRow))]
[JsonSerializable(typeof(MemberRow))]
internal sealed partial class SnapshotJson : JsonSerializerContext;
