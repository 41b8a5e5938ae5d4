using System.Text.Json.Serialization;
using Kvorum.Server.Input;

namespace Kvorum.Server.Settings;

/// <summary>A member of the cluster as the server knows it: its name, its id, and where its peers reach it.</summary>
/// <param name="PeerUrl">Null while it is unknown.</param>
internal sealed record ServerMember(
    string Name,
    [property: JsonPropertyOrder(1), JsonConverter(typeof(HexConverter))] ulong Node,
    [property: JsonPropertyOrder(2), JsonConverter(typeof(UrlConverter))] Uri? PeerUrl)
{
    /// <summary>
    /// The member's original name; null if it was never renamed. The original name must be kept because the initial
    /// membership is not stored in the log. Every node derives that membership from the members' original names.
    /// </summary>
    [JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingNull)]
    public string? InitialName { get; init; }

    internal ServerMember RenamedTo(string name) => this with { Name = name, InitialName = InitialName ?? Name };

    /// <summary>Creates a member. Its peer URL is null if the text is not a valid URL.</summary>
    public static ServerMember Of(string name, ulong node, string? peerUrl) =>
        new(name, node, Uri.TryCreate(peerUrl, UriKind.Absolute, out var url) ? url : null);
}
