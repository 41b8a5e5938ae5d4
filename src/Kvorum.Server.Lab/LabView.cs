using System.Globalization;
using System.Text.Json;
using System.Text.Json.Serialization;
using static System.Text.Json.Serialization.JsonIgnoreCondition;

namespace Kvorum.Server.Lab;

/// <summary>The response of <c>GET /lab/status</c>.</summary>
/// <param name="HasOwner">Whether a parent process supervises the nodes, and can kill, pause and start them.</param>
internal sealed record LabView(
    IReadOnlyList<LabMember> Nodes, IReadOnlyList<LabFault> Faults,
    [property: JsonPropertyName("owner")] bool HasOwner);

/// <summary>One node of a fault-injection lab.</summary>
/// <param name="Pid">Null if the node does not respond.</param>
/// <param name="Raft">"running" or "stopped".</param>
internal sealed record LabMember(string Name, string? Url, int? Pid, bool Up, string Raft, bool Paused)
{
    [JsonIgnore]
    public Uri? Endpoint => Uri.TryCreate(Url, UriKind.Absolute, out var url) ? url : null;

    /// <summary>The node's state in one word, for display.</summary>
    public string State => Paused ? "paused" : !Up ? "down" : Raft == "running" ? "up" : "stopped";
}

/// <summary>A fault that was injected into the lab's cluster.</summary>
/// <param name="Text">A verb phrase that describes the fault, such as "cuts n1 → n2".</param>
/// <param name="Until">When the fault expires; null if it lasts until it is ended.</param>
/// <param name="Ended">Whether the fault has ended. Set only in a <see cref="LabState"/>.</param>
internal sealed record LabFault(
    string Id, string Kind, IReadOnlyList<string> From, IReadOnlyList<string> To, IReadOnlyList<string> Nodes,
    [property: JsonIgnore(Condition = WhenWritingNull)] IReadOnlyList<IReadOnlyList<string>>? Groups = null,
    double? Amount = null, string Text = "", string Owner = "",
    [property: JsonConverter(typeof(MillisecondsConverter))] DateTimeOffset Started = default,
    [property: JsonConverter(typeof(MillisecondsConverter))] DateTimeOffset? Until = null,
    [property: JsonIgnore(Condition = WhenWritingNull)] bool? Ended = null);

/// <summary>
/// Lists the nodes that could not be told about a change to the injected faults. It is the last field of the response
/// to that change.
/// </summary>
internal sealed record LabDelivery(IReadOnlyList<string>? Missed = null);

/// <summary>The response of <c>POST /lab/nodes</c>.</summary>
internal sealed record LabAddition(string Node);

/// <summary>A lab node's state and all injected faults that it knows of, as sent to another node.</summary>
/// <param name="Now">The sender's current time, to which the faults' expiry times refer.</param>
internal sealed record LabState(
    string Name, int Pid, bool Running, [property: JsonConverter(typeof(MillisecondsConverter))] DateTimeOffset Now,
    IReadOnlyList<LabFault> Faults);

/// <summary>Converts times to and from JSON, writing them in UTC with millisecond precision.</summary>
internal sealed class MillisecondsConverter : JsonConverter<DateTimeOffset>
{
    public override DateTimeOffset Read(ref Utf8JsonReader reader, Type typeToConvert, JsonSerializerOptions options) =>
        reader.GetDateTimeOffset();

    public override void Write(Utf8JsonWriter writer, DateTimeOffset value, JsonSerializerOptions options) =>
        writer.WriteStringValue(
            value.UtcDateTime.ToString("yyyy-MM-dd'T'HH:mm:ss.fff'Z'", CultureInfo.InvariantCulture));
}
